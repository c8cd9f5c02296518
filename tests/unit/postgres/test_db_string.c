/* db_string: connection strings as people have them. */
#include "postgres/db_string.h"

#include <criterion/criterion.h>
#include <string.h>

static const struct pq *libpq(void)
{
    const char *why = "";
    const struct pq *pq = pq_load(&why);

    cr_assert_not_null(pq, "%s", why);
    return pq;
}

/* Each is taken, since its meaning is clear. */
Test(db_string, taken)
{
    static const struct {
        const char *written, *libpq, *place; /* several schemas are a path */
    } cases[] = {
        {"postgresql:///billing", NULL, ""},
        {"billing", NULL, ""},
        {"host=/run/postgresql dbname=billing password='it\\'s = a'", NULL, ""},
        {"host = h  dbname = x", "host=h dbname=x", ""},
        {"host=h password=a;b'c\\ d dbname=x", NULL, ""},
        {"postgres://u:p?a=b&c@h/x", "postgresql://u:p?a=b&c@h/x", ""},
        {"postgresql://h/x?user=admin@srv&password=p", NULL, ""},
        {"postgresql://u:p@h/shop@eu", NULL, ""},
        /* what stands around it */
        {" 'postgresql:///x' \n", "postgresql:///x", ""},
        {"\"postgresql:///x\"", "postgresql:///x", ""},
        {"\xe2\x80\x9cpostgresql:///x\xe2\x80\x9d", "postgresql:///x", ""},
        {"psql 'postgresql://u:p@h/x?sslmode=require'", "postgresql://u:p@h/x?sslmode=require", ""},
        {"psql \"host=h dbname=x\"", "host=h dbname=x", ""},
        {"DATABASE_URL=postgres://u:p@h:5432/x", "postgresql://u:p@h:5432/x", ""},
        {"export DATABASE_URL=\"postgres://u:p@h/x\"", "postgresql://u:p@h/x", ""},
        {"POSTGRES_URL: 'postgres://u:p@h/x'", "postgresql://u:p@h/x", ""},
        /* other drivers' schemes */
        {"jdbc:postgresql://h:5432/x?user=u&password=p%26&ssl=true",
         "postgresql://h:5432/x?user=u&password=p%26", ""},
        {"postgresql://h/x?sslmode=verify-full&ssl=false", "postgresql://h/x?sslmode=verify-full",
         ""},
        {"postgresql://h/x?ssl=false", "postgresql://h/x?sslmode=prefer", ""},
        {"postgresql+psycopg2://u:p@h/x", "postgresql://u:p@h/x", ""},
        {"postgis://u:p@h/x", "postgresql://u:p@h/x", ""},
        /* parameters that concern another program alone, at each place */
        {"postgresql://h/x?pgbouncer=true", "postgresql://h/x", ""},
        {"postgresql://h/x?pgbouncer=true&sslmode=require&connection_limit=1",
         "postgresql://h/x?sslmode=require", ""},
        {"postgresql://h/x?sslmode=no-verify&uselibpqcompat=true&connect_timeout=3",
         "postgresql://h/x?sslmode=require&connect_timeout=3", ""},
        {"postgresql://u:p@h/x?serverVersion=16&charset=utf8", "postgresql://u:p@h/x", ""},
        {"host=h pgbouncer=true dbname=x", "host=h dbname=x", ""},
        /* what is called otherwise elsewhere */
        {"postgresql://h/x?schema=hooks&targetServerType=primary",
         "postgresql://h/x?target_session_attrs=primary", "hooks"},
        {"jdbc:postgresql://h/x?currentSchema=a%2Cpublic&user=u", "postgresql://h/x?user=u",
         "a,public"},
        {"host=h schema='hooks' dbname=x", "host=h dbname=x", "hooks"},
        {"postgresql://h/x?schema=public", "postgresql://h/x", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *written = cases[i].written;
        const char *want = cases[i].libpq == NULL ? written : cases[i].libpq;
        struct db_string got;

        cr_expect(db_string_read(libpq(), written, &got), "%s: %s", written, got.why);
        cr_expect_str_eq(got.conninfo.data + strspn(got.conninfo.data, " "), want);
        cr_expect_str_eq(got.path, strchr(cases[i].place, ',') ? cases[i].place : "", "%s",
                         written);
        cr_expect_str_eq(got.schema, strchr(cases[i].place, ',') ? "" : cases[i].place, "%s",
                         written);
        db_string_release(&got);
    }
}

/* What libpq of some version knows is left to it, or passed over. */
Test(db_string, newer_parameters)
{
    struct db_string got;

    cr_expect(
        db_string_read(libpq(), "postgresql://h/x?sslnegotiation=direct&sslmode=require", &got),
        "%s", got.why);
    cr_expect_not_null(strstr(got.conninfo.data, "sslmode=require"));
    db_string_release(&got);
}

/* What is in the way is named; a part of a password is not. Passwords have SECRET in them. */
Test(db_string, in_the_way)
{
    static const struct {
        const char *written, *says;
    } cases[] = {
        {"postgresql://h/x?sslmdoe=require", "the parameter \"sslmdoe\""},
        {"postgresql://u:SECRET@h/x?sslmdoe=require", "the parameter \"sslmdoe\""},
        {"host=h sslmdoe=require password=SECRET", "the parameter \"sslmdoe\""},
        {"mysql://u:SECRET@h/x", "begins with mysql://"},
        {"PGPASSWORD=SECRET psql -h h -U u x", "is a psql command"},
        {"psql -h h -U u x", "is a psql command"},
        {"$DATABASE_URL", "write env:"},
        {"pgsql:host=h;dbname=x;password=SECRET", "PHP or .NET"},
        {"Host=h;Username=u;Password=SECRET;Database=x", "PHP or .NET"},
        {"postgresql://postgres:[YOUR-PASSWORD]@h/x", "contains a placeholder"},
        {"postgresql://u:top@SECRET@h/x", "%40 for @"},
        {"postgresql://u:top/SECRET@h/x", "%2F for /"},
        {"postgresql://u:p@top#w/SECRET@h/x", "%2F for /"},
        {"postgresql://u:p@top/SECRET@h:5432/x?sslmode=require", "%2F for /"},
        {"postgresql://u:top%SECRET@h/x", "%25 for %"},
        {"postgresql://u:1/a?SECRET=b@h/x", "%40 for @"},
        {"jdbc:postgresql://h/x?user=u&password=top&SECRET=1", "%26 for &"},
        {"host=h password=top SECRET", "password='PASSWORD'"},
        {"host=h password=top SECRET=1", "quote it as password="},
        {"u:SECRET@h/x", "use postgresql://"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct db_string got;

        cr_expect_not(db_string_read(libpq(), cases[i].written, &got), "%s", cases[i].written);
        cr_expect_not_null(strstr(got.why, cases[i].says), "%s: %s", cases[i].written, got.why);
        cr_expect_null(strstr(got.why, "SECRET"), "%s", got.why);
        cr_expect_null(strstr(got.why, "top"), "%s", got.why);
        db_string_release(&got);
    }
}
