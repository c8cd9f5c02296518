#include "doctor.h"

#include "cli/print.h"
#include "common/audience.h"
#include "common/jsonbuild.h"
#include "common/text.h"

#include <stdarg.h>
#include <stdio.h>

enum { TEXT_MAX = 1400 + FINDING_DETAIL_MAX };

static void print_result_json(const struct doctor *d, const char *word, const char *check,
                              const char *text)
{
    struct buf json = {};
    struct jsonbuild row = jsonbuild_new_object(&json);

    jsonbuild_text(row, "check", check);
    jsonbuild_text(row, "result", word);
    jsonbuild_text(row, "says", text);
    print_json_element(&json, d->lines == 0);
}

void doctor_report(struct doctor *d, enum doctor_result result, const char *check,
                   const char *format, ...)
{
    static const char *const words[] = {"ok", "note", "failed"}, *const marks[] = {"ok", "note",
                                                                                   "FAILED"};
    char text[TEXT_MAX], clean[TEXT_MAX * 3];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    text_clean(clean, sizeof(clean), text, TEXT_MAX, 0);
    if (d->json)
        print_result_json(d, words[result], check, clean);
    else
        printf("%-7s %-14s %s\n", marks[result], check, clean);
    fflush(stdout);
    d->lines++;
    d->failed += result == DOCTOR_FAILED;
}

void doctor_unchecked(struct doctor *d, const char *check, const struct db *db)
{
    doctor_report(d, DOCTOR_NOTE, check, "cannot be checked: %s", db_error(db));
}

static void report_finding(struct doctor *d, const struct finding *f)
{
    const struct finding_kind *kind = &finding_kinds[f->code];
    bool expected =
        f->code == FINDING_SCHEMA_UNUSABLE && f->remedy == REMEDY_MIGRATE && d->responder_only;
    bool has_command = f->remedy != REMEDY_DOCTOR && audience_get() == AUDIENCE_TERMINAL;
    const char *check = f->check != NULL ? f->check : kind->check;
    char summary[FINDING_LINE_MAX], command[FINDING_LINE_MAX];

    if (expected) {
        doctor_report(d, DOCTOR_NOTE, "inbox",
                      "this role lacks the privileges to read the findings");
        return;
    }
    doctor_report(d, f->severity == SEVERITY_OK ? DOCTOR_NOTE : DOCTOR_FAILED,
                  check != NULL && finding_name(f) == f->subject ? check : finding_name(f),
                  "%.900s; %s [%s]: %s%s%s", finding_summary(f, summary), finding_severity(f),
                  kind->code, f->steps, has_command ? " - hookonce " : "",
                  has_command ? finding_command(f, f->remedy, command) : "");
}

void doctor_findings(struct doctor *d)
{
    const struct findings *list = &d->health.findings;

    for (int i = 0; i < list->count && i < FINDINGS_SHOWN; i++)
        report_finding(d, &list->of[i]);
    if (list->count > FINDINGS_SHOWN)
        doctor_report(d, DOCTOR_NOTE, "inbox",
                      ADVICE("%d more findings: hookonce causes --json", "%d more findings"),
                      list->count - FINDINGS_SHOWN);
    if (list->starved)
        doctor_report(d, DOCTOR_FAILED, "inbox", "out of memory");
}

void doctor_end(const struct doctor *d)
{
    if (d->json)
        print_json_end(d->lines);
}
