/* Each provider's most common events, with its real types and members and made-up values. */
#include "conf/preset.h"
#include "sample.h"

#define STRIPE(object)                                                                             \
    "{'object':'event','api_version':'2025-03-31.basil','created':{time},'livemode':false,"        \
    "'data':{'object':" object "}}"
#define STRIPE_ITEMS                                                                               \
    "'items':{'object':'list','data':[{'id':'si_sample','quantity':1,"                             \
    "'current_period_start':{time},'current_period_end':{time},"                                   \
    "'price':{'id':'price_sample','unit_amount':2000,'currency':'usd'}}]}"
#define ORDER                                                                                        \
    "'email':'sample@example.com','currency':'EUR','total_price':'20.00','financial_status':'paid'," \
    "'created_at':'{now}','updated_at':'{now}','line_items':[{'id':1,'title':'A book',"              \
    "'quantity':1,'price':'20.00','sku':'BOOK-1'}]"

#define PAYPAL(kind, resource)                                                                     \
    "{'resource_type':'" kind "','create_time':'{now}','resource':{'status':'COMPLETED',"          \
    "'amount':{'value':'20.00','currency_code':'EUR'},'create_time':'{now}'," resource "}}"

#define SES(type, details)                                                                         \
    "{'Type':'Notification','TopicArn':'arn:aws:sns:us-east-1:123456789012:mail',"                 \
    "'Timestamp':'{now}','Message':'{\\'eventType\\':\\'" type "\\',"                              \
    "\\'mail\\':{\\'messageId\\':\\'{id}\\'}," details "}'}"

/* Releases of clang-format break such long texts in different ways. */
/* clang-format off */
static const struct sample table[] = {
    {"stripe", "checkout.session.completed|checkout.session.async_payment_succeeded",
     STRIPE(
         "{'id':'cs_{id}','object':'checkout.session','mode':'payment','status':'complete','payment_status':'paid','client_reference_id':'order-1','customer':'cus_sample','customer_details':{'email':'sample@example.com','name':'Sample'},'amount_total':2000,'currency':'usd','payment_intent':'pi_sample','metadata':{}}")},
    {"stripe", "invoice.paid|invoice.payment_failed|invoice.finalized",
     STRIPE(
         "{'id':'in_{id}','object':'invoice','customer':'cus_sample','status':'paid','amount_due':2000,'amount_paid':2000,'amount_remaining':0,'currency':'usd','billing_reason':'subscription_cycle','parent':{'type':'subscription_details','subscription_details':{'subscription':'sub_sample'}},'status_transitions':{'finalized_at':{time},'paid_at':{time}}}")},
    {"stripe", "customer.subscription.created|customer.subscription.updated",
     STRIPE(
         "{'id':'sub_sample','object':'subscription','customer':'cus_sample','status':'active','cancel_at_period_end':false,'created':{time}," STRIPE_ITEMS
         "}")},
    {"stripe", "customer.subscription.deleted",
     STRIPE(
         "{'id':'sub_sample','object':'subscription','customer':'cus_sample','status':'canceled','canceled_at':{time},'created':{time}," STRIPE_ITEMS
         "}")},
    {"stripe", "charge.refunded",
     STRIPE(
         "{'id':'ch_sample','object':'charge','customer':'cus_sample','payment_intent':'pi_sample','amount':2000,'amount_captured':2000,'amount_refunded':2000,'captured':true,'refunded':true,'currency':'usd'}")},
    {"stripe", "charge.captured|charge.succeeded",
     STRIPE(
         "{'id':'ch_sample','object':'charge','customer':'cus_sample','payment_intent':'pi_sample','amount':2000,'amount_captured':2000,'amount_refunded':0,'captured':true,'refunded':false,'currency':'usd'}")},
    {"stripe", "refund.created|refund.updated|charge.refund.updated",
     STRIPE(
         "{'id':'re_sample','object':'refund','charge':'ch_sample','payment_intent':'pi_sample','amount':2000,'currency':'usd','status':'succeeded','created':{time}}")},
    {"stripe", "charge.dispute.created|charge.dispute.funds_withdrawn",
     STRIPE(
         "{'id':'dp_sample','object':'dispute','charge':'ch_sample','payment_intent':'pi_sample','amount':2000,'currency':'usd','reason':'fraudulent','status':'needs_response','created':{time},'balance_transactions':[{'id':'txn_sample','object':'balance_transaction','amount':-2000,'currency':'usd','fee':1500,'net':-3500}]}")},
    {"stripe", "invoice_payment.paid",
     STRIPE(
         "{'id':'inpay_sample','object':'invoice_payment','invoice':'in_sample','amount_paid':2000,'amount_requested':2000,'currency':'usd','is_default':true,'payment':{'type':'payment_intent','payment_intent':'pi_sample'},'status':'paid'}")},
    {"stripe", "customer.created|customer.updated|customer.deleted",
     STRIPE(
         "{'id':'cus_sample','object':'customer','email':'sample@example.com','name':'Sample','created':{time},'metadata':{}}")},
    {"stripe", "payment_intent.succeeded|payment_intent.payment_failed",
     STRIPE(
         "{'id':'pi_sample','object':'payment_intent','customer':'cus_sample','amount':2000,'amount_received':2000,'currency':'usd','status':'succeeded','metadata':{}}")},
    {"shopify", "orders/create|orders/paid|orders/updated|orders/cancelled",
     "{'id':1001,'name':'#1001'," ORDER ",'customer':{'id':1,'email':'sample@example.com'}}"},
    {"shopify", "refunds/create",
     "{'id':1,'order_id':1001,'created_at':'{now}','note':null,'refund_line_items':[],'transactions':[{'id':1,'kind':'refund','status':'success','amount':'20.00','currency':'EUR'}]}"},
    {"shopline", "orders/create|orders/paid", "{'id':'1001','name':'#1001'," ORDER "}"},
    {"woocommerce", "order.created|order.updated",
     "{'id':1001,'status':'processing','currency':'EUR','total':'20.00','customer_id':1,'date_created_gmt':'{now}','billing':{'first_name':'Sample','email':'sample@example.com'},'line_items':[{'id':1,'name':'A book','product_id':1,'quantity':1,'total':'20.00'}]}"},
    {"paddle", "transaction.completed",
     "{'occurred_at':'{now}','notification_id':'ntf_{id}','data':{'id':'txn_sample','status':'completed','customer_id':'ctm_sample','currency_code':'USD','subscription_id':'sub_sample','details':{'totals':{'total':'2000','tax':'320'}}}}"},
    {"paddle", "subscription.created|subscription.updated|subscription.canceled",
     "{'occurred_at':'{now}','notification_id':'ntf_{id}','data':{'id':'sub_sample','status':'active','customer_id':'ctm_sample','currency_code':'USD','next_billed_at':'{now}','items':[]}}"},
    {"lemonsqueezy", "order_created|order_refunded", "{'meta':{'test_mode':true,'custom_data':{'user_id':'1'}},'data':{'type':'orders','id':'1','attributes':{'user_email':'sample@example.com','status':'paid','total':2000,'currency':'USD'}}}"},
    {"lemonsqueezy", "subscription_created|subscription_updated|subscription_cancelled",
     "{'meta':{'test_mode':true,'custom_data':{'user_id':'1'}},'data':{'type':'subscriptions','id':'1','attributes':{'user_email':'sample@example.com','status':'active','renews_at':'{now}','ends_at':null}}}"},
    {"razorpay", "payment.captured|payment.failed",
     "{'entity':'event','account_id':'acc_sample','contains':['payment'],'created_at':{time},'payload':{'payment':{'entity':{'id':'pay_sample','amount':200000,'currency':'INR','status':'captured','order_id':'order_sample','email':'sample@example.com'}}}}"},
    {"paypal", "PAYMENT.CAPTURE.COMPLETED",
     PAYPAL("capture", "'id':'CAPTURE1','custom_id':'order-1'")},
    {"paypal", "PAYMENT.CAPTURE.REFUNDED",
     PAYPAL("refund",
            "'id':'REFUND1','links':[{'rel':'up','href':'/v2/payments/captures/CAPTURE1'}]")},
    {"square", "payment.created|payment.updated",
     "{'merchant_id':'M_SAMPLE','created_at':'{now}','data':{'type':'payment','id':'P_SAMPLE','object':{'payment':{'id':'P_SAMPLE','status':'COMPLETED','order_id':'O_SAMPLE','amount_money':{'amount':2000,'currency':'USD'}}}}}"},
    {"paystack", "charge.success",
     "{'data':{'id':1,'status':'success','reference':'{id}','amount':200000,'currency':'NGN','paid_at':'{now}','customer':{'email':'sample@example.com'}}}"},
    {"checkoutcom", "payment_approved|payment_captured|payment_refunded",
     "{'created_on':'{now}','data':{'id':'pay_sample','amount':2000,'currency':'EUR','reference':'order-1','response_code':'10000'}}"},
    {"coinbase", "charge:created|charge:confirmed|charge:failed",
     "{'event':{'created_at':'{now}','data':{'code':'SAMPLE','metadata':{'order_id':'1'},'pricing':{'local':{'amount':'20.00','currency':'USD'}}}}}"},
    {"mollie", "payment-link.paid", NULL},
    {"klarna", "payment.request.state-change.completed", NULL},
    {"airwallex", "payment_intent.succeeded|refund.settled", NULL},
    {"revolut", "ORDER_COMPLETED|ORDER_AUTHORISED",
     "{'order_id':'order-{id}','merchant_order_ext_ref':'order-1'}"},
    {"cashfree", "PAYMENT_SUCCESS_WEBHOOK", NULL},
    {"polar", "order.created|subscription.active|checkout.updated", NULL},
    {"lithic", "card.created|payment_transaction.created", NULL},
    {"authorizenet",
     "net.authorize.payment.authcapture.created|net.authorize.payment.refund.created",
     "{'eventDate':'{now}','payload':{'authAmount':20.00,'entityName':'transaction','id':'1'}}"},
    {"patreon", "members:create|members:pledge:create|members:pledge:delete",
     "{'data':{'type':'member','id':'sample','attributes':{'full_name':'Sample'}}}"},
    {"commercelayer", "orders.place|orders.pay|shipments.ship",
     "{'data':{'id':'sample','type':'orders','attributes':{'number':'1','status':'placed'}}}"},
    {"shiphero", "Order Allocated|Shipment Update|Inventory Update", NULL},
    {"shipbob", "order.shipped|order.shipment.delivered|return.created", NULL},
    {"ubereats", "orders.notification|orders.cancel|store.provisioned",
     "{'event_time':{time},'meta':{'resource_id':'sample','status':'pos'}}"},

    {"bigcommerce", "store/order/created|store/order/updated",
     "{'store_id':'1','producer':'stores/sample','created_at':{time},'data':{'type':'order','id':1001}}"},
    {"komoju", "payment.captured|payment.updated",
     "{'resource':'event','created_at':'{now}','data':{'id':'sample','resource':'payment','status':'captured','amount':2000,'currency':'JPY','external_order_num':'order-1'}}"},
    {"payjp", "charge.succeeded|charge.captured",
     "{'object':'event','livemode':false,'created':{time},'pending_webhooks':1,'data':{'id':'ch_sample','object':'charge','amount':2000,'currency':'jpy','paid':true}}"},
    {"mollie-classic", "payment",
     "{'fetched_at':'{now}','data':{'object':{'resource':'payment','id':'{id}','mode':'test','status':'paid','amount':{'value':'20.00','currency':'EUR'},'metadata':{'order_id':'order-1'}}}}"},
    {"line", "message",
     "{'timestamp':{time}000,'mode':'active','source':{'type':'user','userId':'Usample'},'deliveryContext':{'isRedelivery':false},'message':{'id':'1','type':'text','text':'A sample'}}"},
    {"sns", "Notification",
     "{'Type':'Notification','TopicArn':'arn:aws:sns:us-east-1:123456789012:orders','Timestamp':'{now}','Message':'A sample'}"},
    {"sns", "Bounce",
     SES("Bounce", "\\'bounce\\':{\\'bounceType\\':\\'Permanent\\',\\'bouncedRecipients\\':[{\\'emailAddress\\':\\'sample@example.com\\'}]}")},
    {"sns", "Complaint",
     SES("Complaint", "\\'complaint\\':{\\'complainedRecipients\\':[{\\'emailAddress\\':\\'sample@example.com\\'}]}")},

    {"github", "push",
     "{'ref':'refs/heads/main','before':'0000000000000000000000000000000000000000','after':'1111111111111111111111111111111111111111','repository':{'id':1,'name':'books','full_name':'example/books','default_branch':'main'},'pusher':{'name':'ada'},'commits':[{'id':'1111111111111111111111111111111111111111','message':'A sample','timestamp':'{now}'}]}"},
    {"github", "issues|pull_request|release",
     "{'action':'opened','number':1,'repository':{'id':1,'full_name':'example/books'},'sender':{'login':'ada'}}"},
    {"gitea", "push",
     "{'ref':'refs/heads/main','before':'0000000000000000000000000000000000000000','after':'1111111111111111111111111111111111111111','commits':[],'repository':{'id':1,'full_name':'example/books'},'pusher':{'username':'ada'}}"},
    {"gitlab", "Push Hook",
     "{'object_kind':'push','ref':'refs/heads/main','user_username':'ada','project_id':1,'project':{'id':1,'path_with_namespace':'example/books'},'commits':[],'total_commits_count':0}"},
    {"gitlab", "Merge Request Hook",
     "{'object_kind':'merge_request','user':{'username':'ada'},'project':{'id':1},'object_attributes':{'id':1,'iid':1,'state':'opened','action':'open'}}"},
    {"bitbucket", "repo:push|pullrequest:created",
     "{'actor':{'display_name':'Sample'},'repository':{'full_name':'example/books'}}"},
    {"vercel", "deployment.created|deployment.succeeded|deployment.error",
     "{'createdAt':{time}000,'payload':{'deployment':{'id':'dpl_sample','name':'books','url':'books.example.com'},'project':{'id':'prj_sample'}}}"},
    {"sentry", "issue|event_alert|installation",
     "{'action':'created','data':{'issue':{'id':'1','title':'A sample'}}}"},
    {"linear", "Issue|Comment|Project",
     "{'action':'create','createdAt':'{now}','webhookTimestamp':{time}000,'data':{'id':'sample','title':'A sample'}}"},
    {"jira", "jira:issue_created|jira:issue_updated|comment_created",
     "{'timestamp':{time}000,'issue':{'id':'1','key':'BOOK-1','fields':{'summary':'A sample'}}}"},
    {"pagerduty", "incident.triggered|incident.acknowledged|incident.resolved",
     "{'event':{'resource_type':'incident','occurred_at':'{now}','data':{'id':'SAMPLE','type':'incident','title':'A sample','status':'triggered'}}}"},
    {"webflow", "form_submission|ecomm_new_order|collection_item_created", "{'payload':{}}"},
    {"airtable", "change",
     "{'base':{'id':'app_sample'},'webhook':{'id':'ach_sample'},'timestamp':'{now}'}"},
    {"replicate", "prediction",
     "{'id':'sample','status':'succeeded','created_at':'{now}','input':{},'output':[]}"},
    {"openai", "response.completed|batch.completed|fine_tuning.job.succeeded",
     "{'object':'event','created_at':{time},'data':{'id':'sample'}}"},
    {"elevenlabs", "post_call_transcription",
     "{'event_timestamp':{time},'data':{'agent_id':'sample','conversation_id':'sample'}}"},
    {"mux", "video.asset.created|video.asset.ready",
     "{'created_at':'{now}','object':{'type':'asset','id':'sample'},'data':{'status':'ready'}}"},
    {"retell", "call_started|call_ended|call_analyzed", "{'call':{'call_id':'{id}'}}"},
    {"alchemy", "ADDRESS_ACTIVITY|MINED_TRANSACTION|GRAPHQL",
     "{'webhookId':'wh_sample','createdAt':'{now}','event':{}}"},
    {"fireflies", "meeting.transcribed|meeting.summarized",
     "{'timestamp':{time}000,'meeting_id':'{id}'}"},

    {"slack", "message|app_mention",
     "{'type':'event_callback','team_id':'T1','api_app_id':'A1','event_time':{time},'event':{'user':'U1','text':'hello','channel':'C1','ts':'{time}.000100'}}"},
    {"twilio", "message.delivered",
     "MessageSid=SM{id}&MessageStatus=delivered&To=%2B15550100&From=%2B15550101&AccountSid=AC1"},
    {"twilio", "call.completed",
     "CallSid=CA{id}&CallStatus=completed&To=%2B15550100&From=%2B15550101&AccountSid=AC1"},
    {"twilio-events", "com.twilio.messaging.message.delivered",
     "{'specversion':'1.0','time':'{now}','data':{'messageSid':'SM1'}}"},
    {"typeform",
     "form_response", "{'form_response':{'form_id':'sample','token':'{id}','submitted_at':'{now}','answers':[{'type':'email','email':'sample@example.com','field':{'id':'1','type':'email','ref':'mail'}}]}}"},
    {"tally", "FORM_RESPONSE",
     "{'createdAt':'{now}','data':{'responseId':'{id}','formId':'sample','fields':[{'key':'1','label':'E-mail','type':'INPUT_EMAIL','value':'sample@example.com'}]}}"},
    {"calendly", "invitee.created|invitee.canceled",
     "{'created_at':'{now}','payload':{'email':'sample@example.com','name':'Sample','status':'active','uri':'https://api.calendly.com/scheduled_events/1/invitees/{id}','scheduled_event':{'start_time':'{now}','end_time':'{now}'}}}"},
    {"calcom", "BOOKING_CREATED|BOOKING_RESCHEDULED|BOOKING_CANCELLED",
     "{'createdAt':'{now}','payload':{'uid':'{id}','title':'A talk','startTime':'{now}','endTime':'{now}','attendees':[{'name':'Sample','email':'sample@example.com'}]}}"},
    {"intercom", "conversation.user.created|contact.user.created|ticket.created",
     "{'type':'notification_event','app_id':'sample','created_at':{time},'data':{'type':'notification_event_data','item':{'type':'conversation','id':'1'}}}"},
    {"clerk", "user.created|user.updated|user.deleted|session.created",
     "{'object':'event','data':{'id':'user_sample','first_name':'Sample','email_addresses':[{'id':'idn_sample','email_address':'sample@example.com'}]}}"},
    {"workos", "user.created|dsync.user.created|connection.activated",
     "{'created_at':'{now}','data':{'id':'sample','email':'sample@example.com'}}"},
    {"supabase", "hook",
     "{'user':{'id':'sample','email':'sample@example.com'},'email_data':{'token':'123456','email_action_type':'signup'}}"},
    {"resend", "email.sent|email.delivered|email.bounced",
     "{'created_at':'{now}','data':{'email_id':'{id}','from':'shop@example.com','to':['sample@example.com'],'subject':'A sample'}}"},
    {"customerio", "delivered|opened|clicked|unsubscribed",
     "{'object_type':'email','timestamp':{time},'data':{'recipient':'sample@example.com'}}"},
    {"knock", "message.sent|message.delivered|message.bounced",
     "{'created_at':'{now}','data':{'id':'{id}'}}"},
    {"courier", "message:updated|notification:submitted", "{'data':{'id':'{id}'}}"},
    {"tiktok", "authorization.removed|video.publish.completed",
     "{'client_key':'sample','create_time':{time},'user_openid':'sample','content':'{}'}"},
    {"ashby", "applicationSubmit|candidateHire", "{'data':{}}"},
    {"telegram", "update",
     "{'message':{'message_id':1,'date':{time},'text':'hello','from':{'id':1,'first_name':'Sample'},'chat':{'id':1,'type':'private'}}}"},
    {"postmark", "Delivery|Bounce|SpamComplaint",
     "{'ServerID':1,'MessageID':'{id}','MessageStream':'outbound','Recipient':'sample@example.com','Tag':'sample','Metadata':{}}"},
    {"brevo", "delivered|hard_bounce|opened",
     "{'email':'sample@example.com','subject':'A sample','ts_event':{time}}"},
    {"chargebee", "subscription_created|payment_succeeded",
     "{'occurred_at':{time},'content':{'subscription':{'id':'sample','status':'active'}}}"},
    {"revenuecat", "INITIAL_PURCHASE|RENEWAL|CANCELLATION|EXPIRATION",
     "{'api_version':'1.0','event':{'app_user_id':'1','product_id':'monthly','entitlement_ids':['pro']}}"},
    {"huggingface", "repo:update",
     "{'event':{'action':'update','scope':'repo'},'repo':{'type':'model','name':'example/books'}}"},
    {"docusign", "envelope-sent|envelope-completed",
     "{'apiVersion':'v2.1','retryCount':0,'generatedDateTime':'{now}','data':{'accountId':'sample'}}"},
    {"whatsapp", "whatsapp_business_account",
     "{'entry':[{'id':'1','changes':[{'field':'messages','value':{'messaging_product':'whatsapp','messages':[{'id':'wamid.{id}','from':'15550100','timestamp':'{time}','type':'text','text':{'body':'hello'}}]}}]}]}"},
    {"meta", "page|instagram",
     "{'entry':[{'id':'1','time':{time},'messaging':[{'sender':{'id':'1'},'recipient':{'id':'2'},'message':{'mid':'{id}','text':'hello'}}]}]}"},
    {"zoom", "meeting.started|meeting.ended|recording.completed",
     "{'event_ts':{time}000,'payload':{'account_id':'sample','object':{'id':'1','uuid':'{id}','topic':'A sample'}}}"},
    {"trello", "createCard|updateCard|commentCard",
     "{'action':{'date':'{now}','data':{'card':{'id':'1','name':'A sample'}}},'model':{'id':'1'}}"},
    {"nylas", "message.created|grant.expired",
     "{'specversion':'1.0','time':{time},'data':{'object':{'id':'1'}}}"},
    {"front", "inbound_received|outbound_sent|assignee_changed", NULL},
    {"mailchimp", "subscribe",
     "type=subscribe&fired_at={now}&data%5Bid%5D={id}&data%5Bemail%5D=sample%40example.com"},
    {"telnyx", "message.received|message.sent|message.finalized",
     "{'data':{'record_type':'event','occurred_at':'{now}','payload':{'id':'{id}','text':'hello','from':{'phone_number':'+15550100'}}}}"},
    {"wise", "transfers#state-change|balances#credit",
     "{'subscription_id':'sample','sent_at':'{now}','data':{'resource':{'type':'transfer','id':1},'current_state':'processing','occurred_at':'{now}'}}"},
    /* elements of a list */
    {"gocardless", "payments:confirmed|payments:failed|mandates:cancelled",
     "{'created_at':'{now}','links':{'payment':'PM_SAMPLE'},'details':{'cause':'payment_confirmed'}}"},
    {"fastspring", "order.completed|subscription.activated",
     "{'live':false,'processed':false,'created':{time}000,'data':{}}"},
    {"xero", "INVOICE:UPDATE|CONTACT:CREATE",
     "{'resourceId':'sample','eventDateUtc':'{now}','tenantId':'sample','tenantType':'ORGANISATION'}"},
    {"quickbooks", "qbo.invoice.updated.v1",
     "{'specversion':'1.0','time':'{now}','intuitentityid':'1','intuitaccountid':'1','data':{}}"},
    {"hubspot", "contact.creation|contact.propertyChange|deal.creation",
     "{'portalId':1,'appId':1,'attemptNumber':0,'changeSource':'CRM'}"},
    {"okta", "user.lifecycle.create|user.session.start",
     "{'published':'{now}','severity':'INFO','actor':{'id':'1','type':'User'},'outcome':{'result':'SUCCESS'}}"},
    {"sendgrid", "delivered|bounce|open",
     "{'sg_message_id':'sample','email':'sample@example.com','timestamp':{time}}"},
    {"adyen", "AUTHORISATION|CAPTURE|REFUND",
     "{'live':'false','notificationItems':[{'NotificationRequestItem':{'pspReference':'{id}','merchantAccountCode':'Sample','merchantReference':'order-1','amount':{'value':2000,'currency':'EUR'},'success':'true','eventDate':'{now}'}}]}"},
    {"kofi", "Donation|Subscription|Shop Order",
     "{'timestamp':'{now}','from_name':'Sample','email':'sample@example.com','amount':'3.00','currency':'EUR','kofi_transaction_id':'{id}'}"},
    {"mailgun", "delivered|failed|opened",
     "{'event-data':{'timestamp':{time},'recipient':'sample@example.com','message':{'headers':{'message-id':'{id}'}}}}"},
    {"mercadopago", "payment.created|payment.updated",
     "{'type':'payment','live_mode':false,'date_created':'{now}','data':{'id':'1'}}"},
    {"meraki", "motion_alert|sensor_alert",
     "{'version':'0.1','occurredAt':'{now}','networkName':'Sample','alertData':{}}"},
    {"orb", "invoice.issued|subscription.created", "{'created_at':'{now}','properties':{}}"},
    {"twitch", "stream.online|channel.follow",
     "{'subscription':{'id':'1','status':'enabled'},'event':{'broadcaster_user_id':'1'}}"},
    {"zendesk", "zen:event-type:ticket.created",
     "{'id':'{id}','time':'{now}','subject':'zen:ticket:1','detail':{'id':'1'},'event':{}}"},
    {"standard-webhooks", "user.created|invoice.paid", "{'timestamp':'{now}','data':{}}"},
};
/* clang-format on */

const struct sample *sample_at(const char *provider, size_t n)
{
    for (size_t i = 0; i < ARRAY_LEN(table); i++) {
        if (preset_same(table[i].provider, provider) && n-- == 0)
            return &table[i];
    }
    return NULL;
}
