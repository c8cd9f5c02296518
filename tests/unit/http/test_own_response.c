#include "http/own_response.h"

#include <criterion/criterion.h>
#include <stdio.h>

/* Guarantee 11: a route's success is not taken for a forward that has returned, and repeated. */
Test(own_response, the_mark_is_a_whole_directive)
{
    static const struct {
        const char *header, *outcome;
    } cases[] = {
        {" hookonce\r\n", "hookonce\r\n"}, /* as web.c keeps it */
        {"no-store, hookonce=duplicate", "hookonce=duplicate"},
        {"no-store,\thookonce , private", "hookonce , private"},
        {"x-hookonce,hookonce", "hookonce"},
        {"", "none"},
        {"no-store, ", "none"},
        {"hookonce-shop, x-hookonce", "none"},
        {"private=\"hookonce\"", "none"},
        {"no-cache=\"set-cookie, hookonce-applied\"", "none"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct web_response response = {0};
        const char *outcome;

        snprintf(response.cache_control, sizeof(response.cache_control), "%s", cases[i].header);
        outcome = own_response_outcome(&response);
        cr_expect_str_eq(outcome != NULL ? outcome : "none", cases[i].outcome, "%s",
                         cases[i].header);
    }
}
