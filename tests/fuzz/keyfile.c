/* The reader of keys and certificates, and of a JWKS. The input is a file. What cannot be read has
 * a cause, and what was read is read the same again once it is written as strict PEM. */
#include "common/keyfile.h"
#include "common/pem.h"
#include "input.h"
#include "provider/keyset.h"

#include <string.h>

static void check_round_trip(const struct keyfile *file)
{
    struct keyfile again;
    struct buf pem = BUF(SIZE_MAX - 1);

    keyfile_write(file, &pem);
    MUST(keyfile_read(pem.data, KEYFILE_CERTIFICATES, &again) == ST_OK);
    MUST(again.count == file->count && again.problem == NULL && !again.has_prose);
    for (int i = 0; i < file->count; i++)
        MUST(again.of[i].subject == file->of[i].subject);
    keyfile_release(&again);
    buf_release(&pem);
}

static void read_as(const char *text, enum keyfile_want want)
{
    struct keyfile file;
    enum status status = keyfile_read(text, want, &file);

    MUST(status == ST_OK ? file.count > 0 : status == ST_CONF && file.problem != NULL);
    MUST(file.count <= KEYFILE_BLOCKS_MAX);
    if (status == ST_OK && want != KEYFILE_KEYS)
        check_round_trip(&file);
    keyfile_release(&file);
}

static void read_as_keyset(const char *text, enum algorithm algorithm)
{
    struct keyset_report report;

    MUST(keyset_check(text, algorithm, &report) == ST_OK || report.problem[0] != '\0');
}

/* A text with a public key never becomes the key of an HMAC. */
static void read_as_secret(const char *text)
{
    struct scheme_policy policy = {.scheme = scheme_find("standard-webhooks")};

    if (scheme_secret(&policy, text) == NULL && pem_is_in(text)) {
        for (int i = 0; i < policy.secrets.count; i++)
            MUST(
                !scheme_is_hmac_key(KEY_TEXT, policy.secrets.of[i].text, policy.secrets.of[i].len));
    }
    secrets_release(&policy.secrets);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = BUF(size);

    buf_add(&text, data, size);
    if (pem_from_file(&text) == NULL && text.data != NULL) {
        MUST(pem_span(text.data) <= text.len);
        read_as(text.data, KEYFILE_KEYS);
        read_as(text.data, KEYFILE_SIGNERS);
        read_as(text.data, KEYFILE_CERTIFICATES);
        read_as_keyset(text.data, ALGORITHM_RSA);
        read_as_keyset(text.data, ALGORITHM_ECDSA);
        read_as_secret(text.data);
    }
    buf_release(&text);
    return 0;
}
