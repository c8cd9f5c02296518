/* Adapts the bundled OpenSSL to shared hosts. The linker diverts the calls of libpq and libcurl to
 * the __wrap_ functions (WRAPPED in the Makefile). */
#define _GNU_SOURCE /* memmem */
/* Only the deprecated SHA256_CTX can be copied without an allocation. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "common/ca_bundle.h"

#include <openssl/err.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <pg_config.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Where the host's OpenSSL finds a CA by the hash of its name. Some hosts have no such links. */
#define HASHED_CAS "/etc/ssl/certs"

__typeof__(X509_STORE_load_file_ex) __real_X509_STORE_load_file_ex, __wrap_X509_STORE_load_file_ex;
__typeof__(X509_STORE_load_file) __wrap_X509_STORE_load_file;
__typeof__(SSL_new) __real_SSL_new, __wrap_SSL_new;

/* The host's openssl.cnf is written for the host's OpenSSL: it may load the host's modules, or use
 * settings that only Red Hat's knows, and either makes every TLS connection fail. OpenSSL's cleanup
 * at exit would only cost time. */
__attribute__((constructor)) static void ignore_host_configuration(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, NULL);
}

/* Returns whether a hashed link leads to the issuer of any certificate that the server sent. That
 * is unknown if the store has CAs from an earlier connection. */
static bool has_hashed_issuer(X509_STORE_CTX *check, STACK_OF(X509) * sent)
{
    X509 *issuer = NULL;
    bool found = false;

    if (sk_X509_OBJECT_num(X509_STORE_get0_objects(X509_STORE_CTX_get0_store(check))) > 0)
        return false;
    for (int i = 0; i < sk_X509_num(sent) && !found; i++)
        found = X509_STORE_CTX_get1_issuer(&issuer, check, sk_X509_value(sent, i)) > 0;
    X509_free(issuer);
    return found;
}

/* Returns whether an encoded CA contains the issuer's name of any certificate that was sent. */
static bool names_any_issuer(const unsigned char *der, size_t len, STACK_OF(X509) * sent)
{
    const unsigned char *name;
    size_t name_len;

    for (int i = 0; i < sk_X509_num(sent); i++) {
        if (X509_NAME_get0_der(X509_get_issuer_name(sk_X509_value(sent, i)), &name, &name_len) &&
            memmem(der, len, name, name_len) != NULL)
            return true;
    }
    return false;
}

/* Loads the certificate that begins at an offset, and leaves the file's position as it was. */
static void load_at(X509_STORE *store, FILE *file, long offset)
{
    long position = ftell(file);
    X509 *ca =
        fseek(file, offset, SEEK_SET) == 0 ? PEM_read_X509_AUX(file, NULL, NULL, NULL) : NULL;

    if (ca != NULL)
        (void)X509_STORE_add_cert(store, ca);
    X509_free(ca);
    (void)fseek(file, position, SEEK_SET);
}

/* Loads the CAs that the server's chain names. Even OpenSSL's PEM reader would add a tenth to a
 * request, so this decodes only the head of each certificate, where the names are. */
static void load_named_issuers(X509_STORE *store, const char *bundle, STACK_OF(X509) * sent)
{
    FILE *file = fopen(bundle, "re");
    unsigned char head[768];
    char line[128];
    long begin = 0;
    size_t len = 0;

    if (file == NULL)
        return;
    for (long offset = 0; fgets(line, sizeof(line), file) != NULL; offset += (long)strlen(line)) {
        if (strncmp(line, "-----BEGIN", 10) == 0) {
            begin = offset;
            len = 0;
        } else if (strncmp(line, "-----END", 8) == 0) {
            if (names_any_issuer(head, len, sent))
                load_at(store, file, begin);
        } else if (len + sizeof(line) <= sizeof(head)) {
            int added = EVP_DecodeBlock(head + len, (unsigned char *)line, (int)strlen(line));

            len += added > 0 ? (size_t)added : 0;
        }
    }
    fclose(file);
}

/* Returns whether the server also sent the certificate's issuer, so that the chain continues. */
static bool was_issuer_sent(const X509 *certificate, STACK_OF(X509) * sent)
{
    X509 *issuer = X509_find_by_subject(sent, X509_get_issuer_name(certificate));

    return issuer != NULL && X509_cmp(issuer, certificate) != 0;
}

/* OpenSSL's own search for an issuer, on a store that gets the host's CAs in three steps: those
 * with a hashed link, those of the bundle that the server's chain names byte for byte, and, before
 * the chain would be rejected, the whole bundle. This only adds CAs; OpenSSL verifies the chain. */
static int find_issuer(X509 **issuer, X509_STORE_CTX *check, X509 *certificate)
{
    STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(check);
    X509_STORE *store = X509_STORE_CTX_get0_store(check);
    const char *bundle = ca_bundle();
    int found;

    ERR_set_mark();
    if (bundle != NULL && certificate == X509_STORE_CTX_get0_cert(check) &&
        !has_hashed_issuer(check, sent))
        load_named_issuers(store, bundle, sent);
    found = X509_STORE_CTX_get1_issuer(issuer, check, certificate);
    if (found == 0 && bundle != NULL && !was_issuer_sent(certificate, sent) &&
        __real_X509_STORE_load_file_ex(store, bundle, NULL, NULL))
        found = X509_STORE_CTX_get1_issuer(issuer, check, certificate);
    ERR_pop_to_mark();
    return found;
}

/* libpq and libcurl load all of the host's CAs for a connection, which takes OpenSSL 3.0 longer
 * than the rest of a plain CGI request. This leaves the loading to find_issuer. */
int __wrap_X509_STORE_load_file_ex(X509_STORE *store, const char *path, OSSL_LIB_CTX *context,
                                   const char *properties)
{
    const char *bundle = ca_bundle();

    if (context != NULL || path == NULL || bundle == NULL || strcmp(path, bundle) != 0)
        return __real_X509_STORE_load_file_ex(store, path, context, properties);
    X509_STORE_set_get_issuer(store, find_issuer);
    /* SSL_CERT_FILE replaces the host's CAs, so it excludes the hashed ones too. */
    return getenv("SSL_CERT_FILE") != NULL || X509_STORE_load_path(store, HASHED_CAS);
}

int __wrap_X509_STORE_load_file(X509_STORE *store, const char *path)
{
    return __wrap_X509_STORE_load_file_ex(store, path, NULL, NULL);
}

/* This function is internal to libpq. These are its parameters in version 15, which root.sh
 * unpacks; version 16 has others. */
_Static_assert(PG_VERSION_NUM / 10000 == 15, "check the parameters of scram_SaltedPassword");
int __wrap_scram_SaltedPassword(const char *password, const char *salt, int salt_len,
                                int iterations, unsigned char *result, const char **error);

/* Begins one of HMAC's two hashes, with the padded key (RFC 2104). */
static void hash_key(SHA256_CTX *hash, const char *password, unsigned char pad)
{
    unsigned char block[SHA256_CBLOCK] = {0};
    const size_t len = strlen(password);

    if (len > sizeof(block))
        SHA256((const unsigned char *)password, len, block);
    else
        memcpy(block, password, len);
    for (size_t i = 0; i < sizeof(block); i++)
        block[i] ^= pad;
    SHA256_Init(hash);
    SHA256_Update(hash, block, sizeof(block));
    OPENSSL_cleanse(block, sizeof(block));
}

/* SCRAM's Hi() (RFC 5802, 2.2). In each of a login's 4,096 iterations, libpq's own looks up SHA-256
 * and hashes the key again, and OpenSSL's PBKDF2 allocates its contexts. This only copies them. */
int __wrap_scram_SaltedPassword(const char *password, const char *salt, int salt_len,
                                int iterations, unsigned char *result, const char **error)
{
    unsigned char mac[SHA256_DIGEST_LENGTH];
    SHA256_CTX inner, outer, hash;

    (void)error;
    hash_key(&inner, password, 0x36);
    hash_key(&outer, password, 0x5c);
    memset(result, 0, sizeof(mac));
    hash = inner;
    SHA256_Update(&hash, salt, (size_t)salt_len);
    SHA256_Update(&hash, "\0\0\0\1", 4);
    for (int i = 0; i < iterations; i++) {
        SHA256_Final(mac, &hash);
        hash = outer;
        SHA256_Update(&hash, mac, sizeof(mac));
        SHA256_Final(mac, &hash);
        for (size_t n = 0; n < sizeof(mac); n++)
            result[n] ^= mac[n];
        hash = inner;
        SHA256_Update(&hash, mac, sizeof(mac));
    }
    OPENSSL_cleanse(mac, sizeof(mac));
    OPENSSL_cleanse(&inner, sizeof(inner));
    OPENSSL_cleanse(&outer, sizeof(outer));
    OPENSSL_cleanse(&hash, sizeof(hash));
    return 0;
}

/* These are OpenSSL's default groups, with P-256 moved to the front. The client sends a key only
 * for the first, and PostgreSQL before 18 by default accepts no other, which costs a round trip. */
SSL *__wrap_SSL_new(SSL_CTX *context)
{
    (void)SSL_CTX_set1_groups_list(context, "P-256:X25519:X448:P-521:P-384:ffdhe2048:ffdhe3072:"
                                            "ffdhe4096:ffdhe6144:ffdhe8192");
    return __real_SSL_new(context);
}
