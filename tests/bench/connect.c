/* What a plain CGI cannot do without: the same libraries, and a connection to the database. */
#include <fcgiapp.h>
#include <json-c/json.h>
#include <libpq-fe.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

int main(void)
{
    /* named where the compiler cannot leave it out, so that the linker keeps each library */
    void *const volatile used[] = {(void *)FCGX_IsCGI, (void *)json_object_new_object,
                                   (void *)EVP_MAC_fetch};
    PGconn *conn = PQconnectdb(getenv("DATABASE_URL"));

    while (getchar() != EOF) /* an unread body would reset the connection to the web server */
        continue;
    printf("Status: %d x\r\nContent-Length: 0\r\n\r\n",
           used[0] != NULL && PQstatus(conn) == CONNECTION_OK ? 200 : 500);
    PQfinish(conn);
    return 0;
}
