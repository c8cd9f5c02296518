#include "admin/forward_proof.h"

#include "admin/forward_proof.sql.h"
#include "admin/sql.h"
#include "admin/view.h"
#include "common/text.h"

#include <stdio.h>

enum { DELIVERED_SECONDS, TESTED_SECONDS, TEST_ERROR };

static void describe(const struct db_rows *rows, struct forward_proof *proof)
{
    char age[TEXT_AGE_MAX];

    if (db_value(rows, 0, DELIVERED_SECONDS) != NULL) {
        proof->kind = PROOF_DELIVERED;
        snprintf(proof->text, sizeof(proof->text), "it delivered an event %s ago",
                 text_age(db_number(rows, 0, DELIVERED_SECONDS), age));
    } else if (db_value(rows, 0, TEST_ERROR) != NULL) {
        proof->kind = PROOF_TEST_FAILED;
        snprintf(proof->text, sizeof(proof->text), "the connection test failed %s ago: %s",
                 text_age(db_number(rows, 0, TESTED_SECONDS), age), db_value(rows, 0, TEST_ERROR));
    } else if (db_value(rows, 0, TESTED_SECONDS) != NULL) {
        proof->kind = PROOF_TEST_PASSED;
        snprintf(proof->text, sizeof(proof->text),
                 "the connection test passed %s ago, but only an event from the provider proves "
                 "the route",
                 text_age(db_number(rows, 0, TESTED_SECONDS), age));
    }
}

bool forward_proof_applies(const struct conf_sink *sink)
{
    return sink->forwarded != NULL && sink->wrong == NULL && sink->type == SINK_HTTP;
}

enum status forward_proof_load(struct db *db, const struct conf_sink *sink,
                               struct forward_proof *proof)
{
    SCOPED(db_rows) *rows = NULL;

    *proof = (struct forward_proof){
        PROOF_NONE, "neither the test events nor the checks reach your application"};
    if (!forward_proof_applies(sink))
        return ST_OK;
    TRY(view_query(db, SQL(forward_proof, .forward = TEXT(sink->name)), &rows));
    describe(rows, proof);
    return ST_OK;
}

enum status forward_proof_store_test(struct db *db, const char *forward, const char *error)
{
    TRY(db_begin(db, &(struct db_limits){0}));
    return db_end(db, sql_execute(db, SQL(forward_proof_store, .forward = TEXT(forward),
                                          .error = TEXT(error))));
}
