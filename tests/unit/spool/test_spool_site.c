#include "spool/spool_site.h"

#include <criterion/criterion.h>

/* The responder of release 2.0.0 wrote these names for the connection string below, and for the
 * same one with dbname=blog. */
#define SHOP_IN_2_0 "database/dee0e89309686275"
#define BLOG_IN_2_0 "database/c5c990289a43bffd"

Test(spool_site, owns_only_its_own_files_of_release_2_0)
{
    const struct conf shop = {
        .database = "host=/nonexistent port=5432 dbname=shop user=shop schema=a",
        .written_database.text = "env:DB",
        .spool.is_default = true,
    };

    cr_expect(spool_site_owns(&shop, SHOP_IN_2_0));
    cr_expect_not(spool_site_owns(&shop, BLOG_IN_2_0));
}
