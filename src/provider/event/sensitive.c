#include "sensitive.h"

#include <ctype.h>
#include <limits.h>
#include <string.h>

enum { PART_MIN = 8 }; /* shortest part of a secret that counts as a secret by itself */

enum position { ANYWHERE, WORD_END, WORD, WHOLE };

static const struct marker {
    const char *text;
    enum position position;
    enum sensitivity sensitivity;
} markers[] = {
    {"secret", ANYWHERE, SENSITIVE_YES},
    {"token", ANYWHERE, SENSITIVE_YES},
    {"signature", ANYWHERE, SENSITIVE_YES},
    {"hmac", ANYWHERE, SENSITIVE_YES},
    {"passw", ANYWHERE, SENSITIVE_YES},
    {"passphrase", ANYWHERE, SENSITIVE_YES},
    {"credential", ANYWHERE, SENSITIVE_YES},
    {"cookie", ANYWHERE, SENSITIVE_YES},
    {"authorization", ANYWHERE, SENSITIVE_YES},
    {"authentication", ANYWHERE, SENSITIVE_YES},
    {"bearer", ANYWHERE, SENSITIVE_YES},
    {"jwt", ANYWHERE, SENSITIVE_YES},
    {"apikey", ANYWHERE, SENSITIVE_YES},
    {"api-key", ANYWHERE, SENSITIVE_YES},
    {"auth", WORD_END, SENSITIVE_YES},
    {"sig", WORD, SENSITIVE_YES},
    {"pwd", WORD_END, SENSITIVE_YES},
    {"pw", WORD, SENSITIVE_YES},
    {"key", WORD_END, SENSITIVE_MAYBE},
    {"pass", WORD, SENSITIVE_MAYBE},
    {"passcode", ANYWHERE, SENSITIVE_MAYBE},
    {"psk", WORD, SENSITIVE_MAYBE},
    {"referer", WHOLE, SENSITIVE_MAYBE}, /* these two hold a URL, with its query */
    {"request-uri", ANYWHERE, SENSITIVE_MAYBE},
    {"sign", WORD, SENSITIVE_MAYBE},
    {"mac", WORD, SENSITIVE_MAYBE},
    {"hash", WORD, SENSITIVE_MAYBE},
    {"session", ANYWHERE, SENSITIVE_MAYBE},
    {"code", WHOLE, SENSITIVE_MAYBE},
};

char sensitive_fold(char c)
{
    unsigned char byte = (unsigned char)c;

    if (c >= 'A' && c <= 'Z')
        return (char)(c - 'A' + 'a');
    return (char)(byte > 127 || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ? c : '-');
}

static bool has_marker(const char *name, const struct marker *m)
{
    if (m->position == WHOLE)
        return strcmp(name, m->text) == 0;
    for (const char *at = name; (at = strstr(at, m->text)) != NULL; at++) {
        bool begins = at == name || at[-1] == '-';
        bool ends = !isalpha((unsigned char)at[strlen(m->text)]);

        if (m->position == ANYWHERE || (ends && (begins || m->position == WORD_END)))
            return true;
    }
    return false;
}

enum sensitivity sensitive_name(const char *folded)
{
    bool present[UCHAR_MAX + 1] = {false}; /* rules out most markers without a search */

    for (const char *at = folded; *at != '\0'; at++)
        present[(unsigned char)*at] = true;
    for (size_t i = 0; i < ARRAY_LEN(markers); i++) { /* SENSITIVE_YES comes first */
        if (present[(unsigned char)markers[i].text[0]] &&
            present[(unsigned char)markers[i].text[1]] && has_marker(folded, &markers[i]))
            return markers[i].sensitivity;
    }
    return SENSITIVE_NO;
}

static bool begins_with(const char *text, const char *end, const char *secret)
{
    for (; *secret != '\0' && text < end; secret++) {
        unsigned char byte = (unsigned char)*secret;

        if (*text == '%' && end - text >= 3 && encode_hex_digit(text[1], true) == byte / 16 &&
            encode_hex_digit(text[2], true) == byte % 16)
            text += 3;
        else if (*text == *secret || (*text == ' ' && *secret == '+'))
            text++;
        else
            return false;
    }
    return *secret == '\0';
}

/* Returns whether a text contains a secret, even without its prefix or user name: "whsec_", "Bearer
 * ", "user:". */
static bool contains(const char *text, size_t len, const char *secret)
{
    const char *label_end = strpbrk(secret, "_: ");

    if (label_end != NULL && strlen(label_end + 1) >= PART_MIN)
        secret = label_end + 1;
    for (size_t i = 0; i < len; i++) {
        if ((text[i] == *secret || text[i] == '%' || text[i] == ' ') &&
            begins_with(text + i, text + len, secret))
            return true;
    }
    return false;
}

bool sensitive_text(const struct scheme_policy *policy, const char *text, size_t len)
{
    /* These secrets are only names: of a topic, a service account or an app. */
    if (policy->scheme->protocol == PROTOCOL_SNS ||
        (policy->scheme->jwt.on && scheme_signs(policy->scheme, CLAIM_SECRET)))
        return false;
    for (int i = 0; i < policy->secrets.count; i++) {
        if (contains(text, len, policy->secrets.of[i].text))
            return true;
    }
    return policy->verify_token != NULL && contains(text, len, policy->verify_token);
}
