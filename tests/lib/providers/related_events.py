"""Made-up events for the presets that have related. They have only the members that matter, as the sources in the presets describe them."""


def stripe(**members):
    return {"data": {"object": members}}


def data(**members):
    return {"data": members}


def square(kind, **members):
    return {"data": {"id": "@" + kind, "object": {kind: members}}}


def razorpay(**entities):
    return {"payload": {name: {"entity": members} for name, members in entities.items()}}


def content(**objects):
    return {"content": objects}


def resource(*links, **members):
    return {"resource": {**members, "links": [{"href": link} for link in links]}}


def entries(*items):
    return {"entry": [{"id": "page", "time": 1, **item} for item in items]}


def messaging(sender, **members):
    return [{"sender": sender, "recipient": {"id": "page"}, **members}]


def change(**value):
    return {"changes": [{"value": value}]}


def whatsapp(**value):
    return entries(change(metadata={"display_phone_number": "shop", "phone_number_id": "7"}, **value))


def twilio(**fields):
    return {"AccountSid": "AC", "MessagingServiceSid": "MG", **fields}


def telnyx(**members):
    return data(payload={"messaging_profile_id": "profile", "connection_id": "connection", **members})


def intercom(**item):
    return {"app_id": "app", **data(item=item)}


def contacts(first):
    return {"contacts": [{"id": first}]}


# In each group, the first event is related to each of the others. A value with @ differs between two customers.
GROUPS = {
    "stripe": [
        [stripe(id="@cus"), stripe(id="@sub", customer="@cus", plan={"id": "price", "product": "prod"}), stripe(id="@cs", customer="@cus"),
         stripe(id="@vs", related_customer="@cus"),
         {"data": {"object": {"id": "@pm", "customer": None}, "previous_attributes": {"customer": "@cus"}}}],
        [stripe(id="@pi", customer=None), stripe(id="@ch", payment_intent="@pi"), stripe(id="@dp", charge="@ch", payment_intent="@pi"),
         stripe(id="@inpay", invoice="@in", payment={"payment_intent": "@pi"})],
        [stripe(id="@ch"), stripe(id="@re", charge="@ch"), stripe(id="@tr", source_transaction="@ch")],
        [stripe(id="@in"), stripe(id="@inpay", invoice="@in")],
        [stripe(id="@sub"), stripe(id="@cs", subscription="@sub")],
        [stripe(id="@seti", payment_method="@pm"), stripe(id="@cs", setup_intent="@seti"), stripe(id="@mandate", payment_method="@pm")],
        [stripe(id="@prod"), stripe(id="@price", product="@prod")],
        [stripe(id="@acct"), {"account": "@acct", **stripe(id="@po")}, stripe(id="@fee", account="@acct"), stripe(id="@tr", destination="@acct"),
         stripe(id="@sub", customer_account="@acct")],
        [stripe(id="@ich"), stripe(id="@ic", cardholder={"id": "@ich"}), stripe(id="@iauth", cardholder="@ich")],
        [stripe(id="@ipi"), stripe(id="@idp", transaction="@ipi")],
        [stripe(id="@fa"), stripe(id="@rc", financial_account="@fa")],
        [stripe(id="@acct"), stripe(id="@pi", customer="@cus", application="ca", transfer_data={"destination": "@acct"}),
         stripe(id="@in", customer="@cus2", application="ca", on_behalf_of="@acct"), stripe(id="@vs", related_customer_account="@acct"),
         stripe(id="@vs2", related_person={"account": "@acct", "person": "@person"})],
        [stripe(id="@fee", charge="@py", originating_transaction="@ch"), stripe(id="@ch"), stripe(id="@fr", fee="@fee")],
        [stripe(id="@cus"), stripe(id="@fca", account_holder={"type": "customer", "customer": "@cus"})],
        [stripe(id="@credgr", customer="@cus"), stripe(id="@cbtxn", credit_grant="@credgr")],
        [stripe(id="@ch"), stripe(id="@inpay", invoice="@in", payment={"type": "charge", "charge": "@ch"})],
        [stripe(id="@pi"), stripe(id="@tmr", location="tml", action={"process_payment_intent": {"payment_intent": "@pi"}})],
        [stripe(id="@ic", cardholder={"id": "@ich"}), stripe(id="@intok", card="@ic")]],
    "paddle": [
        [data(id="@ctm"), data(id="@sub", customer_id="@ctm"), data(id="@add", customer_id="@ctm")],
        [data(id="@txn", customer_id=None, subscription_id="@sub"), data(id="@adj", transaction_id="@txn"), data(id="@sub")],
        [data(id="@pro"), data(id="@pri", product_id="@pro")],
        [data(id="@apikey"), data(id="@exposure", api_key_id="@apikey")]],
    "lemonsqueezy": [[data(id=name, attributes={"customer_id": "@1", "store_id": 7}) for name in ("@order", "@subscription")]],
    "chargebee": [
        [{"content": {"customer": {"id": "@c"}}},
         *({"content": {name: {"id": "@" + name, "customer_id": "@c"}}} for name in ("subscription", "invoice", "transaction", "credit_note"))],
        [{"content": {"subscription": {"id": "@s", "customer_id": "@child"}}},
         {"content": {"invoice": {"customer_id": "@parent", "subscription_id": "@s"}}}],
        [content(customer={"id": "@c"}), content(unbilled_charge=[{"customer_id": "@c"}]),
         *(content(gift={role: {"customer_id": "@c"}}) for role in ("gifter", "gift_receiver")),
         *(content(**{name: {"customer_id": "@c"}}) for name in (
             "order", "quote", "purchase", "payment_intent", "payment_voucher", "payment_source", "vaulted_payment_method", "cpq_quote_signature",
             "omnichannel_subscription", "collections_dispute", "collections_payment_promise", "collections_reminder_sequence"))],
        [content(subscription={"id": "@s", "customer_id": "@child"}), content(grant_block=[{"subscription_id": "@s"}]),
         *(content(**{name: {"customer_id": "@parent", "subscription_id": "@s"}}) for name in ("transaction", "credit_note")),
         *(content(**{name: {"subscription_id": "@s"}}) for name in (
             "contract_term", "ramp", "alert_status", "ledger_account_balance", "subscription_entitlements_created_detail",
             "subscription_entitlements_updated_detail"))]],
    "revenuecat": [
        [{"event": {"app_user_id": "@anonymous", "original_transaction_id": "@t", "product_id": "monthly"}},
         {"event": {"app_user_id": "@ada", "original_app_user_id": "@anonymous"}},
         {"event": {"app_user_id": "@heir", "original_transaction_id": "@t"}}],
        [{"event": {"transferred_from": ["@ada"], "transferred_to": ["@heir"]}}, *({"event": {"app_user_id": user}} for user in ("@ada", "@heir"))]],
    "paypal": [
        [{"resource": {"id": name, "supplementary_data": {"related_ids": {"order_id": "@o"}}}} for name in ("@authorization", "@capture")],
        [{"resource": {"id": name, "billing_agreement_id": "@I"}} for name in ("@sale1", "@sale2")],
        [resource("@captures/c", "@captures/c/refund", "@orders/o", id="@c", supplementary_data={"related_ids": {"order_id": "@o"}}),
         resource(id="@o"), resource("@refunds/r", "@captures/c", id="@r"),
         resource("@disputes/d", dispute_id="@d", disputed_transactions=[{"seller_transaction_id": "@c"}])],
        [resource(id="@sale", billing_agreement_id="@I"), resource(id="@I", plan_id="plan"), resource(id="@refund", sale_id="@sale")]],
    "square": [
        [square("customer", id="@c"), *(square(kind, customer_id="@c") for kind in ("card", "subscription", "booking", "payment")),
         square("invoice", primary_recipient={"customer_id": "@c"})],
        [square("payment", id="@p", order_id="@o"), square("refund", payment_id="@p", order_id="@return"),
         *(square(kind, order_id="@o") for kind in ("invoice", "order_created", "order_updated", "order_fulfillment_updated"))],
        [square("refund", order_id="@return"), square("order_created", order_id="@return")],
        [square("booking", id="@b", customer_id="@c1"), square("booking", id="@b", customer_id="@c2")],
        [square("payment", id="@p", order_id="@o"), square("dispute", disputed_payment={"payment_id": "@p"}),
         square("checkout", payment_ids=["@p"]), square("checkout", order_id="@o")],
        [square("checkout", id="@t"), square("checkout", id="@t", payment_ids=["@p"])],
        [square("customer", id="@c"), square("loyalty_account", id="@l", customer_id="@c", program_id="program"),
         square("action", save_card_options={"customer_id": "@c"}),
         *(data(object={"gift_card": {"id": "@g"}, member: "@c"}) for member in ("linked_customer_id", "unlinked_customer_id"))],
        [square("loyalty_account", id="@l"), square("loyalty_event", loyalty_account_id="@l")],
        [square("gift_card", id="@g"), square("gift_card_activity", gift_card_id="@g")]],
    "razorpay": [
        [razorpay(payment={"id": "@pay", "order_id": "@order", "invoice_id": "@inv", "customer_id": "@cust"}),
         razorpay(refund={"id": "@rfnd"}, payment={"id": "@pay"}), razorpay(order={"id": "@order"}), razorpay(invoice={"id": "@inv"}),
         razorpay(invoice={"id": "@inv2", "customer_id": "@cust"}), razorpay(subscription={"id": "@sub", "customer_id": "@cust"})],
        *([razorpay(payment={"id": payment}, **{kind: {"id": "@1"}}) for payment in ("@pay1", "@pay2")]
          for kind in ("subscription", "payment_link", "qr_code", "virtual_account")),
        [razorpay(payment={"id": "@pay", "order_id": "@order", "customer_id": "@cust"}), razorpay(payment_link={"id": "@plink", "order_id": "@order"}),
         *(razorpay(**{kind: {"id": "@1", "customer_id": "@cust"}}) for kind in ("qr_code", "virtual_account"))]],
    "paystack": [
        [data(reference="@r", customer={"customer_code": "@CUS", "email": "@e"}), data(customer={"customer_code": "@CUS"}),
         data(transaction_reference="@other", customer={"email": "@e"}), data(transaction_reference="@r")],
        [data(customer={"id": "@1", "customer_code": "@CUS"}), data(customer="@1"), data(customer_code="@CUS")],
        [data(reference=transfer, integration={"id": 7}, recipient={"recipient_code": "@RCP"}) for transfer in ("@t1", "@t2")]],
    "shopify": [
        [{"id": "@order", "customer": {"id": "@c"}, "cart_token": "@cart", "location_id": 7}, {"id": "@c"}, {"id": "@cart"},
         {"id": "@refund", "order_id": "@order"}, {"id": "@return", "order": {"id": "@order"}}, {"order_edit": {"order_id": "@order"}},
         {"id": "@contract", "origin_order_id": "@order"}],
        *([{"id": "@1"}, {"id": "@2", member: "@1"}] for member in ("subscription_contract_id", "product_id", "collection_id", "inventory_item_id")),
        [{"id": "@order", "checkout_token": "@checkout", "payment_terms": {"id": "@terms"}}, {"token": "@checkout"}, {"id": "@terms"},
         {"id": "@schedule", "payment_terms_id": "@terms"}],
        [{"id": "@c", "admin_graphql_api_id": "@Customer/c"}, {"id": "@contract", "customer_id": "@c"},
         *({member: "@Customer/c"} for member in ("customerId", "customer_admin_graphql_api_id", "admin_graphql_api_customer_kept_id",
                                                  "admin_graphql_api_customer_deleted_id"))],
        [{"customerId": "@Customer/c"}, {"id": "@order", "customer": {"id": "@c", "admin_graphql_api_id": "@Customer/c"}}],
        [{"id": "@1", "admin_graphql_api_id": "@Thing/1"}, {"product_listing": {"product_id": "@1"}}, {"scheduled_product_listing": {"product_id": "@1"}},
         {"collection_listing": {"collection_id": "@1"}}, {"id": "@2", "return": {"id": "@1"}}, {"id": "@2", "inventory_transfer_id": "@1"},
         {"productFeed": {"id": "feed"}, "product": {"id": "@Thing/1"}}, {"company": {"admin_graphql_api_id": "@Thing/1"}}]],
    "github": [[{"repository": {"id": "@1"}, "installation": {"id": 7}, kind: {"id": "@" + kind}} for kind in ("issue", "release")]],
    "gitlab": [
        [{"project": {"id": "@1"}, "object_kind": kind} for kind in ("push", "pipeline")],
        [{"project": {"id": "@1"}}, {"event_name": "project_rename", "project_id": "@1"}]],
    "clerk": [
        [data(id="@user"), data(id="@sess", user_id="@user"), data(id="@mem", public_user_data={"user_id": "@user"}),
         data(id="@sub", payer={"user_id": "@user"})],
        [data(id="@org"), data(id="@inv", organization_id="@org"), data(id="@mem", organization={"id": "@org"}),
         data(id="@sub", payer={"organization_id": "@org"})],
        [data(id="@group", directory_id="@d"), data(directory_id="@d", user_id="@user")],
        [data(id="@user"), data(id="@org", created_by="@user"), data(user={"id": "@user"}, deleted_user={"id": "@old"}),
         data(user={"id": "@new"}, deleted_user={"id": "@user"})]],
    "slack": [
        [{"team_id": "T", "event": {"channel": "@C"}}, {"event": {"item": {"channel": "@C"}}}, {"channel_id": "@C"}],
        [{"event": {"channel": "@C"}}, {"type": "block_actions", "channel": {"id": "@C"}}, {"event": {"channel": {"id": "@C"}}},
         {"event": {"assistant_thread": {"channel_id": "@C"}}},
         *({"event": {member: "@C"}} for member in ("channel_id", "old_channel_id", "new_channel_id"))]],
    "resend": [
        [data(email_id="@e", to=["@ada"], thread_id="@t"), data(email_id="@e"), data(email_id="@e2", to=["@ada"]), data(thread_id="@t")],
        [data(email_id="@e", to=["@ada"], **{"from": "shop"}), data(id="contact", audience_id="audience", email="@ada")]],
    "meta": [
        [entries({"messaging": messaging({"id": "@ada"}, message={"mid": "m"})}), entries({"messaging": messaging({"id": "@ada"}, read={})}),
         entries({"standby": messaging({"id": "@ada"})}), entries(change(**{"from": {"id": "@ada"}}))],
        [entries(*({"messaging": messaging({"id": person})} for person in ("@ada", "@kim"))),
         *(entries({"messaging": messaging({"id": person})}) for person in ("@ada", "@kim"))],
        [entries({"messaging": messaging({"user_ref": "@visitor"}, postback={"title": title})}) for title in ("a", "b")],
        *([entries(change(**post, **{"from": {"id": person}})) for person in ("@ada", "@kim")] for post in ({"post_id": "@p"}, {"media": {"id": "@p"}}))],
    "whatsapp": [
        [whatsapp(contacts=[{"wa_id": "@ada", "user_id": "@US.1"}], messages=[{"from": "@ada"}]),
         whatsapp(statuses=[{"id": "wamid", "recipient_id": "@ada"}]), whatsapp(statuses=[{"recipient_user_id": "@US.1"}]),
         whatsapp(contacts=[{"user_id": "@US.1"}], messages=[{"from_user_id": "@US.1"}]),
         whatsapp(contacts=[{"wa_id": "@ada"}], calls=[{"from": "shop", "to": "@ada"}]), whatsapp(message_echoes=[{"from": "shop", "to": "@ada"}]),
         whatsapp(messages=[{"from": "@old", "system": {"wa_id": "@ada"}}]),
         *(whatsapp(messages=[{"system": {member: "@US.1"}}]) for member in ("user_id", "previous_user_id"))],
        [whatsapp(messages=[{"from": "@ada", "group_id": "@g"}]), whatsapp(statuses=[{"recipient_type": "group", "recipient_id": "@g"}])],
        *([whatsapp(**{kind: [{member: "@ada"}, {member: "@kim"}]}), *(whatsapp(**{kind: [{member: person}]}) for person in ("@ada", "@kim"))]
          for kind, member in (("messages", "from"), ("statuses", "recipient_id")))],
    "twilio": [
        [twilio(MessageSid=message, SmsStatus="received", From="@ada", To="shop") for message in ("@SM1", "@SM2")],
        [twilio(MessageSid="@SM", MessageStatus=status, To="@ada") for status in ("scheduled", "canceled")],
        [twilio(CallSid="@CA", CallStatus="ringing", From="@ada", To="shop"), twilio(CallSid="@CA", RecordingSid="@RE"),
         twilio(CallSid="@CA2", ParentCallSid="@CA")],
        [twilio(ConferenceSid="@CF", CallSid=call) for call in ("@CA1", "@CA2")],
        [twilio(ConversationSid="@CH", MessageSid=message, EventType="onMessageAdded") for message in ("@IM1", "@IM2")]],
    "telnyx": [
        [telnyx(id=message, to=[{"phone_number": "shop"}], **{"from": {"phone_number": "@ada"}}) for message in ("@1", "@2")],
        *([telnyx(call_leg_id=leg, **{member: "@1"}) for leg in ("@a", "@b")] for member in ("call_session_id", "conference_id")),
        [telnyx(fax_id="@fax", user_id="account", status=status) for status in ("queued", "delivered")]],
    "vonage": [
        [{"message_uuid": "@1", "from": "@ada", "to": "shop"}, {"message_uuid": "@2", "from": "@ada", "to": "shop"},
         {"messageId": "@3", "msisdn": "@ada", "to": "shop", "status": "delivered"}],
        [{"conversation_uuid": "@CON", "from": "@ada", "status": "answered"}, {"conversation_uuid": "@CON", "recording_uuid": "@r"}]],
    "line": [
        [{"source": {"type": "user", "userId": "@U"}}, {"source": {"type": "group", "groupId": "@C", "userId": "@U"}}],
        *([{"source": {chat: "@1", "userId": "@U"}}, {"source": {chat: "@1"}}] for chat in ("groupId", "roomId"))],
    "discord": [[{"application_id": "app", "event": data(user={"id": "@u"}, guild={"id": "@g"})},
                 *({"event": data(sku_id="sku", **owner)} for owner in ({"user_id": "@u"}, {"guild_id": "@g"}))]],
    "intercom": [
        [intercom(id="@ada"), intercom(contact={"id": "@ada"}, tag={"id": "vip"}), intercom(id="@event", intercom_user_id="@ada"),
         intercom(id="@1", contacts=contacts("@ada")), *(intercom(**{kind: {"id": "@2", "contacts": contacts("@ada")}}) for kind in ("conversation", "ticket"))],
        [intercom(id="@1", admin_assignee_id="admin"), intercom(conversation_id="@1"), intercom(conversation={"id": "@1"}), intercom(ticket={"id": "@1"})]],
    "front": [[{"type": kind, "authorization": {"id": "cmp"}, "payload": {"conversation": {"id": "@cnv"}}} for kind in ("inbound_received", "outbound_sent")]],
    "zendesk": [[{"account_id": 7, "detail": detail} for detail in (
        {"id": "@ticket", "requester_id": "@ada", "assignee_id": "agent"}, {"id": "@ticket", "requester_id": "@kim"}, {"id": "@ada"})]],
    "postmark": [[{"RecordType": "Delivery", "ServerID": 7, "MessageID": "@1", "Recipient": "@ada"},
                  {"RecordType": "Delivery", "MessageID": "@1", "Recipient": "@kim"}, {"RecordType": "Bounce", "MessageID": "@2", "Email": "@ada", "From": "shop"},
                  {"MessageID": "@3", "FromFull": {"Email": "@ada"}, "To": "shop", "OriginalRecipient": "shop"}]],
    "mailgun": [[{"event-data": {"event": kind, "recipient": "@ada", "message": {"headers": {"message-id": "batch"}}}} for kind in ("delivered", "opened")]],
    "brevo": [[{"id": 7, "email": "@ada", "message-id": "@1"}, {"id": 7, "email": "@kim", "message-id": "@1"}, {"id": 7, "email": "@ada", "camp_id": 8},
               {"id": 7, "event": "contact_deleted", "email": ["@ada"]}]],
    "mailchimp": [[{"type": "upemail", "data[list_id]": "list", "data[old_email]": "@old", "data[new_email]": "@new"},
                   *({"type": "profile", "data[list_id]": "list", "data[email]": address} for address in ("@old", "@new"))]],
    "nylas": [[*(data(application_id="app", object={"id": thing, "grant_id": "@grant"}) for thing in ("@message", "@event")),
               data(application_id="app", grant_id="@grant", object={"booking_id": "@booking"})]],
    "knock": [[data(id="@1", channel_id="email", recipient=recipient) for recipient in ("@ada", {"id": "@ada", "collection": "projects"})]],
    "courier": [[data(id="@1", notification="welcome", recipient="@ada"), data(audience_id="all", user_id="@ada")]],
    "retell": [[{"event": kind + stage, kind: {kind + "_id": "@1", "agent_id": "agent"}} for stage in ("_started", "_ended")] for kind in ("call", "chat")],
    "elevenlabs": [[{"type": kind, **data(agent_id="agent", conversation_id="@1")} for kind in ("post_call_transcription", "post_call_audio")]],
}

# These concern objects that they do not name at any path. With ids of their own, one customer's events would overlap.
WITHOUT_IDS = {
    "stripe": [{"object": "v2.core.event", "related_object": {"id": "sub"}}],
    "chargebee": [{"content": {"item_price": {"id": "monthly"}}}],
    "square": [{"data": {"id": "1", "object": {"inventory_counts": [{"catalog_object_id": "2"}]}}}],
    "shopify": [{"fulfillment_order": {"id": "gid://shopify/FulfillmentOrder/1"}}],
    "github": [{"installation": {"id": 1}, "repositories": [{"id": 2}]}],
    "whatsapp": [whatsapp(message_template_id=1, event="APPROVED")],
}
