/* hookonce-page.cgi: the dashboard, as plain CGI or FastCGI, behind the web server's login. It is a
 * separate program, so that the public hookonce.fcgi does only one thing, with few privileges. */
#include "common/confine.h"
#include "dashboard/router.h"
#include "http/http.h"

/* Responds at once: there is nothing to store later. */
static void *browser_take(void *self, struct http_request *request, struct http_reply *reply)
{
    router_handle(self, request, reply);
    return NULL;
}

static void browser_after(void *self UNUSED)
{
}

static int idle(void *self UNUSED, bool kept UNUSED)
{
    return -1;
}

int main(void)
{
    const struct http_handler handler = {
        .take = browser_take, .after = browser_after, .idle = idle};

    disable_core_dumps();
    return http_serve(&handler);
}
