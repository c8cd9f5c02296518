#include "http/smtp.h"

#include "web_curl.h"

#include <stdio.h>
#include <string.h>

static size_t read_text(char *to, size_t size, size_t count, void *self)
{
    const char **rest = self;
    size_t len = strnlen(*rest, size * count);

    memcpy(to, *rest, len);
    *rest += len;
    return len;
}

/* A local relay often offers STARTTLS with a self-signed certificate. */
static long tls_mode(const char *url, bool loopback)
{
    if (strchr(url, '@') != NULL)
        return CURLUSESSL_ALL;
    return loopback && strncmp(url, "smtp://", 7) == 0 ? CURLUSESSL_NONE : CURLUSESSL_TRY;
}

static CURLcode submit(const struct web *web, const struct smtp_mail *mail, bool loopback)
{
    __typeof__(web->lib.curl_easy_setopt) set = web->lib.curl_easy_setopt;
    struct curl_slist *recipients = web->lib.curl_slist_append(NULL, mail->to);
    const char *rest = mail->text;
    CURLcode rc;

    if (recipients == NULL)
        return CURLE_OUT_OF_MEMORY;
    set(web->curl, CURLOPT_PROTOCOLS_STR, "smtp,smtps");
    set(web->curl, CURLOPT_USE_SSL, tls_mode(mail->url, loopback));
    set(web->curl, CURLOPT_MAIL_FROM, mail->from);
    set(web->curl, CURLOPT_MAIL_RCPT, recipients);
    set(web->curl, CURLOPT_UPLOAD, 1L);
    set(web->curl, CURLOPT_READFUNCTION, read_text);
    set(web->curl, CURLOPT_READDATA, &rest);
    rc = web->lib.curl_easy_perform(web->curl);
    web->lib.curl_slist_free_all(recipients);
    return rc;
}

bool smtp_send(const struct smtp_mail *mail, char error[WEB_ERROR_MAX])
{
    const struct web_call call = {.url = mail->url, .timeout_ms = mail->timeout_ms};
    struct web_response response = {.error = "out of memory"};
    struct web *web = web_new();
    struct call_state state;

    if (web != NULL && web_prepare(web, &call, &state, &response) == ST_OK) {
        web_read_result(web, submit(web, mail, state.loopback), &state);
        web->lib.curl_slist_free_all(state.headers);
    }
    snprintf(error, WEB_ERROR_MAX, "%s", response.error);
    web_free(web);
    buf_release(&response.body);
    return response.whole;
}
