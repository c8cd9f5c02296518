/* The host that a topic's ARN permits. */
#include "../../../src/provider/protocols/sns_message.h"

#include <criterion/criterion.h>
#include <string.h>

Test(sns_message, hosts)
{
    static const char *const cases[][2] = {
        {"arn:aws:sns:eu-west-1:123456789012:My_topic-1", "https://sns.eu-west-1.amazonaws.com"},
        {"arn:aws-cn:sns:cn-north-1:123456789012:t", "https://sns.cn-north-1.amazonaws.com.cn"},
        {"arn:aws-us-gov:sns:us-gov-west-1:123456789012:t",
         "https://sns.us-gov-west-1.amazonaws.com"},
        {"arn:aws:sns:eu-west-1:123456789012:t:subscription", ""},
        {"arn:aws:sns:eu-west-1:123456789012:", ""},
        {"arn:aws:sns:eu-west-1:123:t", ""},
        {"arn:aws:sns:a.example/:123456789012:t", ""},
        {"arn:aws:sqs:eu-west-1:123456789012:t", ""},
        {"arn:other:sns:eu-west-1:123456789012:t", ""},
    };
    char host[SNS_HOST_MAX];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *arn = cases[i][0];

        cr_expect_str_eq(sns_topic_host(arn, strlen(arn), host) ? host : "", cases[i][1], "%s",
                         arn);
    }
}
