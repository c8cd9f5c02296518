#include "event_decisions.h"

#include "admin/reviews.h"
#include "admin/variants.h"
#include "html.h"
#include "review_kinds.h"
#include "table.h"
#include "ui.h"

#include <stdio.h>

static const char *review_value(const struct db_rows *rows, int row, const char *column)
{
    return db_value(rows, row, table_column(&reviews_brief_view, column));
}

static void add_review(struct page *p, const struct db_rows *rows, int row)
{
    const struct review_kind kind = review_kind_of(review_value(rows, row, "reason"));
    const char *detail = review_value(rows, row, "summary");
    char title[512];

    /* Several endpoints, tenants or sinks can have the same review for one event id. */
    snprintf(title, sizeof(title), "%s · %s", kind.title, review_value(rows, row, "endpoint"));
    ui_row(&p->html, TONE_WARN, "Needs review", title);
    html_element(&p->html, "small", kind.explanation);
    if (detail != NULL) {
        buf_text(&p->html, "<small>");
        html_element(&p->html, "code", view_label(detail));
        buf_text(&p->html, "</small>");
    }
    ui_row_actions(&p->html);
    if (p->changes) {
        page_form(p, "");
        page_hidden(p, "id", review_value(rows, row, "id"));
        review_buttons(p, kind.choices, false);
        buf_text(&p->html, "</form>\n");
    }
    ui_row_end(&p->html);
}

enum status event_reviews(struct page *p, const char *event_id)
{
    struct db_rows *rows;
    enum status status = reviews_of_event(p->db, event_id, &rows);

    if (status != ST_OK)
        return status;
    if (db_rows_count(rows) > 0) {
        ui_card(&p->html, "Open reviews");
        for (int row = 0; row < db_rows_count(rows); row++)
            add_review(p, rows, row);
        ui_card_end(&p->html);
    }
    db_rows_free(rows);
    return ST_OK;
}

struct variants_card {
    struct page *page;
    const char *receipt;
    bool values;
    int count;
};

static void add_variant_actions(const struct variants_card *card,
                                const struct variant_text *variant)
{
    struct page *p = card->page;

    if (!card->values)
        page_action(p, "payload", "Show values", "id", card->receipt);
    page_form(p, "");
    page_hidden(p, "id", variant->id);
    page_noted_button(p, "apply-variant", "Apply",
                      "Applies this body as a separate event, beside the stored one.",
                      "Apply variant");
    buf_text(&p->html, "</form>\n");
}

static void add_variant(void *self, const struct variant_text *variant)
{
    struct variants_card *card = self;
    struct page *p = card->page;

    if (card->count++ == 0)
        ui_card(&p->html, "Variants: other bodies with this event id");
    ui_row(&p->html, TONE_PLAIN, NULL, NULL);
    html_payload(&p->html, variant->text);
    ui_row_actions(&p->html);
    if (p->changes && variant->applicable)
        add_variant_actions(card, variant);
    ui_row_end(&p->html);
}

void event_variants(struct page *p, const char *receipt, const char *json, bool values)
{
    struct variants_card card = {p, receipt, values, 0};

    variants_each(json, values, add_variant, &card);
    if (card.count > 0)
        ui_card_end(&p->html);
}
