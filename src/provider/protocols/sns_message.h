/* sns_message.h: parses Amazon SNS topic ARNs and unverified messages. Makes no request. */
#ifndef HOOKONCE_SNS_MESSAGE_H
#define HOOKONCE_SNS_MESSAGE_H

#include "common/buf.h"
#include "common/pubkey.h"

#define SNS_HOST_MAX 80

struct sns_message {
    struct buf topic, certificate_url, signed_text;
    enum digest_hash hash;
    unsigned char signature[PUBKEY_SIGNATURE_MAX];
    size_t signature_len;
};

/* Writes the topic's "https://sns.REGION.amazonaws.com". Returns false for an invalid ARN. */
bool sns_topic_host(const char *arn, size_t len, char host[SNS_HOST_MAX]) MUST_CHECK;

/* Reads checked JSON. ST_SIG_MISSING, ST_SIG_MALFORMED, ST_NOMEM. Release in any case. */
enum status sns_message_read(const char *json, struct sns_message *m);
void sns_message_release(struct sns_message *m);

#endif
