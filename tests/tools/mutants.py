#!/usr/bin/env python3
"""Takes out the code that keeps a guarantee, one piece after the other, in a copy of the sources, and
expects the tests named beside it to fail. Those that pass all the same guard nothing: exit code 1.

    mutants.py BUILD [WORD...]  starts from the objects in BUILD. A number selects a group; any other word
                                selects the mutants that have it in their group, description, files or tests
    mutants.py --check          only whether each mutant still applies, compiles and names existing tests

A test is a pytest node id below tests/integration, or Criterion's SUITE/NAME.
"""
import glob
import os
import re
import shutil
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
COPY = os.path.join(ROOT, "build-mutants")

# What is taken out, the edits (file, text, what stands there instead), and the tests that must see it.
MUTANTS = {
    "1. Never lost": (
        ("a new site uses another's inbox", [("src/conf/session.c", "conf->site != NULL", "false")],
         ["sites/test_pool.py::Directory::test_an_unmigrated_schema_does_not_use_anothers_inbox"]),
        ("a site replays another's spool", [("src/inbox/spool_replay.c", "r->site != NULL &&", "false &&")],
         ["sites/test_pool.py::Directory::test_sites_with_the_same_spool_replay_only_their_own"]),
        ("a circuit breaker denies a last chance", [("src/inbox/spool_store.c", "if (store_is_last_chance(d))", "if (false)")],
         ["sites/test_breaker.py::Site::test_a_last_chance_is_never_denied"]),
        ("a queued event is not forwarded", [("src/inbox/inbox.c", " FWD(IF_FORWARDED(\"$12\"))", "")],
         ["forward/test_forward.py::Paths::test_modes"]),
        ("once = on trusts the response", [("src/outbox/forward.c", "a->sink->once && a->result.delivered", "false")],
         ["forward/test_once.py::Once::test_the_mark_decides"]),
        ("a swallowed error loses an example's order", [("src/outbox/forward.c", "a->sink->once && a->result.delivered", "false")],
         ["forward/test_examples.py::Crashes::test_php"]),
        ("hookonce_once allows autocommit", [("db/019_forwards.sql", "IF NEW.at = statement_timestamp()", "IF false")],
         ["forward/test_once.py::Once::test_contract"]),
        ("the receipt is committed before the work",
         [("src/inbox/inbox.c", "    return write_with_effect(db, &inbox_limits,", "    (void)!record(db, receipt, NULL, NULL, result);\n"
           "    return write_with_effect(db, &inbox_limits,")], ["inbox/a_failure_leaves_nothing"]),
        ("nothing is committed", [("src/postgres/db.c", "&& !b->limits->trial)", "&& false)")], ["receive/test_cgi.py::Answers::test_outcomes"]),
        ("a COMMIT that fails is a success", [("src/postgres/db_pipeline.c", "status == ST_OK && i < count; i++) {\n        if (fresh", "status == ST_OK && (count == 1 || i + 1 < count); i++) {\n        if (fresh"),
                                              ("src/postgres/db_pipeline.c", "? late : session_lost(db)", "? ST_OK : session_lost(db)")],
         ["database/test_timeouts.py::Commit::test_error_in_commit_itself"]),
        ("a failed effect is answered 200", [("src/common/status.c", "\"an SQL statement failed\", 500", "\"an SQL statement failed\", 200")],
         ["receive/test_cgi.py::Answers::test_database_errors"]),
        ("a list of events is parked", [("src/provider/event.c", "(!scheme->lists || event->lacks_id)", "scheme != NULL")],
         ["event/lists", "receive/test_providers.py::Providers::test_lists"]),
        ("an event without an id is rejected", [("src/provider/event.c", "status == ST_OK && scheme->has_stripe_fields ?", "status == ST_OK ?")],
         ["receive/test_bodies.py::Kept::test_unusable_ids"]),
        ("an event with a challenge header is dropped", [("src/provider/challenge.c", " && strcmp(scheme->question, type) == 0", "")],
         ["providers/test_provider_quirks.py::ProviderQuirks::test_front_signs_its_challenge"]),
        ("HubSpot's property changes share a key", [("src/conf/presets/hubspot.conf", " + body:propertyName", "")],
         ["providers/test_provider_quirks.py::ProviderQuirks::test_hubspot_changes_share_an_event_id"]),
        ("a missing list is empty", [("src/provider/event_list.c", "value == NULL ? whole->text :", "value == NULL ? NULL :")],
         ["receive/test_bodies.py::Kept::test_lists"]),
        ("the digest ignores a type in a header", [("src/provider/envelope.c", "add_request_values(r, r->scheme->type, &content);", "")],
         ["receive/test_bodies.py::Kept::test_headers_tell_events_apart"]),
        ("a Zendesk trigger's id names the event", [("src/conf/presets/zendesk.conf", "for zen:event-type:* use", "for * use")],
         ["providers/test_event_identity.py::EventIdentity::test_zendesk_trigger_fires_again"]),
        ("a type rule yields any type", [("src/provider/envelope.c", "scheme_types_match(places[i].types, type->data)", "true")],
         ["providers/test_event_identity.py::EventIdentity::test_twitch_revocation_has_its_own_type"]),
        ("numeric ids are clamped", [("src/provider/envelope.c", "keyed, NUMBERS_EXACT", "keyed, NUMBERS_CLAMPED")],
         ["receive/test_bodies.py::Kept::test_numbers"]),
        ("key = either accepts only text", [("src/provider/scheme.c", "key == KEY_EITHER", "false")],
         ["providers/test_payload_shapes.py::Signatures::test_polar_keys"]),
        ("a lowercased id in the signed text is rejected", [("src/provider/scheme.c", "&& content_lowercase(content)", "&& false")],
         ["providers/test_payload_shapes.py::Signatures::test_mercadopago_manifest"]),
        ("a + in a query secret never matches", [("src/provider/scheme.c", "*space = '+';", "*space = '-';")],
         ["providers/test_payload_shapes.py::Signatures::test_plus_in_a_query_secret"]),
        ("a webhook without a type in its body is refused", [("src/provider/scheme_table.c", '{.where = "body:eventType"},\n                 {.where = "is:webhook"}},', '{.where = "body:eventType"}},')],
         ["event/what_providers_call_an_event", "receive/test_providers.py::Providers::test_standard_webhooks_without_a_type"]),
        ("mode sync relies on short retries", [("src/conf/conf_retry_defaults.c", "e->retry.window >= REPAIR_SECONDS", "e->retry.window > 0")],
         ["receive/test_retry_schedules.py::RetrySchedules::test_broken_handler"]),
        ("a failure gets a status that is not retried", [("src/conf/conf_retry_defaults.c", "code < 500 ||", "code < 600 ||")],
         ["receive/test_retry_defaults.py::Defaults::test_failure_status"]),
        ("a recurring id is a duplicate for ever", [("src/inbox/receipt_keys.sql", "WHEN NOT recurs THEN", "WHEN true THEN")],
         ["receive/test_event_keys.py::Recurring::test_window"]),
        ("the duplicate window starts at the spool's replay", [("src/inbox/receipt_keys.sql", "{request,spooled_ms}", "{request,none}")],
         ["receive/test_event_keys.py::Recurring::test_spool"]),
        ("a handler that fails loses what is never sent again", [("src/conf/conf_retry_defaults.c", "e->mode = default_mode(e);", "e->mode = MODE_SYNC;")],
         ["receive/test_failure_responses.py::Answers::test_handler_fails"]),
        ("a restart of the database loses what is never sent again", [("src/inbox/store.c", "(d->tries < TRIES || last_chance)", "d->tries < TRIES")],
         ["receive/test_failure_responses.py::Answers::test_database_away"]),
        ("an outage loses a delivery despite the spool", [("src/inbox/spool_store.c", "if (!d->spoolable || !status_of_database(status))", "if (true)")],
         ["receive/test_spool.py::Write::test_which_endpoints"]),
        ("a spool file is not flushed", [("src/inbox/spool_file.c", "return fsync(fd) == 0 ||", "return true ||")],
         ["receive/test_spool.py::Write::test_flushed_before_the_response"]),
        ("the spool directory is not flushed", [("src/inbox/spool_file.c", "return fsync(s->dirs[SPOOL_NEW]) == 0 ||", "return true ||")],
         ["receive/test_spool.py::Write::test_flushed_before_the_response"]),
        ("a spool file is removed without a COMMIT", [("src/inbox/spool_replay.c", "return handle_failure(p, entry, status);", "if (false) return handle_failure(p, entry, status);")],
         ["receive/test_spool.py::Replay::test_rejected_file_blocks_nobody"]),
        ("a corrupt spool file is replayed", [("src/inbox/spool_record.c", "digest_equal(checksum, c->end,", "digest_equal(c->end, c->end,")],
         ["receive/test_spool.py::Replay::test_bad_files_block_nobody"]),
        ("a spool that others can write is trusted", [("src/inbox/spool.c", "(st.st_mode & 077) != 0", "false")],
         ["receive/test_spool.py::Write::test_unsafe_directories"]),
        ("a reload gives up the working database", [("src/inbox/site_conf.c", "status = try_login(", "(void)try_login(")],
         ["receive/test_spool.py::Reload::test_waits_for_a_login"]),
        ("the responder's unit forbids what it calls", [("httpd-conf/systemd/hookonce-fcgi@.service", "@system-service seccomp", "@system-service")],
         ["deploy/test_systemd_units.py::Units::test_responder"]),
        ("what was not written together is answered 200", [("src/inbox/round.c", "d->stored = receipt_batch_stored(", "d->stored = true | receipt_batch_stored(")],
         ["receive/test_group_commit.py::Together::test_a_bound_function_is_alone"]),
        ("a differing duplicate in a batch is dropped", [("src/inbox/receipt_batch.c", '"   WHERE NOT " BODY', '"   WHERE true OR " BODY')],
         ["receive/test_batches.py::Batches::test_same_result_as_single_deliveries"]),
        ("a differing duplicate in a storm is dropped", [("src/inbox/round.c", 'BODY_DIFFERS("$4", "$5", "$6")', '"false"')],
         ["receive/test_batches.py::Batches::test_storm_of_duplicates"]),
        ("a new event in a storm is a duplicate", [("src/inbox/round.c", 'db_rows_count(rows[i]) > 0', 'true')],
         ["receive/test_batches.py::Batches::test_storm_of_duplicates"]),
        ("a differing duplicate is dropped", [("src/inbox/inbox.c", "WHEN NOT webhook_count_variant", "WHEN false AND webhook_count_variant")],
         ["receive/test_never_lost.py::NeverLost::test_one_history"]),
        ("a differing duplicate in a list is dropped", [("src/inbox/receipt_list.c", "differs IS NOT FALSE", "false")], ["receive/test_lists.py::Lists::test_one_key_twice"]),
        ("a list scans the inbox for each element", [("src/inbox/receipt_list.c", ".by_index = true", ".by_index = false")],
         ["receive/test_lists.py::Lists::test_receipts_are_found_by_index"]),
        ("a list is done when its receipts are stored", [("src/inbox/receipt_list.c", "kind = 'ignore' OR", "true OR")], ["receive/test_lists.py::Lists::test_handler_outlasts_the_deadline"]),
        ("all wait for a sender that is slow", [("src/http/gather.c", "*whole = is_whole(fd)", "*whole = true")],
         ["receive/test_group_commit.py::Together::test_a_body_that_comes_late"]),
        ("who is not let in asks again and again", [("src/common/status.c", "rejected the login\", 503, EXIT_DB,\n                      false", "rejected the login\", 503, EXIT_DB,\n                      true")],
         ["database/test_connections.py::Availability::test_not_let_in"]),
        ("a statement outlives the deadline", [("src/postgres/db.c", "limits->statement_ms > 0 && limits->statement_ms < most", "limits->statement_ms > 0")],
         ["db/no_statement_outlives_the_deadline"]),
        ("a name that the server skipped comes again", [("src/postgres/db_prepared.c", "prepared->parses > 1", "false")], ["db/skipped_names_are_used_up"]),
        ("a statement that a pooler's session lacks fails the delivery", [("src/postgres/db.c", "prepared_mistaken(db)", "false")],
         ["db/a_session_that_others_used"]),
        ("COMMIT does not wait for the disk", [("src/postgres/db.c", "{off,local}", "{local}")], ["database/test_connections.py::Availability::test_commit_is_durable"]),
        ("COMMIT does not wait for the standby", [("src/postgres/db.c", "{off,local}", "{off}")], ["database/test_timeouts.py::StandbyDown::test_terminated"]),
        ("a cancelled wait for the standby is a success", [("src/postgres/db_session.c", "db->unreplicated = true", "db->unreplicated = false")],
         ["database/test_timeouts.py::StandbyDown::test_cancelled"]),
        ("a handler turns synchronous_commit off", [("src/postgres/db.c", "add_step(t, before_commit_sql, NULL, NULL);", "")],
         ["database/test_timeouts.py::StandbyDown::test_settings_of_handlers"]),
        ("deferred constraints have no time limit", [("src/postgres/db.c", "SET CONSTRAINTS ALL IMMEDIATE", "SELECT 1")],
         ["database/test_timeouts.py::Commit::test_deferred_trigger_has_the_time_limit"]),
        ("an abandoned backend keeps its locks", [("src/postgres/db_abandon.c", "pg_terminate_backend(pid)", "pid")], ["database/test_timeouts.py::Abandoned::test_least_privilege"]),
        ("what no sink takes is thrown away", [("db/018_queues.sql", "ELSE 'infinity' END,", "ELSE now() END,")], ["outbox/test_dispatch.py::Sinks::test_nobody_takes_it"]),
        ("outbox: skip discards messages that were not counted", [("src/admin/messages.c", "SELECTION_HAS(SELECTION_MESSAGE_KEY, \"$9\")", "\"true\"")],
         ["outbox/test_outbox_actions.py::Messages::test_only_the_counted"]),
        ("outbox: skip ignores --limit", [("src/admin/messages.c", "filter->limit", "0")],
         ["outbox/test_outbox_actions.py::Messages::test_limit_and_page"]),
        ("outbox: a redacted message is replayed", [("src/admin/messages.c", " AND NOT redacted", "")],
         ["outbox/test_outbox_actions.py::Messages::test_schema_12_and_its_rows"]),
        ("outbox: a source outlives its statement", [("db/016_sinks.sql", "encode(timestamptz_send(statement_timestamp()), 'hex')",
                                                      "left(current_setting('hookonce.source', true), 16)")],
         ["outbox/test_message_source.py::Source::test_worker"]),
        ("outbox: migrate forgets a pause", [("db/016_sinks.sql", "SET note = note WHERE", "SET note = note WHERE false AND")],
         ["outbox/test_outbox_actions.py::Messages::test_schema_12_and_its_rows"]),
        ("pause: resume misses an uncommitted receipt", [("db/024_tenants.sql", "lock_shared(730947123", "lock_shared(0")],
         ["worker/test_pause.py::Races::test_resume_waits_for_an_uncommitted_receipt"]),
        ("pause: events are applied", [("db/024_tenants.sql", "    NEW.outcome := NULL;\n", "")], ["worker/test_pause.py::Quick::test_modes"]),
        ("pause: forwards are sent", [("src/outbox/sink_queue_claim.sql", "hookonce_pauses WHERE", "hookonce_pauses WHERE false AND")],
         ["worker/test_pause.py::Quick::test_forwards"]),
        ("pause: a skipped event is forwarded", [("src/admin/events_forwards_select.sql", "$12 AND held", "false AND held")],
         ["worker/test_pause.py::Quick::test_skip"]),
        ("a preview is committed", [("src/admin/preview.c", ".statement_ms = timeout_ms, .trial = true", ".statement_ms = timeout_ms")],
         ["cli/test_preview.py::Preview::test_rows_of_a_held_event"]),
        ("a forward to hookonce itself counts as delivered", [("src/outbox/sink_http.c", "http->forward && ", "false && ")],
         ["sink_pool/forward_to_hookonce_fails"]),
        ("a receiver's 410 stops one message alone", [("src/outbox/sink_http.c", "result->stop = code == 410;", "")], ["outbox/test_dispatch.py::Failures::test_receiver_wants_no_more"]),
    ),
    "2. Never twice": (
        ("hookonce_once is always true", [("db/024_tenants.sql", "RETURN FOUND;", "RETURN true;")],
         ["forward/test_once.py::Once::test_contract"]),
        ("a failed forward's replay reruns the handler", [("src/admin/events_forwards_select.sql", "$10 AND unfinished AND", "false AND")],
         ["forward/test_event_state.py::Actions::test_only_the_failed_part"]),
        ("a retry resends a delivered forward", [("src/admin/events_forwards_select.sql", "$10 AND NOT unfinished", "true")],
         ["forward/test_event_state.py::Actions::test_only_the_failed_part"]),
        ("a forward is resent during its transaction", [("db/024_tenants.sql", "'/') = 0 FOR KEY SHARE", "'/') = 0")],
         ["forward/test_once.py::Once::test_open_transaction"]),
        ("the time of an attempt is part of the key", [("src/conf/presets/fireflies.conf", "id = content", "id = digest")],
         ["providers/test_provider_quirks.py::ProviderQuirks::test_same_event_in_other_bytes"]),
        ("a variant's retry is applied under another key", [("src/admin/variants_review.c", "encode(core_digest,", "encode(digest,")],
         ["receive/test_variants.py::Variants::test_kept_shown_and_applied_once"]),
        ("a corrected id forgets earlier receipts", [("src/inbox/receipt_key.c", "same ? PREVIOUS_KEY : KEY", "KEY")],
         ["receive/test_event_keys.py::PreviousId::test_retries"]),
        ("a corrected id forgets purged receipts", [("src/inbox/receipt_key.c", "match != ID_DIFFERENT", "match == ID_SAME")],
         ["receive/test_event_keys.py::PreviousId::test_purged_and_ambiguous"]),
        ("a replay crosses the duplicate window", [("src/inbox/receipt_keys.sql", "greatest($7, 0)", "0 * $7")],
         ["receive/test_event_keys.py::Recurring::test_replay_after_the_window"]),
        ("an old signature brings another event", [("src/inbox/signature_reuse.c", "status = ST_SIG_REUSED;", "status = ST_OK;")],
         ["receive/test_retry_defaults.py::SignatureReuse::test_token"]),
        ("a provider's row counts before what the user says of its ids", [("src/conf/conf_preset.c", "if (*at > 0 && *at != line)", "if (false)")],
         ["receive/test_presets.py::Presets::test_own_keys_win"]),
        ("Wise's send time is part of the key", [("src/conf/presets/wise.conf", "retry_changes = sent_at", "")],
         ["providers/test_event_identity.py::EventIdentity::test_wise_retry_has_a_new_id_and_send_time"]),
        ("the digest includes the signature", [("src/provider/envelope.c", "if (r->source != ENVELOPE_ELEMENT)", "if (r->source == ENVELOPE_ELEMENT)")],
         ["receive/test_bodies.py::Kept::test_signed_again"]),
        ("the search_path is the one that another program left", [("src/postgres/db.c", 'SET("search_path", "$4")', '"$4"')],
         ["database/test_connections.py::Pooler::test_left_by_another_program"]),
        ("migrate makes a second inbox", [("src/cli/migrate.c", "if (!second && (", "if (false && (")],
         ["database/test_connections.py::Migrate::test_no_second_inbox"]),
        ("a batch overlooks an older id", [("src/inbox/receipt_batch.c", '? OLDER_IDS : 0', '? 0 : 0')],
         ["receive/test_batches.py::Batches::test_older_ids"]),
        ("a batched function overlooks an older id", [("src/inbox/inbox.c", 'older_id IS NULL OR', 'true OR')],
         ["receive/test_batches.py::Batches::test_older_ids"]),
        ("a function shares a transaction after opting out", [("src/inbox/inbox.c", 'NO_OLDER " AND shared"', 'NO_OLDER')],
         ["receive/test_batches.py::Batches::test_functions_share_a_round_trip"]),
        ("a repeat writes its receipt again", [("src/inbox/receipt_sql.h", '#define FRESH "w.deliveries = 1"', '#define FRESH "true"')],
         ["inbox/repeats_are_counted", "inbox/eight_at_the_same_moment"]),
        ("what one action of a shop's owner changes is one event",
         [("src/provider/scheme_table.c", '.id = {{.where = "header:X-Shopify-Webhook-Id"},', '.id = {{.where = "header:X-Shopify-Event-Id"},')],
         ["receive/test_providers.py::Providers::test_shopify_one_action"]),
        ("an event is new when an earlier release had another id for it", [("src/inbox/inbox.c", "receipt->event->older_id == NULL", "true")],
         ["inbox/older_id", "receive/test_providers.py::Providers::test_shopify_after_an_upgrade"]),
        ("all that had one older id are one event", [("src/inbox/receipt_sql.h", "(w.payload = ", "(true OR w.payload = ")], ["inbox/older_id"]),
        ("an id that is not signed counts", [("src/provider/scheme_table.c", '.id = {{.where = "signed"}},', '.id = {{.where = "header:webhook-id"}, {.where = "header:svix-id"}},')],
         ["receive/test_providers.py::Providers::test_signed_id"]),
        ("who may have a message is not kept for each sink", [("src/outbox/sink_queue_record.sql", "CASE WHEN seen THEN first_sent_at END", "first_sent_at")],
         ["outbox/test_dispatch.py::Failures::test_who_may_have_it"]),
        ("outbox: a lease is not renewed", [("src/outbox/flight.c", "renew = renewal_due(f);", "renew = renewal_due(f) && false;")],
         ["outbox/test_sink_queues.py::Leases::test_command_outlasts_its_lease"]),
        ("outbox: a result is dropped in an outage", [("src/outbox/flight.c", "retire(f, clock_ms());", "retire(f, INT64_MAX);")],
         ["outbox/test_sink_queues.py::Leases::test_database_outage"]),
        ("outbox: a replay to one sink goes to others", [("src/outbox/sink_queue_route.sql", " AND (name = ANY (replay_sinks)) IS NOT FALSE", "")],
         ["outbox/test_sink_queues.py::OneSink::test_replay_a_period"]),
        ("outbox: a claim ignores the application's transaction", [("src/outbox/sink_queue_claim.sql", "message_id FOR UPDATE", "message_id FOR NO KEY UPDATE")],
         ["outbox/test_sink_queues.py::Isolation::test_application_transaction"]),
        ("outbox: a stale dispatcher drops a new sink's queue", [("src/outbox/sink_queue_orphans.sql", "now() - $1", "now() + $1")],
         ["outbox/test_several_dispatchers.py::StaleDispatcher::test_on_another_host"]),
        ("outbox: an earlier release takes a forward", [("db/018_queues.sql", "num_nonnulls(OLD.sink, ", "num_nonnulls(")],
         ["outbox/test_sink_queues.py::EarlierRelease::test_leaves_forwards_alone"]),
        ("a message in a dispatcher's hand is sent beside that", [("src/command/outbox.c", "names_state(c, \"sending\")", "false")],
         ["outbox/test_dispatch.py::Hands::test_in_hand"]),
        ("reconcile asks for what another endpoint has", [("src/reconcile/reconcile_compare.sql", "w.endpoint = ANY (ARRAY(SELECT name FROM endpoints))", "w.endpoint = $3")],
         ["cli/test_reconcile.py::NeverTwice::test_renamed_endpoint"]),
        ("all that Stripe lists was sent to this endpoint", [("src/reconcile/reconcile_inbox.c", "if (r->sent == NULL)", "if (true)")],
         ["cli/test_reconcile.py::NeverTwice::test_other_endpoints"]),
        ("what another program had handled is missing", [("src/reconcile/reconcile_period.c", "if (!r->since_given)", "if (false)")],
         ["cli/test_reconcile.py::NeverTwice::test_first_run"]),
        ("reconcile applies events whose keys were purged", [("src/reconcile/reconcile_period.c", "r->since >= start ||", "true ||")],
         ["cli/test_reconcile_lists.py::Paddle::test_purged_keys"]),
        ("reconcile trusts another account's webhook", [("src/reconcile/list_webhooks.c", "best == MATCH_NONE", "false")],
         ["cli/test_reconcile_lists.py::Square::test_webhook_of_another_account"]),
        ("reconcile trusts another account's events", [("src/reconcile/list_account.c", "!s->expected || s->listed", "true")],
         ["cli/test_reconcile_lists.py::GoCardless::test_list_of_another_account"]),
        ("an undated subscription has always existed", [("src/reconcile/list_webhooks.c", "d.changed == 0", "false")],
         ["cli/test_reconcile_lists.py::PayPal::test_type_that_may_have_moved_here"]),
        ("a disabled event list covers its period", [("src/reconcile/list_account.c", "r->unlisted = true;", "")],
         ["cli/test_reconcile_lists.py::Square::test_events_api_not_enabled"]),
    ),
    "3. Not even under another event id": (
        ("a refund that two events tell of is booked twice", [("db/examples/stripe_refunds.sql", "SELECT total + coalesce(sum(amount), 0)", "SELECT total")],
         ["worker/test_example_handlers.py::Returns::test_told_twice"]),
        ("a refund is taken for a released authorization", [("db/examples/stripe_refunds.sql", "WHEN refunded < rest THEN false", "")],
         ["worker/test_example_handlers.py::Returns::test_partial_capture"]),
        ("a negative reversal adds money", [("db/examples/paypal_orders.sql", ":= abs(", ":= (")],
         ["worker/test_example_handlers.py::PayPal::test_reversal"]),
        ("an edit announces an old order again", [("db/examples/shopify_orders.sql", "WHEN was_due THEN", "WHEN true THEN")],
         ["worker/test_example_handlers.py::Shop::test_not_announced"]),
        ("refunds are compared with the price before discounts", [("db/examples/stripe_order_refunds.sql", "coalesce(amount_paid, total)", "total")],
         ["worker/test_example_handlers.py::OrderReturns::test_amount_paid"]),
        ("another shop's checkout is retried forever", [("db/examples/stripe_orders.sql", "THEN 'HK001' ELSE", "THEN 'P0001' ELSE")],
         ["worker/test_example_handlers.py::Orders::test_unknown_order"]),
        ("the ledger has no key of the business",
         [("db/002_billing.sql", "UNIQUE (invoice_id, kind)", "CHECK (kind <> '')"),
          ("src/inbox/handler_invoice.c", "ON CONFLICT (invoice_id, kind) DO NOTHING", "ON CONFLICT DO NOTHING")],
         ["handler_invoice/two_events_for_one_payment"]),
    ),
    "4. Any order": (
        ("the last status told stays", [("src/inbox/handler_invoice.c", "WHEN i.status IN ('paid', 'void') THEN i.status", "WHEN true THEN excluded.status")],
         ["handler_invoice/any_order_of_a_paid_invoice", "handler_invoice/any_order_of_a_void_invoice"]),
        ("the last state of a shop's order that came stays",
         [("db/examples/shopify_orders.sql", "<= (excluded.updated_at, excluded.changed_rank, excluded.changed_by)", "IS NOT NULL")],
         ["worker/test_example_handlers.py::Shop::test_newest_state_and_one_message"]),
    ),
    "5. Only the provider": (
        ("a tenant supersedes another's forward", [("db/024_tenants.sql", "subject := tenant || CASE", "subject := CASE")],
         ["sites/test_tenants.py::Forwards::test_latest_supersedes_only_within_a_tenant"]),
        ("a tenant takes another's mark", [("db/024_tenants.sql", "split_part(o.source_endpoint, '/', 2) = nullif(split_part($2, '/', 1), '')", "true")],
         ["sites/test_tenants.py::Forwards::test_hookonce_once_needs_the_tenant"]),
        ("tenants share the ledger", [("src/conf/conf_check_tenants.c", "e->builtin_handlers = false;", "")],
         ["sites/test_tenants.py::Isolation::test_the_ledger_is_out_of_reach_also_for_workers_and_replays"]),
        ("any name is a tenant's", [("src/conf/tenant_name.c", "!conf_tenant_name(name) || ", "")],
         ["sites/test_tenants.py::Files::test_invalid_and_unknown_names_get_404_without_a_database"]),
        ("a tenant uses up another's signature", [("src/inbox/signature_reuse.c", "e->has_tenants || ", "")],
         ["sites/test_tenants.py::Isolation::test_a_tenant_cannot_use_up_a_single_use_signature"]),
        ("the request context keeps a secret", [("src/provider/sensitive.c", "if (contains(text, len, policy->secrets.of[i].text))", "if (false)")],
         ["receive/test_variants.py::Context::test_no_secrets"]),
        ("any signature will do", [("src/provider/scheme.c", "if (digest_equal(want, signature->of[i].bytes, digest_len(scheme->hash)))", "if (i >= 0)")],
         ["scheme/vectors", "receive/test_cgi.py::Answers::test_signatures"]),
        ("a secret in the body is stored", [("src/provider/mask.c", "s->found = true;", "")],
         ["receive/test_bodies.py::Secrets::test_encodings"]),
        ("the first of repeated members is verified", [("src/common/jsonpath.c", "found = value;", "return value;")],
         ["receive/test_bodies.py::Secrets::test_last_member_is_verified"]),
        ("a public key makes the key of an HMAC", [("src/provider/scheme_key.c", "if (strncmp(text, public_prefix, strlen(public_prefix)) == 0)", "if (false)")],
         ["receive/test_signature_schemes.py::PublicKeys::test_standard_webhooks"]),
        ("a certificate that nobody vouches for will do", [("src/common/chain.c", "trusted = X509_verify_cert(check) == 1;", "trusted = true;")],
         ["receive/test_signature_schemes.py::PayPal::test_not_good"]),
        ("any SNS topic is accepted", [("src/provider/sns.c", "strcmp(topics->of[i].text, topic) == 0", "topic != NULL")],
         ["providers/test_sns.py::Sns::test_other_topic"]),
        ("an SNS type may contain other members", [("src/provider/sns_message.c", '{.name = "Type"}', '{.name = "Type", .multiline = true}')],
         ["providers/test_sns.py::Sns::test_members_cannot_be_split_differently"]),
        ("a Mollie id steers the URL", [("src/provider/mollie.c", "name[strspn(name, plain)] == ", "plain[0] != ")],
         ["providers/test_mollie_classic.py::MollieClassic::test_id_does_not_steer_the_url"]),
        ("a request supplies a Mollie payment", [("src/provider/mollie.c", "d->test && ", "")],
         ["providers/test_mollie_classic.py::MollieClassic::test_request_cannot_supply_the_state"]),
        ("junk uses up the certificate fetches", [("src/provider/certificate_quota.c", "return owner;", "return 0;")],
         ["providers/test_certificates.py::Certificates::test_junk_from_another_address"]),
        ("a stranger says whether a body is a form", [("src/provider/scheme.c", "*begin == '{' || *begin == '['", "false")],
         ["receive/test_providers.py::Providers::test_json_is_no_form"]),
        ("a body that is no form needs no signature", [("src/provider/scheme_content.c", 'return scheme_signs(scheme, "{body}") ? ST_OK : ST_SIG_BODY;', "return ST_OK;")],
         ["receive/test_providers.py::Providers::test_signed_forms", "receive/test_providers.py::Providers::test_twilio_json_must_be_covered"]),
        ("an old signature will do", [("src/provider/scheme.c", "if (facts->age > policy->tolerance)", "if (false)")], ["scheme/age"]),
        ("a receiver's words are kept with what lets others in", [("src/outbox/sink_words.c", "    mask_secrets(sink, credentials, text);\n", "    (void)mask_secrets, (void)sink, (void)credentials;\n")],
         ["outbox/test_dispatch.py::Failures::test_receivers_words"]),
    ),
    "6. A crash at any point": (
        ("a command outlives a killed dispatcher", [("src/outbox/sink_exec_watchdog.c", "fds[0].revents != 0 || ", "")],
         ["outbox/test_sink_transport.py::Commands::test_dispatcher_killed"]),
        ("a command outlives its lease", [("src/outbox/sink_exec_watchdog.c", " || lease_left(w->run) == 0", "")],
         ["sink_pool/command_ends_with_its_lease"]),
        ("a command outlives a killed watchdog", [("src/outbox/sink_exec_watchdog.c", "set_kill_switch(w, getpid());", "")],
         ["outbox/test_sink_transport.py::Commands::test_watchdog_killed_too"]),
        ("a failed command's jobs run beside its retry", [("src/outbox/sink_exec_watchdog.c", " || w->run->code != 0", "")],
         ["outbox/test_sink_transport.py::Commands::test_failure_kills_background_jobs"]),
        ("a lost connection is not tried again", [("src/common/status.c", "was lost\", 503, EXIT_DB, true", "was lost\", 503, EXIT_DB, false")],
         ["receive/test_crash.py::Crashes::test_cut_off_at_every_message"]),
        ("a worker does not look whether another one was faster", [("src/inbox/claim.c", r'"     AND " APPLY_UNPROCESSED "\n"', "")], ["claim/two_on_one_receipt"]),
        ("the lease of a dead worker never ends", [("src/inbox/claim.c", "available_at = now() + make_interval(secs => $1)", "available_at = 'infinity'")],
         ["worker/test_worker.py::Worker::test_killed_in_the_handler"]),
    ),
    "7. A poison event stops itself": (
        ("a hung site is tried for every delivery", [("src/inbox/circuit.c", "THRESHOLD = 2", "THRESHOLD = 2000")], ["sites/test_breaker.py::Site::test_opens_and_closes"]),
        ("one slow event opens a circuit", [("src/inbox/circuit.c", "return !repeated &&", "return (repeated || true) &&")],
         ["sites/test_breaker.py::Site::test_one_slow_event_opens_nothing"]),
        ("a pooler is blamed for its server", [("src/postgres/db_session.c", "return db->silent;", "return db->silent || true;")],
         ["sites/test_breaker.py::Server::test_a_pooler_is_not_blamed"]),
        ("a hung server crashes the pooler", [("src/postgres/db_abandon.c", "POOLER_SECONDS = 3600", "POOLER_SECONDS = 1")],
         ["sites/test_breaker.py::Server::test_a_pooler_survives_a_frozen_server"]),
        ("hung sites hold every process", [("src/inbox/breaker.c", "|| pool_needs_process(b, waited_ms)", "|| (false && pool_needs_process(b, waited_ms))")],
         ["sites/test_breaker.py::Bulkhead::test_sites_that_hang_together"]),
        ("a closed connection forgets the pooler's statements", [("src/postgres/db_session.c", "prepared_forget_names(db);", "db->prepared_count = 0;")],
         ["sites/test_pool.py::Connections::test_prepared_statements_outlive_a_closed_connection"]),
        ("a connection keeps another site's schema", [("src/postgres/db_session.c", "memcpy(moved.schema, db->schema, sizeof(moved.schema));", "")],
         ["sites/test_pool.py::Connections::test_schemas_pass_a_connection_on"]),
        ("a site runs as root", [("src/cli/sites/site_user.c", "user != self ? drop", "false ? drop")], ["sites/test_directory_privileges.py::Privileges::test_commands_run_as_the_owner"]),
        ("others may replace a site's file", [("src/common/trusted_path.c", "return good;", "return true;")],
         ["sites/test_directory_privileges.py::Privileges::test_paths_that_others_control"]),
        ("a site inherits others' output", [("src/cli/sites/site_output.c", "MADV_DONTFORK", "MADV_NORMAL")],
         ["sites/test_directory_privileges.py::Privileges::test_memory_holds_nothing_of_others"]),
        ("outbox: a replay overlaps a later message", [("src/outbox/sink_queue_claim.sql", "message_id + 0 > q.message_id", "false")],
         ["outbox/test_several_dispatchers.py::SeveralDispatchers::test_replay_waits_for_a_later_message_in_flight"]),
        ("outbox: routing waits for a deleter", [("src/outbox/sink_queue_route.sql", "FOR SHARE", "FOR KEY SHARE")],
         ["outbox/test_queue_locks.py::QueueLocks::test_route_while_heads_are_recorded"]),
        ("outbox: a message overtakes a blocked one", [("src/outbox/sink_queue_claim.sql", "q.follows", "false")],
         ["outbox/test_queue_locks.py::QueueLocks::test_no_overtaking_while_an_aggregate_has_no_head"]),
        ("outbox: two skips deadlock", [("db/018_queues.sql", "OLD.id FOR UPDATE", "OLD.id")],
         ["outbox/test_queue_locks.py::QueueLocks::test_crosswise_skips"]),
        ("outbox: sinks share one order", [("src/outbox/sink_queue_route.sql", "hashtextextended(name, aggregate)", "aggregate")],
         ["outbox/test_sink_queues.py::OneSink::test_skip"]),
        ("a handler holds the lock of an ordered forward", [("src/inbox/delivery.c", "receipt->ordered |=", "receipt->ordered &=")],
         ["forward/test_ordered_intake.py::OrderedIntake::test_forward_is_committed_before_the_handler"]),
        ("an element that fails holds up its list", [("src/inbox/inbox.c", "if (!receive_failed(status))", "if (receipt->committed || !receive_failed(status))")],
         ["receive/test_lists.py::Lists::test_failures_stay_with_their_element"]),
        ("a list waits for a handler that has one of its elements", [("src/inbox/receipt_list.c", " SKIP LOCKED", "")], ["receive/test_lists.py::Lists::test_element_locked_by_a_worker"]),
        ("a batch locks all receipts before its invoices", [("src/inbox/receipt_batch.c", ' WHERE (SELECT count(*) FROM invoice) >= 0', '')],
         ["receive/test_batches.py::Batches::test_lock_order"]),
        ("a slow function is batched", [("src/inbox/type_history.c", 'if (us > type->run_us)', 'if (false)')],
         ["receive/test_batches.py::Batches::test_slow_function_runs_alone"]),
        ("a batch outlasts the provider's timeout", [("src/inbox/store.c", "d->queued &&", "false &&")],
         ["receive/test_batches.py::Batches::test_function_that_turns_slow"]),
        ("a duplicate hides a slow function", [("src/inbox/store.c", " && d->result.binding.known", "")],
         ["receive/test_batches.py::Batches::test_duplicate_does_not_hide_a_slow_function"]),
        ("a process hoards deliveries that it cannot batch", [("src/inbox/respond.c", "rx->taken < rx->room", "true")], ["receive/test_group_commit.py::Together::test_no_hoarding"]),
        ("attempts are not counted before the work", [("src/inbox/claim.c", "attempts = w.attempts + 1", "attempts = w.attempts")],
         ["claim/attempt_is_counted_before_the_work"]),
        ("numbers make a text that no worker can read", [("src/common/jsontext.c", "return s->expanded <= EXPANDED_ALL_MAX;", "return true;")], ["jsontext/many_exponents"]),
        ("bound functions share a transaction", [("src/inbox/claim_together.c", "if (!shared)", "if (false)")], ["worker/test_claims.py::Batches::test_own_transactions_in_order"]),
        ("a function bound after the claim shares a transaction", [("src/inbox/claim.c", " AND bound.handler IS NULL", "")], ["worker/test_claims.py::Batches::test_bound_after_the_claim"]),
        ("a binding that opted out shares a transaction", [("src/inbox/claim.c", " AND bound.shared", "")],
         ["worker/test_claims.py::Batches::test_opted_out_after_the_claim"]),
        ("locked receipts hide the others", [("src/inbox/claim.c", "&& due->can_grow", "&& false")],
         ["database/test_flat_costs.py::Costs::test_worker_passes_locked_receipts"]),
        ("a late commit is never claimed", [("src/inbox/due_list.c", "rescan_due(&due->rescan, false)", "due->rows == NULL")],
         ["database/test_flat_costs.py::Costs::test_late_commits"]),
        ("purge locks receipts that it must keep", [("src/admin/purge/purge_receipts.sql", "count(*) = count(published_at)", "count(*) >= 0")],
         ["database/test_flat_costs.py::Costs::test_second_purge_writes_nothing"]),
        ("a queued payload stays in its row", [("db/023_storage.sql", "'{256}'", "'{1}'")],
         ["database/test_flat_costs.py::Costs::test_queued_payload_is_written_once"]),
        ("an idle worker sleeps through a retry", [("src/postgres/queue.c", "ms = queue_until_due(q, ms);", "(void)queue_until_due(q, ms);")],
         ["worker/test_idle.py::Idle::test_no_sleep_lasts_beyond_a_retry"]),
        ("a claim returns large payloads", [("src/inbox/claim.c", "octet_length(body) <= 32768", "true")], ["worker/test_claims.py::Batches::test_large_receipts"]),
        ("a standby outage uses up attempts", [("src/postgres/queue.c", "status = queue_probe(q);", "")], ["database/test_timeouts.py::StandbyDown::test_queues_use_up_no_attempts"]),
        ("the web server ends the drain", [("src/http/background.c", "child = fork();", "child = -1;")], ["worker/test_drain.py::Cgi::test_lighttpd"]),
        ("each CGI request leaves a process", [("src/http/background.c", "flock(fd, LOCK_EX | LOCK_NB) == 0", "true")], ["worker/test_drain.py::Cgi::test_flood"]),
        ("gathering starves the drain", [("src/http/http_fcgi.c", "CHAIN_MS = 100", "CHAIN_MS = 1000000")], ["worker/test_drain.py::FastCgi::test_drain_is_not_starved"]),
        ("there is no last attempt", [("src/inbox/claim.c", "if (claim_attempts(claims, i) >= policy->max_attempts)", "if (false)")], ["claim/rests_at_the_limit"]),
    ),
    "8. Exact money": (
        ("what is no integer is made one", [("src/provider/field.c", "if (!json_object_is_type(value, json_type_int))", "if (false)")],
         ["field/integers_are_exact"]),
        ("a fraction is cut off an amount", [("src/provider/field.c", "end == jsontext_skip(value)", "end != value")],
         ["on_demand/agrees_with_a_full_parse", "handler_invoice/amounts_are_exact_or_parked"]),
        ("a large amount is clamped", [("src/provider/field.c", "errno == ERANGE || ", "")], ["on_demand/agrees_with_a_full_parse"]),
        ("the first of repeated members is read", [("src/common/jsondoc.c", "found = m;", "return m;")], ["on_demand/agrees_with_a_full_parse"]),
        ("an incomplete index is used", [("src/common/jsonscan.c", "s.index_incomplete ? 0 : ", "")], ["on_demand/more_members_than_the_index_holds"]),
        ("what is too large is clamped", [("src/provider/field.c", "if (*out >= 0 ?", "if (false && *out >= 0 ?")], ["field/integers_are_exact"]),
        ("an order that nobody says is paid is paid", [("db/examples/shopify_orders.sql", "WHEN is_paid THEN", "WHEN is_paid IS NOT FALSE THEN")], ["worker/test_example_handlers.py::Shop::test_no_status"]),
    ),
    "9. Nothing fails in silence": (
        ("setup replaces a working secret with an invalid one", [("src/command/setup/files.c", "return wrong == NULL ?", "return true ?")],
         ["deploy/test_setup.py::Setup::test_working_secret_survives"]),
        ("a secret pasted twice is not named", [("src/conf/slip.c", "if (is_doubled(value))", "if (false)")],
         ["cli/test_slips.py::Slips::test_pasted_secrets_are_named_for_any_provider"]),
        ("a password becomes the host", [("src/postgres/db_string.c", "if (has_two_hosts(place))", "if (false)")], ["db_string/in_the_way"]),
        ("the user's locale folds keys", [("src/main/cli.c", "setlocale(LC_CTYPE, \"C.UTF-8\");", "setlocale(LC_CTYPE, \"\");")],
         ["cli/test_reconcile.py::Locale::test_turkish"]),
        ("resolving a review hides its dead letter", [("src/admin/health/rules.c", "h->queues.dead + h->queues.outbox_dead", "0")],
         ["health/test_findings.py::Findings::test_dead_letters_count_without_their_reviews"]),
        ("the advised reconcile misses part of the gap", [("src/admin/health/deliveries.c", "f->since - DELIVERY_DELAY", "h->now - DELIVERY_DELAY")],
         ["health/test_findings.py::Findings::test_endpoint_silent"]),
        ("an outage resolves alerts", [("src/admin/alerts/alert_track.c", "if (h->failure == ST_OK)", "if (h->conf != NULL)")],
         ["health/test_alerts.py::Lifecycle::test_unknown_is_not_resolved"]),
        ("a stopped worker is not alerted", [("src/admin/health/daemons_seen.sql", "WHERE daemon", "WHERE false")],
         ["health/test_alerts.py::Lifecycle::test_a_restart_neither_opens_nor_resolves"]),
        ("a flapping finding floods", [("src/admin/alerts/alert_track.c", "if (a->flapping &&", "if (false &&")],
         ["health/test_alerts.py::Lifecycle::test_flapping"]),
        ("a failed channel loses its alert", [("src/admin/alerts/alert_track.c", "a->pending &= ~(1 << channel)", "a->pending = 0")],
         ["health/test_alerts.py::Lifecycle::test_failed_channel"]),
        ("a few forgeries raise an alarm", [("src/admin/health/deliveries_rejected.sql", "total >= 0.2 *", "total >= 0 *")],
         ["health/test_verdicts.py::Verdicts::test_share_and_duration"]),
        ("one fault is many causes", [("src/admin/health/cause_groups.sql", "THEN broad ELSE", "THEN narrow ELSE")],
         ["health/test_verdicts.py::Verdicts::test_one_fault_is_one_cause"]),
        ("a failed event is forgotten", [("src/inbox/delivery.c", "one.http >= 500", "one.http >= 600")],
         ["receive/test_health_signals.py::Failures::test_open_until_stored"]),
        ("anybody can mark test traffic", [("src/provider/test_mark.c", "digest_equal(mac, given, MAC_LEN)", "true")],
         ["receive/test_health_signals.py::Traffic::test_mark_is_bound_to_secret_body_and_time"]),
        ("a misrouted delivery is a stranger's", [("src/inbox/intake.c", "misrouted_identify(conf, d);", "")],
         ["receive/test_health_signals.py::Traffic::test_misrouted"]),
        ("samples keep unknown headers", [("src/provider/request_summary.c", "return known && ", "return ")],
         ["receive/test_rejected_requests.py::Samples::test_no_secrets"]),
        ("junk displaces the provider's sample", [("src/inbox/rejections.c", "by_sender * by_client", "by_sender * by_client > 0")],
         ["receive/test_rejected_requests.py::Floods::test_junk_displaces_only_junk"]),
        ("samples are unbounded", [("db/024_tenants.sql", "WHERE n > kept", "WHERE false")],
         ["receive/test_rejected_requests.py::Floods::test_junk_displaces_only_junk"]),
        ("purge lowers the histogram", [("src/admin/purge/purge_durations.sql", "s.responses + ", "")],
         ["health/test_response_times.py::Histogram::test_purge_changes_nothing"]),
        ("a small site is never slow", [("src/admin/health/responses_slow.sql", "later < 20 OR ", "")],
         ["health/test_response_times.py::Finding::test_rule"]),
        ("CGI counts wait for a later request", [("src/inbox/answers_file.c", "if (v.holds_timer)", "if (false)")],
         ["receive/test_health_signals.py::Failures::test_outage_under_cgi"]),
        ("another site's worker counts", [("src/postgres/heartbeat_prepare.sql", "> 1)", "> 99)")],
         ["worker/test_heartbeats.py::Heartbeats::test_two_schemas"]),
        ("reconcile covers three days of a longer gap", [("src/reconcile/reconcile_period.c", "safe < r->since", "false")],
         ["cli/test_reconcile.py::Period::test_whole_gap"]),
        ("a conflict opens no review", [("db/013_variants.sql", "review := webhook_variant_review($1, $2, $3, $4);", "NULL;")],
         ["receive/test_variants.py::Variants::test_one_review_per_type"]),
        ("retries use up the quota of conflicts", [("db/013_variants.sql", "event_id, kind) = ($1, $2, $3, new_kind) AND payload", "event_id) = ($1, $2, $3) AND payload")],
         ["receive/test_variants.py::Variants::test_quotas"]),
        ("purge destroys a pending variant", [("db/013_variants.sql", "(erasing OR applied_as", "(true OR applied_as")],
         ["receive/test_variants.py::Variants::test_purge"]),
        ("a redelivery restores erased data", [("db/013_variants.sql", "AND erased_at IS NOT NULL", "AND false")],
         ["receive/test_variants.py::Variants::test_erase"]),
        ("erase takes a longer address", [("src/admin/erase/erase_match.sql", "THEN string ~* $2 END", "THEN string ~* $3 END")],
         ["cli/test_erase.py::Matching::test_address"]),
        ("erase discards a receipt replayed since the confirmation", [("src/admin/erase/erase_receipts.sql", "($2 OR processed_at", "(true OR processed_at")],
         ["cli/test_erase.py::Erasing::test_only_what_was_confirmed"]),
        ("purge redacts an unsent forward", [("db/019_forwards.sql", "finished < cardinality(ids)", "false")],
         ["forward/test_event_state.py::Retention::test_purge"]),
        ("erase selects unprocessed events", [("src/admin/erase/erase_match.sql", "unprocessed AND NOT $7", "false")],
         ["cli/test_erase.py::Erasing::test_unprocessed"]),
        ("erase destroys a pending variant", [("db/013_variants.sql", " AND NOT flagged", "")],
         ["cli/test_erase.py::Erasing::test_derived_records"]),
        ("erase logs the word", [("src/admin/erase/erase_apply.c", "redacted.note = db_value(rows, 2, 0);", "")],
         ["cli/test_erase.py::Erasing::test_every_column"]),
        ("an erased message key is accepted again", [("db/017_search.sql", "NEW.idempotency_key := digest;", "NULL;")],
         ["cli/test_erase.py::Erasing::test_erased_key_stays_a_duplicate"]),
        ("any login exports payloads", [("src/dashboard/export.c", "&p->query, false", "&p->query, true")],
         ["dashboard/test_downloads.py::Downloads::test_filter_and_search"]),
        ("an exported cell is a formula", [("src/admin/export/export_format.c", "starts_formula(text) ||", "")],
         ["cli/test_export.py::Export::test_cells_are_not_formulas"]),
        ("a killed export looks complete", [("src/admin/export/export_write.c", "ready = w->pending.len + 1", "ready = w->pending.len")],
         ["cli/test_export.py::Export::test_interrupted_output_does_not_parse"]),
        ("tail misses a late commit", [("src/admin/export/tail.c", "< tail->next_xid", "< 0")],
         ["cli/test_tail.py::Tail::test_commit_more_than_a_minute_late_on_a_standby"]),
        ("find trusts an earlier release's index", [("db/017_search.sql", "NOT NULL DEFAULT false", "NOT NULL DEFAULT true")],
         ["cli/test_erase.py::Finding::test_indexed_by_an_earlier_release"]),
        ("a payment for a void invoice is told to nobody", [("db/007_bindings.sql", "ON CONFLICT (provider, endpoint, event_id, reason) DO NOTHING", "ON CONFLICT DO NOTHING")],
         ["worker/test_sql_handlers.py::Bound::test_a_review_is_not_lost"]),
        ("events without an id are not reported", [("src/inbox/unidentified.c", "(event->lacks_id || event->lacks_type)", "false")], ["receive/test_lists.py::Lists::test_odd_elements"]),
        ("a handler gets replaced text", [("src/provider/event.c", "event->unreadable = p->unreadable;", "")],
         ["receive/test_bodies.py::Forms::test_unreadable"]),
        ("a handler that is gone is in the list like others", [("src/command/handlers.c", "if (what != NULL)", "if (false)")], ["worker/test_sql_handlers.py::Command::test_list"]),
        ("a part of a configuration's line is dropped without a word", [("src/conf/conf_lines.c", "if (comment != NULL && key->hashes)", "if (false)")],
         ["conf/dropped_text"]),
    ),
    "10. What is released stays": (
        ("pg_upgrade refuses the tables", [("db/007_bindings.sql", "ADD known_as text;", "ADD known_as text, ADD bound regprocedure;")],
         ["database/test_backup_restore.py::Moves::test_pg_upgrade"]),
        ("conversion changes a form's key", [("src/provider/envelope.c", "p->unconverted.len > 0 ?", "false ?")],
         ["receive/test_bodies.py::Forms::test_keys_do_not_depend_on_conversion"]),
        ("a binding is lost when its function is renamed", [("db/007_bindings.sql", "AND webhook_known_as(oid) = known_as", "AND false")],
         ["worker/test_sql_handlers.py::Bound::test_dropped_and_renamed"]),
        ("a binding does not move to another server", [("db/024_tenants.sql", ":= to_regprocedure(handler);", ":= NULL;")],
         ["database/test_backup_restore.py::Moves::test_pg_upgrade"]),
        ("deliveries wait until a backup lets migrate pass", [("src/admin/schema.c", "{.lock_ms = 500}", "{.lock_ms = 0}")], ["upgrade/test_release6.py::Migration::test_during_a_backup"]),
        ("a migration writes the inbox anew", [("db/007_bindings.sql", "    ADD known_as text;", "    ADD known_as text;\nALTER TABLE webhook_inbox ADD n bigserial;")],
         ["upgrade/test_release6.py::Migration::test_large_tables_stay"]),
        ("every role that gets what is made reads the payloads", [("db/007_bindings.sql", "AND grantee <> c.relowner", "AND false")], ["upgrade/test_release6.py::Migration::test_rights"]),
        ("deliveries fail until migrate has run", [("src/inbox/store.c", "state->old_schema = true;", "")], ["upgrade/test_release12.py::Upgrade::test_running_responder_follows_migrate"]),
        ("an option has another name", [("src/cli/options.c", '{"since", ', '{"from", ')], ["upgrade/test_release6.py::Stays::test_scripts"]),
    ),
    "11. Only operators change things on the page": (
        ("who does not log in is let in", [("src/dashboard/router.c", "if (guard_who(p->request) == NULL) {", "if (false) {"),
                                           ("src/dashboard/router.c", "p->who = guard_who(p->request);", "p->who = \"anna\";")], ["dashboard/test_dashboard.py::Guard::test_nobody_is_told_anything"]),
        ("whoever logs in may change things", [("src/dashboard/router.c", "if (!p->changes) {", "if (false) {")], ["dashboard/test_dashboard.py::Guard::test_only_operators_change"]),
        ("replay without ids runs processed events again", [("src/command/retry.c", "c->count > 0 ? EVENTS_RETRY_OR_REPLAY", "true ? EVENTS_RETRY_OR_REPLAY")],
         ["cli/test_aliases.py::Aliases::test_replay_without_ids"]),
        ("a changed selection is not confirmed again", [("src/dashboard/action.c", "strcmp(shown, selection->fingerprint) == 0", "true")],
         ["dashboard/test_dashboard_actions.py::Actions::test_asks_again"]),
        ("an action takes rows that were not counted", [("src/admin/events_change.c", '"   AND " SELECTED', '"   AND true OR " SELECTED')],
         ["cli/test_actions.py::Confirmation::test_only_counted_events"]),
        ("retry disregards livemode and account", [("src/admin/events_change.c", "&event) == NULL;", "&event) == NULL || true;")],
         ["cli/test_actions.py::Retry::test_current_filters"]),
        ("--yes overrides --dry-run", [("src/cli/cmd.c", "return !c->dry_run;", "return c->yes;")], ["cli/test_dry_run.py::DryRun::test_database_unchanged"]),
        ("Enter in a note retries", [("src/dashboard/page.c", "if (without_note && !p->has_button)", "if (false)")],
         ["dashboard/test_keyboard.py::Keyboard::test_enter"]),
        ("a child process uses its own variables", [("src/dashboard/child.c", "setenv(name, value, 1)", "setenv(name, value, 0)")],
         ["dashboard/test_dashboard_actions.py::Actions::test_variables_of_the_request"]),
        ("a form from another site counts", [("src/dashboard/router.c", "if (doubt != NULL) {", "if (false) {")], ["dashboard/test_dashboard.py::Guard::test_forms_of_others"]),
        ("test events go to a forwarded host", [("src/dashboard/action_command.c", "origin_served(", "origin_public(")],
         ["dashboard/test_topologies.py::Proxy::test_forwarded_headers_weaken_nothing"]),
        ("a standby offers actions", [("src/dashboard/router.c", "!p->standby && guard", "guard")], ["dashboard/test_topologies.py::Standby::test_every_view"]),
        ("a form without its token counts", [("src/dashboard/guard.c", "!digest_equal(given, token, GUARD_TOKEN_MAX - 1)", "false")], ["dashboard/test_dashboard.py::Guard::test_forms_of_others"]),
    ),
}


class Broken(Exception):
    """A mutant cannot be judged: it does not apply or build, or its test does not run."""


def run(*command, **more):
    return subprocess.run(command, cwd=COPY, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **more)


def build():
    made = run("make", "-s", "WERROR=", "all", "build/tests")
    if made.returncode != 0:
        raise Broken("it does not build:\n" + made.stdout)


def passes(test):
    """Whether the test passes. One that is unknown or skipped neither passes nor fails."""
    env = {**os.environ, "B": "build"}
    if "::" in test:
        node = "tests/integration/" + test
    else:
        node, env["UNIT"] = "tests/unit", test
    result = run("pytest-3", "-q", "--color=no", node, env=env)
    if result.returncode not in (0, 1) or not re.search(r"^\d+ (passed|failed|error)", result.stdout, re.M):
        raise Broken("%s did not run:\n%s" % (test, result.stdout))
    return result.returncode == 0


def edit(edits, folder=COPY):
    """The files that the edits concern, as they are and with the edits."""
    before, after = {}, {}
    for name, old, new in edits:
        if name not in before:
            with open(os.path.join(folder, name)) as f:
                before[name] = after[name] = f.read()
        if after[name].count(old) != 1:
            raise Broken("%s has no such place, or several:\n%s" % (name, old))
        after[name] = after[name].replace(old, new)
    return before, after


def write(files):
    for name, text in files.items():
        with open(os.path.join(COPY, name), "w") as f:
            f.write(text)


def known_tests():
    listed = subprocess.run(["pytest-3", "--collect-only", "-q"], cwd=ROOT, capture_output=True, text=True)
    if listed.returncode != 0:
        sys.exit(listed.stdout + listed.stderr)
    names = set(re.findall(r"^tests/integration/(.*)$", listed.stdout, re.M))
    for path in glob.glob(ROOT + "/tests/unit/*/*.c"):
        with open(path) as f:
            names.update("/".join(name) for name in re.findall(r"^Test\((\w+),\s*(\w+)", f.read(), re.M))
    return names


def check():
    unknown = {test for _, _, _, tests in select(()) for test in tests} - known_tests()
    if unknown:
        sys.exit("tests/tools/mutants.py: no such test: " + ", ".join(sorted(unknown)))
    flags = subprocess.check_output(["pkg-config", "--cflags", "libpq", "json-c"], text=True).split()
    for mutants in MUTANTS.values():
        for what, edits, _ in mutants:
            for name, text in edit(edits, ROOT)[1].items():
                compiler = ["gcc", "-std=c11", "-D_DEFAULT_SOURCE", "-fsyntax-only", "-Werror=implicit-function-declaration", "-Iinclude", "-Isrc",
                            "-iquote", os.path.dirname(name), *flags, "-x", "c", "-"]
                if name.endswith(".c") and subprocess.run(compiler, cwd=ROOT, input=text, text=True).returncode != 0:
                    sys.exit("tests/tools/mutants.py: this mutant does not compile: " + what)


def select(words):
    for group, mutants in MUTANTS.items():
        for what, edits, tests in mutants:
            text = " ".join([group, what, *(name for name, _, _ in edits), *tests]).lower()
            if not words or any(group.startswith(word + ".") if word.isdigit() else word.lower() in text for word in words):
                yield group, what, edits, tests


def copy_tree(binaries):
    shutil.rmtree(COPY, ignore_errors=True)
    for name in ("src", "include", "db", "tests", "httpd-conf"):
        shutil.copytree(os.path.join(ROOT, name), os.path.join(COPY, name), ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("Makefile", ".pytest.ini"):
        shutil.copy2(os.path.join(ROOT, name), COPY)
    shutil.copytree(os.path.join(ROOT, binaries), os.path.join(COPY, "build"))


def judge(edits, tests, verified):
    """The verdict and its detail. verified collects the tests that pass on the unchanged code."""
    before = {}
    try:
        for test in sorted(set(tests) - verified):
            build()
            if not passes(test):
                raise Broken("%s fails without the mutant" % test)
            verified.add(test)
        before, after = edit(edits)
        write(after)
        build()
        passing = [test for test in tests if passes(test)]
        return "SURVIVED" if passing else "killed", " ".join(passing or tests)
    except Broken as error:
        return "ERROR", error
    finally:
        write(before)


def main(binaries, *words):
    if binaries == "--check":
        return check()
    for word in words:
        if not any(select([word])):
            sys.exit("tests/tools/mutants.py: no mutant matches " + word)
    verdicts, verified = [], set()
    try:
        copy_tree(binaries)
        for group, what, edits, tests in select(words):
            verdict, detail = judge(edits, tests, verified)
            verdicts.append(verdict)
            print("%-8s %s: %s: %s" % (verdict, group, what, detail), flush=True)
    finally:
        shutil.rmtree(COPY, ignore_errors=True)
    print("%d killed, %d survived, %d errors" % tuple(map(verdicts.count, ("killed", "SURVIVED", "ERROR"))))
    return set(verdicts) != {"killed"}


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
