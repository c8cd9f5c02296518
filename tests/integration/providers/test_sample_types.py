"""The samples of trigger and check-route have the members that the providers' own TypeScript types require, so that a correct route can read them."""
import json
import pathlib
import subprocess
import unittest

import hook
import npm
import presets
import sdks

# Beside sdks.PINNED. sample_types.js calls the compiler's JavaScript API, which TypeScript 7 lacks.
PACKAGES = "typescript@6.0.3 @lemonsqueezy/lemonsqueezy.js@4.0.0 payjp@3.1.2 plaid@47.0.0 postmark@5.1.0".split()
GITHUB = 'import("@octokit/webhooks/dist-types/types").WebhookEventDefinition<"%s">'
LINEAR = 'import("@linear/sdk/dist/webhooks/index.mjs").EntityWebhookPayloadWith%sData'
SQUARE = 'import("square/serialization").Payment%sEvent.Raw'
ZOOM = 'import("@zoom/rivet/meetings/meetings").%sEvent'
LEMON_SQUEEZY = '{data: import("@lemonsqueezy/lemonsqueezy.js").%s["data"]}'
# The type of a provider's events, or of each kind of them. Other providers have no package, or none with required members for their events.
TYPES = {
    "adyen": 'import("@adyen/api-library/lib/src/typings/notification/notification").Notification',
    "cashfree": 'import("cashfree-pg").PaymentWebhook',
    "chargebee": {kind: 'import("chargebee").WebhookEvent<import("chargebee").WebhookEventType.%s>' % name
                  for kind, name in (("subscription_created", "SubscriptionCreated"), ("payment_succeeded", "PaymentSucceeded"))},
    "clerk": 'import("@clerk/backend").WebhookEvent',
    "github": {"push": GITHUB % "push", "issues": GITHUB % "issues-opened", "pull_request": GITHUB % "pull-request-opened", "release": GITHUB % "release-published"},
    "gocardless": 'import("gocardless-nodejs/types/types/Types").Event',
    "lemonsqueezy": {"order_created": LEMON_SQUEEZY % "Order", "subscription_created": LEMON_SQUEEZY % "Subscription"},
    "line": 'import("@line/bot-sdk").webhook.Event',
    "linear": {kind: LINEAR % kind for kind in ("Issue", "Comment", "Project")},
    "lithic": {"card.created": 'import("lithic/resources").CardCreatedWebhookEvent',
               "payment_transaction.created": 'import("lithic/resources").PaymentTransactionCreatedWebhookEvent'},
    "mollie": '{_links: import("mollie-api-typescript/dist/esm/models").EntityWebhookEventLinks}',
    "mux": 'import("@mux/mux-node/resources/webhooks/webhooks").UnwrapWebhookEvent',
    "openai": 'import("openai/resources/webhooks/webhooks").UnwrapWebhookEvent',
    "paddle": 'import("@paddle/paddle-node-sdk/dist/types/types").IEvents',
    "payjp": 'import("payjp").Event & {data: import("payjp").Charge}',
    "plaid": {"TRANSACTIONS:SYNC_UPDATES_AVAILABLE": 'import("plaid").SyncUpdatesAvailableWebhook',
              "TRANSFER:TRANSFER_EVENTS_UPDATE": 'import("plaid").TransferEventsUpdateWebhook'},
    "polar": 'import("@polar-sh/sdk/dist/2026-10/index.mjs").webhooks.WebhookPayload',
    "postmark": {kind: 'Omit<import("postmark").Models.%sWebhook, "ID">' % kind for kind in ("Delivery", "Bounce", "SpamComplaint")},  # --id is a text
    "razorpay": '{payload: {payment: {entity: import("razorpay/dist/types/payments").Payments.RazorpayPayment}}}',
    "replicate": 'import("replicate").Prediction',
    "resend": 'import("resend").WebhookEventPayload',
    "retell": '{call: import("retell-sdk/resources").CallResponse}',
    "slack": 'import("@slack/bolt").EnvelopedEvent<import("@slack/types").SlackEvent>',
    "square": {"payment.created": SQUARE % "Created", "payment.updated": SQUARE % "Updated"},
    "stripe": 'import("stripe/esm/resources/Events").Event',
    "telnyx": {"message.received": 'import("telnyx/resources").InboundMessageWebhookEvent',
               "message.sent": 'import("telnyx/resources").DeliveryUpdateWebhookEvent'},
    "webflow": {kind: 'import("webflow-api/serialization").%s.Raw' % name for kind, name in (
        ("form_submission", "FormSubmissionTrigger"), ("ecomm_new_order", "NewOrder"), ("collection_item_created", "CollectionItemCreated"))},
    "workos": 'import("@workos-inc/node").EventResponse',
    "zoom": {"meeting.started": ZOOM % "MeetingStarted", "meeting.ended": ZOOM % "MeetingEnded", "recording.completed": ZOOM % "RecordingCompleted"},
}


def sample(provider, kind):
    return json.loads(presets.run("trigger", "--print", provider, kind)[1])


def samples():
    for provider, types in TYPES.items():
        if isinstance(types, str):
            types = dict.fromkeys(presets.run("trigger", provider)[1].splitlines(), types)
        yield from ({"name": "%s %s" % (provider, kind), "type": declared, "value": sample(provider, kind)} for kind, declared in types.items())


def problems(cases):
    roots = [npm.install(*packages) + "/node_modules" for packages in (sdks.PINNED, PACKAGES)]
    found = subprocess.check_output(npm.command(pathlib.Path(__file__).with_name("sample_types.js"), *PACKAGES),
                                    input=json.dumps({"roots": roots, "cases": cases}), text=True)
    return {case["name"]: lines for case, lines in zip(cases, json.loads(found)) if lines}


@hook.slow
class SampleTypes(unittest.TestCase):
    maxDiff = None

    def test_only_a_damaged_sample_has_problems(self):
        damaged = sample("stripe", "customer.subscription.updated")
        item = damaged["data"]["object"]["items"]["data"][0]
        item["quantity"] = "1"
        del item["plan"]
        self.assertEqual(problems([*samples(), {"name": "damaged", "type": TYPES["stripe"], "value": damaged}]),
                         {"damaged": ["data.object.items.data.0.plan is missing", "data.object.items.data.0.quantity is wrong"]})
