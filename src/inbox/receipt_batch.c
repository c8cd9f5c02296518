#include "receipt_batch.h"

#include "conf/tenant.h"
#include "handler_invoice.h"
#include "receipt_sql.h"

#include <limits.h>
#include <string.h>

enum { INVOICE = 10 }; /* index of $11 */

/* What a statement consists of. */
enum { MANY = 1, EFFECT = 2, FORWARDS = 4, OLDER_IDS = 8, TENANTS = 16, FORMS = 32 };

/* $1 to $8 as in receipt_sql.h, $9 outcome (null: left to a worker), $10 why the endpoint filters
 * the event out, from $11 on the effect's; then request, older id and rules. With MANY, all but $1,
 * $2 and the rules are arrays, and with TENANTS $2 as well. In the templates, @ and ~ stand for
 * these subscripts and # for the positions of the last three parameters. A pause clears the row's
 * outcome (db/021_pauses.sql). */
/* clang-format off */
#define INSERT(FWD)                                                                                \
    "written AS (\n"                                                                               \
    "  INSERT INTO webhook_inbox AS w (provider, endpoint, event_id, event_type, payload, raw_body,\n"\
    "                                  account, livemode, outcome, processed_at, last_error, request)\n"\
    "  SELECT $1, $2~, $3@, $4@, $5@::jsonb, " BYTES(FWD, "$6@", "$5@") ", $7@, $8@,\n"             \
    "         $9@, CASE WHEN $9@ IS NOT NULL THEN now() END, $10@, $#1@\n"

static const struct {
    int needs, excludes;
    const char *sql;
} parts[] = {
    /* Named first, because migrations lock this table before the inbox. */
    {0, 0, "WITH binding AS (SELECT provider, event_type FROM webhook_handlers), "},
    {0, FORWARDS, INSERT(SQL_OMITTED)},
    {FORWARDS, 0, INSERT(SQL_INCLUDED)},
    /* Without the subquery, PostgreSQL would plan anew for each length. */
    {MANY, 0,
     "    FROM unnest((SELECT $3)) WITH ORDINALITY AS given (id, n)\n"},
    {0, 0,
     "   WHERE ($9@ IS NULL OR $10@ IS NOT NULL OR NOT EXISTS (SELECT FROM binding\n"
     "           WHERE " APPLY_BINDS("$4@") "\n"
     "             AND (event_type = $4@ OR $9@ = 'ignored')))\n"},
    {OLDER_IDS, 0,
     "     AND NOT hookonce_has_receipt($1, $2~, $#2@)\n"},
    {0, 0,
     COUNT_DUPLICATE
     "   WHERE NOT " BODY_DIFFERS("excluded.event_type", "excluded.payload", "excluded.raw_body") "\n"
     "  RETURNING event_id, account, livemode, " FRESH " AND outcome IS NOT NULL AS applies,\n"
     "    CASE WHEN NOT " FRESH " THEN 'duplicate'\n"},
    {FORWARDS, 0, IF_FORWARDED("$#3")},
    {0, 0,
     "         ELSE coalesce(outcome, 'accepted') END AS outcome"},
    {MANY | EFFECT, 0, ", array_position($3, event_id) AS n"},
    {EFFECT, 0,
     "\n), receipt AS (\n"
     "  SELECT * FROM written WHERE applies AND $11@ IS NOT NULL"},
    {0, 0, "\n)"},
    {EFFECT, MANY, invoice_effect_one},
    {MANY | EFFECT, 0, invoice_effect_many},
    {0, 0, "SELECT event_id, outcome FROM written"},
    /* Reading invoice first pulls each event through both upserts before the next one: the lock
     * order is that of separate statements. */
    {MANY | EFFECT, 0, " WHERE (SELECT count(*) FROM invoice) >= 0"},
};
/* clang-format on */

static void expand(const char *template, int form, int row_params, struct buf *sql)
{
    for (const char *at = template; *at != '\0'; at++) {
        if (*at == '@' || *at == '~')
            buf_text(sql, (form & (*at == '@' ? MANY : TENANTS)) != 0 ? "[n]" : "");
        else if (*at == '#')
            buf_format(sql, "%d", row_params + *++at - '0');
        else
            buf_add(sql, at, 1);
    }
}

/* Returns a form's text, which a process makes once and keeps. NULL: no memory. */
static const char *sql_of(int form, int row_params)
{
    static char *texts[FORMS];
    struct buf sql;

    if (texts[form] != NULL)
        return texts[form];
    buf_init(&sql, INT_MAX);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if ((form & (parts[i].needs | parts[i].excludes)) == parts[i].needs)
            expand(parts[i].sql, form, row_params, &sql);
    }
    if (buf_failed(&sql))
        buf_release(&sql);
    return texts[form] = sql.data;
}

static bool has_effect(const struct plan *plan)
{
    return plan_applies(plan) && plan->handler != NULL && plan->handler->effect != NULL;
}

bool receipt_batch_takes(const struct plan *plan)
{
    return !has_effect(plan) || plan->handler->effect == invoice_effect;
}

enum status receipt_batch_bind(struct batch_event *event)
{
    const struct plan *plan = &event->plan;
    const char *done = outcome_word(plan->handler != NULL ? OUTCOME_PROCESSED : OUTCOME_IGNORED);
    struct park unused;
    enum status status;

    receipt_bind(&event->row, &event->receipt);
    db_text(&event->row, plan->action == PLAN_ASYNC ? NULL : done);
    db_text(&event->row, plan->why);
    status = handler_bind(plan->handler, event->receipt.event, &event->row, &unused);
    if (!has_effect(plan))
        event->row.count = INVOICE;
    return status;
}

bool receipt_batch_compatible(const struct batch_event *a, const struct batch_event *b)
{
    if (!tenant_same_section(a->receipt.endpoint, b->receipt.endpoint) ||
        a->receipt.forwards != b->receipt.forwards ||
        strcmp(a->receipt.event->id, b->receipt.event->id) == 0)
        return false;
    return !has_effect(&a->plan) || !has_effect(&b->plan) ||
           strcmp(a->row.value[INVOICE], b->row.value[INVOICE]) != 0;
}

/* Single parameters are cheaper than arrays of one, unless they let the planner drop the look-up of
 * bindings: it would then prefer to plan each execution. */
static int form_of(struct batch_event *const *events, int count)
{
    int form = count > 1 || !plan_applies(&events[0]->plan) ? MANY : 0;

    for (int i = 0; i < count; i++) {
        form |= strcmp(events[i]->receipt.endpoint, events[0]->receipt.endpoint) != 0 ? TENANTS : 0;
        form |= has_effect(&events[i]->plan) ? EFFECT : 0;
        form |= events[i]->receipt.forwards ? FORWARDS : 0;
        form |= events[i]->receipt.event->older_id != NULL ? OLDER_IDS : 0;
    }
    return form;
}

static void bind_context(struct db_params *params, const struct receipt *receipt)
{
    db_json(params, receipt->request, 0);
    db_text(params, receipt->event->older_id);
}

static enum status bind_arrays(struct receipt_batch *batch, struct batch_event *const *events,
                               int count, int form)
{
    int common = RECEIPT_COMMON_PARAMS - ((form & TENANTS) != 0);
    enum status status;

    for (int i = 0; i < count; i++) {
        struct db_params context = {0};

        bind_context(&context, &events[i]->receipt);
        db_arrays_add(&batch->rows, &events[i]->row, common);
        db_arrays_add(&batch->contexts, &context, 0);
    }
    batch->params.count = common;
    status = db_arrays_bind(&batch->rows, &batch->params);
    return status == ST_OK ? db_arrays_bind(&batch->contexts, &batch->params) : status;
}

enum status receipt_batch_statement(struct receipt_batch *batch, struct batch_event *const *events,
                                    int count, struct db_statement *statement)
{
    const struct receipt *first = &events[0]->receipt;
    int form = form_of(events, count);

    batch->params = events[0]->row;
    if ((form & MANY) == 0)
        bind_context(&batch->params, first);
    else if (bind_arrays(batch, events, count, form) != ST_OK)
        return ST_NOMEM;
    db_text(&batch->params, first->forwards ? first->rules : NULL);
    *statement = (struct db_statement){sql_of(form, batch->params.count - 3), &batch->params};
    return statement->sql != NULL ? ST_OK : ST_NOMEM;
}

void receipt_batch_release(struct receipt_batch *batch)
{
    db_arrays_release(&batch->rows);
    db_arrays_release(&batch->contexts);
}

bool receipt_batch_stored(const struct db_rows *rows, const struct batch_event *event,
                          enum outcome *outcome)
{
    for (int row = 0; row < db_rows_count(rows); row++) {
        if (strcmp(db_value(rows, row, 0), event->receipt.event->id) == 0) {
            *outcome = outcome_of(db_value(rows, row, 1));
            return true;
        }
    }
    return false;
}
