/* The privileges of each role. After a change, run make roles to regenerate db/roles.sql, and grant
 * the same to existing roles in a migration. */
#include "admin/privileges.h"

const struct privilege privileges[] = {
    {"TABLE", "webhook_inbox", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_inbox", "SELECT", ROLE_MONITOR,
     "provider, endpoint, event_id, event_type, received_at, available_at, attempts, "
     "last_error, processed_at, outcome, deliveries, last_delivery_at, test, livemode, erased_at, "
     "purged_digest"},
    {"TABLE", "webhook_inbox", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_inbox", "UPDATE", ROLE_RESPONDER,
     "deliveries, last_delivery_at, attempts, available_at, processed_at, outcome, "
     "last_error"},
    {"TABLE", "webhook_inbox", "UPDATE", ROLE_OPERATOR,
     "deliveries, last_delivery_at, attempts, available_at, processed_at, outcome, "
     "last_error, payload"},
    {"TABLE", "webhook_inbox", "UPDATE", ROLE_PURGE,
     "payload, raw_body, processed_at, outcome, last_error, account"},
    {"TABLE", "webhook_inbox", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "invoices", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "invoices", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "invoices", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},

    {"TABLE", "ledger_entries", "SELECT", ROLE_RESPONDER, "invoice_id, kind"},
    {"TABLE", "ledger_entries", "SELECT", ROLE_OPERATOR, NULL},
    {"TABLE", "ledger_entries", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},

    {"TABLE", "outbox", "SELECT", ROLE_RESPONDER, "idempotency_key, id, source_event_id"},
    {"TABLE", "outbox", "SELECT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "outbox", "SELECT", ROLE_MONITOR,
     "aggregate_type, event_type, created_at, published_at, available_at, attempts, "
     "last_error, delivered_to, test, id, sink, routing, replay_sinks, skipped_sinks, ordered"},
    {"TABLE", "outbox", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "outbox", "UPDATE", ROLE_OPERATOR,
     "published_at, available_at, attempts, last_error, delivered_to, first_sent_at, skipped_at, "
     "routing, replay_sinks, skipped_sinks, ordered, confirmed_at, superseded, replay, "
     "response_status, response_ms, response"},
    {"TABLE", "outbox", "UPDATE", ROLE_PURGE,
     "payload, redacted, aggregate_type, aggregate_id, event_type, idempotency_key, last_error, "
     "response"},
    {"TABLE", "outbox", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_queue", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_queue", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_queue", "UPDATE", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_queue", "UPDATE", ROLE_PURGE, "last_error"},
    {"TABLE", "hookonce_queue", "DELETE", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_queue_states", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_unsent", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_unsettled", "SELECT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_unsettled", "INSERT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_unsettled", "DELETE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_requeue(bigint[])", "EXECUTE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_queue_admit(integer)", "EXECUTE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_queue_settle(bigint[], boolean, bigint[])", "EXECUTE", ROLE_OPERATOR,
     NULL},
    {"FUNCTION", "hookonce_queue_supersede(bigint[], timestamptz)", "EXECUTE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_queue_inherit(bigint[])", "EXECUTE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_queue_finish(bigint[], text, text, jsonb)", "EXECUTE", ROLE_OPERATOR,
     NULL},
    {"FUNCTION", "hookonce_superseded(bigint, text, boolean)", "EXECUTE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_forward_time", "EXECUTE", ROLE_OPERATOR, NULL},

    {"TABLE", "hookonce_attempts", "SELECT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_attempts", "INSERT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_attempts", "UPDATE", ROLE_PURGE, "destination, error"},
    {"TABLE", "hookonce_attempts", "DELETE", ROLE_OPERATOR | ROLE_PURGE, NULL},

    {"TABLE", "hookonce_origin", "SELECT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_origin", "UPDATE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_identity(regclass)", "EXECUTE", ROLE_OPERATOR, NULL},

    {"TABLE", "hookonce_arrivals", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_arrivals", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_rates", "SELECT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_rates", "INSERT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_rates", "UPDATE", ROLE_OPERATOR, NULL},

    {"TABLE", "hookonce_sinks", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_sinks", "INSERT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_sinks", "UPDATE", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_sinks", "UPDATE", ROLE_PURGE, "pause_note, error, message, resume_note"},

    {"TABLE", "hookonce_pauses", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_pauses", "INSERT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_pauses", "UPDATE", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_pauses", "UPDATE", ROLE_PURGE, "paused_by, note"},
    {"TABLE", "hookonce_pauses", "DELETE", ROLE_OPERATOR, NULL},

    {"TABLE", "webhook_reviews", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_reviews", "SELECT", ROLE_MONITOR,
     "provider, endpoint, reason, created_at, resolved_at"},
    {"TABLE", "webhook_reviews", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_reviews", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR,
     "detail, created_at, resolved_at, note"},
    {"TABLE", "webhook_reviews", "UPDATE", ROLE_PURGE, "detail, resolved_at, note"},
    {"TABLE", "webhook_reviews", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "webhook_variants", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_variants", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_variants", "UPDATE", ROLE_RESPONDER,
     "event_type, received_at, deliveries, review_id"},
    {"TABLE", "webhook_variants", "UPDATE", ROLE_OPERATOR,
     "event_type, received_at, deliveries, review_id, applied_as"},
    {"TABLE", "webhook_variants", "UPDATE", ROLE_PURGE, "payload, raw_body, request"},
    {"TABLE", "webhook_variants", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "webhook_handlers", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_MONITOR, NULL},

    {"TABLE", "hookonce_versions", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_MONITOR, NULL},

    {"TABLE", "webhook_answers", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "webhook_answers", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_answers", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_answers", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_durations", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_durations", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_durations", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_durations", "DELETE", ROLE_PURGE, NULL},
    {"TABLE", "hookonce_response_times", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "hookonce_rejections", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_rejections", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_rejections", "DELETE", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"FUNCTION", "hookonce_keep_rejections(jsonb, bigint)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},

    {"TABLE", "webhook_responders", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "webhook_responders", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_responders", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_responders", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "webhook_failures", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "webhook_failures", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_failures", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "webhook_failures", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "webhook_open_failures", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},

    {"TABLE", "webhook_workers", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "webhook_workers", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_workers", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_workers", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "webhook_worker_status", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},

    {"TABLE", "webhook_reconciled", "SELECT",
     ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},
    {"TABLE", "webhook_reconciled", "INSERT", ROLE_OPERATOR, NULL},
    {"TABLE", "webhook_reconciled", "UPDATE", ROLE_OPERATOR, NULL},

    {"TABLE", "hookonce_history", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR,
     "endpoint, event_id, at"},
    {"TABLE", "hookonce_history", "SELECT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_history", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_history", "UPDATE", ROLE_PURGE, "what"},
    {"TABLE", "hookonce_history", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_actions", "SELECT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_actions", "INSERT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_actions", "UPDATE", ROLE_PURGE, "who, command, note"},
    {"TABLE", "hookonce_actions", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_index", "SELECT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_index", "INSERT", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_index", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_applied", "SELECT", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_applied", "DELETE", ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_signatures", "SELECT", ROLE_RESPONDER | ROLE_OPERATOR | ROLE_PURGE, NULL},
    {"TABLE", "hookonce_signatures", "INSERT", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"TABLE", "hookonce_signatures", "UPDATE", ROLE_RESPONDER | ROLE_OPERATOR, "expires_at"},
    {"TABLE", "hookonce_signatures", "DELETE", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_booked_counts", "SELECT", ROLE_PURGE, NULL},

    {"TABLE", "hookonce_receipts", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},

    {"TABLE", "hookonce_forwards", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},

    {"TABLE", "hookonce_filtering", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR, NULL},

    {"TABLE", "hookonce_former_bindings", "SELECT", ROLE_OPERATOR | ROLE_PURGE | ROLE_MONITOR,
     NULL},

    {"TABLE", "hookonce_deliveries", "SELECT", ROLE_MONITOR, NULL},

    {"TABLE", "hookonce_messages", "SELECT", ROLE_MONITOR, NULL},

    {"TABLE", "hookonce_reviews", "SELECT", ROLE_MONITOR, NULL},

    {"SEQUENCE", "outbox_lease_tokens", "SELECT", ROLE_MONITOR, NULL},
    {"SEQUENCE", "outbox_lease_tokens", "USAGE", ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_keep_variant(text, text, text, text, jsonb, bytea, jsonb, jsonb)",
     "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION",
     "webhook_variant_kind(text, text, text, text, jsonb, jsonb, bytea, boolean, jsonb)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_variant_review(text, text, text, text)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_count_variant(bigint, bigint)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR,
     NULL},
    {"FUNCTION", "hookonce_has_receipt(text, text, text)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_without(jsonb, jsonb)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_call(text, jsonb, jsonb)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR,
     NULL},
    {"FUNCTION", "webhook_call(regprocedure, jsonb, jsonb)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_known_as(oid)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_renamed(text)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "webhook_review(text, text, text, text, jsonb)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_forward(text, text, text[], jsonb)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_enqueue(bigint[], text, text, interval, boolean)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_note_arrivals(text, text, jsonb, bigint[], text[], jsonb)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_order_key(text, text)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_event_time(text, jsonb, jsonb, timestamptz)", "EXECUTE",
     ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_place(text, jsonb, jsonb)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR,
     NULL},
    {"FUNCTION", "hookonce_steps(text)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_values(jsonb, text[])", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_sole_value(jsonb, text)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR,
     NULL},
    {"FUNCTION", "hookonce_matches(text, jsonb)", "EXECUTE", ROLE_RESPONDER | ROLE_OPERATOR, NULL},
    {"FUNCTION", "hookonce_once(text, text)", "EXECUTE", ROLE_APP, NULL},
    {"FUNCTION", "hookonce_words(jsonb)", "EXECUTE", ROLE_OPERATOR | ROLE_PURGE, NULL},
    {0},
};
