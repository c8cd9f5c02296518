#include "common/cipher.h"

#include "digest_context.h"

#include <openssl/err.h>
#include <openssl/evp.h>

enum { DES_BLOCK = 8, AES_BLOCK = 16 };

static void pad(enum cipher cipher, struct buf *text)
{
    const size_t count = cipher == CIPHER_3DES ? (DES_BLOCK - text->len % DES_BLOCK) % DES_BLOCK
                                               : AES_BLOCK - text->len % AES_BLOCK;
    const unsigned char byte = cipher == CIPHER_3DES ? 0 : (unsigned char)count;

    for (size_t i = 0; i < count; i++)
        buf_add(text, &byte, 1);
}

enum status cipher_encrypt(enum cipher cipher, const unsigned char *key, struct buf *text)
{
    static const unsigned char iv[AES_BLOCK];
    EVP_CIPHER *algorithm = EVP_CIPHER_fetch(
        digest_context(), cipher == CIPHER_3DES ? "DES-EDE3-CBC" : "AES-128-CBC", NULL);
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    enum status status = ST_INTERNAL;
    int len = 0;

    pad(cipher, text);
    if (buf_failed(text))
        status = ST_NOMEM;
    else if (algorithm != NULL && context != NULL &&
             EVP_EncryptInit_ex2(context, algorithm, key, iv, NULL) &&
             EVP_EncryptUpdate(context, (unsigned char *)text->data, &len,
                               (unsigned char *)text->data, (int)text->len) &&
             (size_t)len == text->len)
        status = ST_OK;
    ERR_clear_error();
    EVP_CIPHER_CTX_free(context);
    EVP_CIPHER_free(algorithm);
    return status;
}
