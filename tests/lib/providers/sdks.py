"""Which presets have a verifier in the provider's own npm packages, and a Node process that runs them."""
import json
import subprocess

import npm

# Every preset is in exactly one of PACKAGES, APP_STORES and UNVERIFIED.
PACKAGES = {
    "adyen": "@adyen/api-library@32.3.0",
    "cashfree": "cashfree-pg@6.0.6",
    "chargebee": "chargebee@3.39.0",
    "clerk": "@clerk/backend@3.41.0",
    "coinbase": "coinbase-commerce-node@1.0.4",
    "customerio": "customerio-node@5.2.0",
    "discord": "discord-interactions@4.4.0",
    "elevenlabs": "@elevenlabs/elevenlabs-js@2.77.0",
    "github": "@octokit/webhooks@14.4.0",
    "gocardless": "gocardless-nodejs@10.1.2",
    "google-pubsub": "google-auth-library@11.4.1",
    "hubspot": "@hubspot/api-client@14.0.1",
    "line": "@line/bot-sdk@11.3.0",
    "linear": "@linear/sdk@104.2.0",
    "lithic": "lithic@0.145.0",
    "mercadopago": "mercadopago@3.7.0",
    "mollie": "mollie-api-typescript@1.12.28",
    "mux": "@mux/mux-node@15.3.0",
    "nylas": "nylas@6.11.1",  # release 8 has no verifier
    "openai": "openai@7.83.0",
    "orb": "orb-billing@6.11.0",
    "paddle": "@paddle/paddle-node-sdk@3.10.0",
    "polar": "@polar-sh/sdk@1.0.1",
    "razorpay": "razorpay@2.9.9",
    "replicate": "replicate@1.4.0",
    "resend": "resend@6.51.4",
    "retell": "retell-sdk@6.2.33",
    "sendgrid": "@sendgrid/eventwebhook@8.0.0",
    "shopify": "@shopify/shopify-api@15.2.0",
    "slack": "@slack/bolt@5.2.1",
    "sns": "sns-validator@0.3.6",
    "square": "square@46.0.0",
    "standard-webhooks": "standardwebhooks@1.4.2 svix@2.11.2",
    "stripe": "stripe@23.4.0",
    "telnyx": "telnyx@7.37.0",
    "twilio": "twilio@6.4.1",
    "twilio-events": "twilio@6.4.1",
    "vonage": "@vonage/jwt@1.19.0",
    "webflow": "webflow-api@3.3.4",
    "workos": "@workos-inc/node@12.4.2",
    "zoom": "@zoom/rivet@0.4.0",
}
REAL_PROGRAMS = "alertmanager docker-registry gitea minio"
APP_STORES = {  # test_app_store_oracles.py runs these
    "apple": "@apple/app-store-server-library@3.1.0",
    "google-play": PACKAGES["google-pubsub"],
    "wix": "@wix/sdk@1.21.20",
}
UNVERIFIED = {
    "the verifiers are in PHP; test_gateways.py has vectors that they accepted": """
        alipay ecpay liqpay midtrans payfast payu przelewy24 redsys robokassa skrill""",
    "paypal-rest-sdk 1.8.1 asks PayPal's API for the verdict": "paypal",
    "the route verifies by fetching the payment from Mollie's API": "mollie-classic",
    "the receiver of whatsapp 0.0.5-Alpha passes a string to Buffer.concat, which throws for any body": "whatsapp",
    "its SDK checks no credentials; test_cloudevents.py sends and reads events with it": "cloudevents",
    "test_real_senders.py runs the program itself": REAL_PROGRAMS,
    "no verifier is known for the header or the clientState": "ghost microsoft-graph",
    "the provider refers to general JWT libraries, with which test_jwt_oracles.py compares the preset": "netlify plaid",
    "no verifier is known in the provider's npm packages": """
        airtable airwallex alchemy ashby authorizenet bigcommerce bitbucket brevo calcom calendly checkoutcom commercelayer courier
        docusign fastspring fireflies front gitlab huggingface intercom jira klarna knock kofi komoju lemonsqueezy mailchimp
        mailgun meraki meta okta pagerduty patreon payjp paystack postmark quickbooks revenuecat revolut sentry shipbob shiphero
        shopline supabase tally telegram tiktok trello twitch typeform ubereats vercel wise woocommerce xero zendesk""",
}
JWT_LIBRARIES = "jose@6.3.3 jsonwebtoken@9.0.3"
PINNED = sorted({package for packages in (*PACKAGES.values(), JWT_LIBRARIES) for package in packages.split()})


class Oracle:
    """Runs a program such as oracle.js, which loads scripts beside the packages on demand."""

    def __init__(self, program):
        npm.install(*PINNED)
        self.copies = {}
        self.process = subprocess.Popen(["node", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def call(self, script, operation, request=None):
        if script not in self.copies:
            self.copies[script] = npm.command(str(script), *PINNED)[1]
        print(json.dumps({"script": self.copies[script], "operation": operation, "request": request}), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, "%s ended the Node process: see its standard error" % script.name
        return json.loads(line)

    def close(self):
        self.process.kill()
        self.process.communicate()
