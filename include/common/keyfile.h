/* keyfile.h: the one reader of public keys and certificates, for every setting and every fetched
 * text. pem.h finds the blocks, and OpenSSL's decoders say what each holds, whatever its label.
 * The suitable blocks are used, the others are ignored with a warning, and a text is unusable only
 * if none remains. Ignoring a block never widens the trust. Nothing is verified here. A struct
 * keyfile owns its blocks. */
#ifndef HOOKONCE_KEYFILE_H
#define HOOKONCE_KEYFILE_H

#include "common/buf.h"
#include "common/compiler.h"

#define KEYFILE_MAX        (4 << 20) /* bytes of a text */
#define KEYFILE_BLOCKS_MAX 4096
#define KEYFILE_ERROR_MAX  200

/* The first two leave out a certificate that issued one beside it: a chain has one signer. */
enum keyfile_want {
    KEYFILE_KEYS,        /* public keys, also those of certificates */
    KEYFILE_SIGNERS,     /* certificates */
    KEYFILE_CERTIFICATES /* all certificates, with OpenSSL's trust settings if they have any */
};

struct keyfile_block {
    struct buf der; /* a certificate, a SubjectPublicKeyInfo, or the 32 bytes of an Ed25519 key */
    int number;     /* its position in the text, from 1 */
    bool has_trust; /* trust settings follow the certificate */
    bool follows_damage;           /* a block before it is damaged */
    bool may_issue, is_authority;  /* other certificates; by its stated key usage */
    unsigned long subject, issuer; /* as X509_NAME_hash_ex returns them; 0 for a key */
};

struct keyfile {
    struct keyfile_block *of;
    int count;
    bool has_prose; /* the text has lines that are no block and no comment */
    /* A constant that can follow "the file", and quotes nothing of it; or NULL. After ST_OK, it is
     * about the first block that was ignored. */
    const char *problem;
    int problem_at; /* the number of that block; 0: the whole text */
    int ignored;    /* how many blocks */
};

/* Reads a text, which pem_from_file makes of a file. ST_OK: there is at least one block. ST_CONF:
 * there is none, or the text is unusable as a whole. ST_NOMEM. Release *out in every case. */
enum status keyfile_read(const char *text, enum keyfile_want want, struct keyfile *out);
void keyfile_release(struct keyfile *file);

/* Ignores the blocks for which check returns a problem. ST_CONF: none remains. */
enum status keyfile_filter(struct keyfile *file,
                           const char *(*check)(const struct buf *der, const void *self),
                           const void *self);

/* Writes the problem, or "", with the number of its block and how many more were ignored. */
void keyfile_explain(const struct keyfile *file, char out[KEYFILE_ERROR_MAX]);
/* Appends certificates in the strict PEM that other libraries read. */
void keyfile_write(const struct keyfile *certificates, struct buf *out);
/* Returns the length of the SEQUENCE that begins some DER; 0 if it is not there in full. */
size_t keyfile_der_len(const void *der, size_t len) MUST_CHECK;

#endif
