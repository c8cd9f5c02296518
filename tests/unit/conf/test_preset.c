/* preset: a provider is found as people write its name, and a slip names the one that was meant. */
#include "conf/preset.h"
#include "provider/scheme.h"

#include <criterion/criterion.h>
#include <string.h>

/* Capitals, blanks and signs do not count; letters do. */
Test(preset, names)
{
    static const struct {
        const char *name, *provider;
    } cases[] = {{"typeform", "typeform"},
                 {"Cal.com", "calcom"},
                 {"LEMON-squeezy", "lemonsqueezy"},
                 {"Uber Eats", "ubereats"},
                 {"typeforms", NULL},
                 {"", NULL},
                 {"-._", NULL},
                 {"hmac", NULL}};
    const struct preset *preset;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        preset = preset_find(cases[i].name);
        if (cases[i].provider == NULL)
            cr_expect_null(preset, "%s", cases[i].name);
        else
            cr_expect_str_eq(preset == NULL ? "" : preset->name, cases[i].provider);
    }
}

/* Each name stands once, in order, and is the row's own in both tables. */
Test(preset, rows)
{
    const struct preset *preset, *last = NULL;

    for (size_t n = 0; (preset = preset_at(n)) != NULL; last = preset, n++) {
        cr_expect(last == NULL || strcmp(last->name, preset->name) < 0, "%s", preset->name);
        cr_expect_eq(preset_find(preset->name), preset, "%s", preset->name);
    }
}

/* A name from outside is bounded, whatever it is. */
Test(preset, unknown)
{
    static const struct {
        const char *name, *says;
    } cases[] = {
        {"strype", "did you mean stripe?"},
        {"checkout", "did you mean checkoutcom?"},
        {"typfrom", "did you mean typeform?"},
        {"Facebook", "did you mean meta?"},
        {"forgejo", "did you mean gitea?"},
        {"", "use one that"},
        {"xyz", "use one that"},
        {"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
         "use one that"}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf out;

        out = BUF(1024);
        preset_unknown(cases[i].name, &out);
        cr_expect_not_null(strstr(out.data, cases[i].says), "%s: %s", cases[i].name, out.data);
        buf_release(&out);
    }
}
