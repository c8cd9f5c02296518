/* What the commands say about provider = hmac, which stands for any provider without a preset. */
#include "conf/preset.h"

static const char keys_to_complete[] =
    "\n"
    "# The header that holds the signature. By default, that is the body's HMAC-SHA256 in hex.\n"
    "header = SIGNATURE-HEADER\n"
    "#prefix = sha256=\n"
    "#encoding = base64\n"
    "#hash = sha1\n"
    "# If a timestamp is signed too: its header, or its label in the signature header (t=).\n"
    "#timestamp = X-Timestamp\n"
    "#signed = {time}.{body}\n"
    "# If the provider sends the secret itself, set signed = none, and prefix = Bearer if needed.\n"
    "# For a plain hash instead of an HMAC, set algorithm = hash, and put {secret} into signed.\n"
    "# If the signature is a JWT, see JSON Web Tokens in hookonce.conf(5).\n"
    "\n"
    "# The event's id, which must differ between events and stay the same in a retry:\n"
    "# body:PATH or header:X-Event-Id. If there is none and the provider never retries: delivery.\n"
    "id = body:ID-MEMBER\n"
    "# If there is none and the provider retries, write id = digest, and enable these two lines.\n"
    "# Identical bodies are then one event within that time, which must outlast the retries.\n"
    "# If the type is in a header, add it to the id: id = header:X-Event + digest\n"
    "#recurring = *\n"
    "#duplicate_window = 1h\n"
    "# If a type only tells you to look again, make every delivery of it an event,\n"
    "# in a line above the other id line: id = for site.changed use delivery\n"
    "# The event's type: body:PATH, header:X-Event, or is:TEXT if all events have the same.\n"
    "type = body:TYPE-MEMBER\n"
    "# If one request holds several events, the list. id and type then refer to an element.\n"
    "#each = body:events\n"
    "\n"
    "# How long the provider retries a failed delivery: a duration such as 3d, none, or unknown.\n"
    "retry_window = unknown\n"
    "# How long the provider waits for a response.\n"
    "#patience = 10s\n";

const struct preset preset_custom = {
    .name = "hmac",
    .title = "the provider",
    .payments = true, /* it may be a payment gateway */
    .evidence = EVIDENCE_DOCS,
    .setup = "add a webhook that has this endpoint's secret",
    .yours = keys_to_complete,
};
