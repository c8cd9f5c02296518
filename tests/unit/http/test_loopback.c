#include "http/loopback.h"

#include <criterion/criterion.h>

Test(loopback, hosts)
{
    static const char *const local[] = {"127.0.0.1",
                                        "127.255.3.4",
                                        "127.1",
                                        "2130706433",
                                        "0x7f000001",
                                        "0177.0.0.1",
                                        "127.0.0.1.",
                                        "0.0.0.0",
                                        "[::1]",
                                        "[0:0:0:0:0:0:0:1]",
                                        "[::1%25lo]",
                                        "[::ffff:127.0.0.2]",
                                        "[::]",
                                        "localhost",
                                        "LocalHost.",
                                        "a.b.localhost",
                                        "localhost.localdomain",
                                        "ip6-localhost"};
    static const char *const remote[] = {"",
                                         ".",
                                         "[",
                                         "128.0.0.1",
                                         "1.0.0.127",
                                         "127.0.0.1.example",
                                         "localhost.example",
                                         "notlocalhost",
                                         "[::2]",
                                         "[::ffff:192.0.2.1]",
                                         "[2001:db8::7f00:1]"};

    for (size_t i = 0; i < ARRAY_LEN(local); i++)
        cr_expect(loopback_is_host(local[i]), "%s", local[i]);
    for (size_t i = 0; i < ARRAY_LEN(remote); i++)
        cr_expect_not(loopback_is_host(remote[i]), "%s", remote[i]);
}
