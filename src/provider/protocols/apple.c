#include "apple.h"

#include "common/jsonpath.h"
#include "common/text.h"
#include "provider/event/place.h"

#include <stdlib.h>
#include <string.h>

/* Apple Root CA - G3, valid until April 2039. Its SHA-256 fingerprint is
 * 63343abfb89a6a03ebb57e9b3f5fa7be7c4f5c756f3017b3a8c488c3653e9179. */
static const char root[] = "-----BEGIN CERTIFICATE-----\n"
                           "MIICQzCCAcmgAwIBAgIILcX8iNLFS5UwCgYIKoZIzj0EAwMwZzEbMBkGA1UEAwwS\n"
                           "QXBwbGUgUm9vdCBDQSAtIEczMSYwJAYDVQQLDB1BcHBsZSBDZXJ0aWZpY2F0aW9u\n"
                           "IEF1dGhvcml0eTETMBEGA1UECgwKQXBwbGUgSW5jLjELMAkGA1UEBhMCVVMwHhcN\n"
                           "MTQwNDMwMTgxOTA2WhcNMzkwNDMwMTgxOTA2WjBnMRswGQYDVQQDDBJBcHBsZSBS\n"
                           "b290IENBIC0gRzMxJjAkBgNVBAsMHUFwcGxlIENlcnRpZmljYXRpb24gQXV0aG9y\n"
                           "aXR5MRMwEQYDVQQKDApBcHBsZSBJbmMuMQswCQYDVQQGEwJVUzB2MBAGByqGSM49\n"
                           "AgEGBSuBBAAiA2IABJjpLz1AcqTtkyJygRMc3RCV8cWjTnHcFBbZDuWmBSp3ZHtf\n"
                           "TjjTuxxEtX/1H7YyYl3J6YRbTzBPEVoA/VhYDKX1DyxNB0cTddqXl5dvMVztK517\n"
                           "IDvYuVTZXpmkOlEKMaNCMEAwHQYDVR0OBBYEFLuw3qFYM4iapIqZ3r6966/ayySr\n"
                           "MA8GA1UdEwEB/wQFMAMBAf8wDgYDVR0PAQH/BAQDAgEGMAoGCCqGSM49BAMDA2gA\n"
                           "MGUCMQCD6cHEFl4aXTQY2e3v9GwOAEZLuN+yRhHFD/3meoyhpmvOwgPUnPWTxnS4\n"
                           "at+qIxUCMG1mihDK1A3UT82NQz60imOlM27jbdoXt2QfyFMm+YhidDkLF1vLUagM\n"
                           "6BgD56KyKA==\n"
                           "-----END CERTIFICATE-----\n";

/* The same root also vouches for certificates whose keys Apple's customers hold. Only these
 * extensions, of the leaf and of the intermediate, show that the App Store has signed. */
static const char *const markers[] = {"1.2.840.113635.100.6.11.1", "1.2.840.113635.100.6.2.1",
                                      NULL};

/* The members of a notification that name the app. It has one of them. */
static const char *const subjects[] = {"data", "summary", "externalPurchaseToken", "appData"};

static const char production[] = "\"Production\"", sandbox[] = "\"Sandbox\"";

void apple_pin(const struct jwt *jwt, struct chain_pin *pin)
{
    const double last_ms = 253402300799e3; /* the end of the year 9999 */
    const char *date = jwt_claim(jwt, "signedDate");
    double ms;

    pin->markers = markers;
    if (pin->roots == NULL)
        pin->roots = root;
    if (date == NULL) /* an app transaction may have only this date */
        date = jwt_claim(jwt, "receiptCreationDate");
    if (date == NULL)
        return;
    ms = strtod(date, NULL); /* 0 unless it is a number, and no certificate is valid then */
    pin->time = ms > 0 && ms < last_ms ? (int64_t)(ms / 1000) : 0;
}

/* Returns the object that names the app. In a nested token, that is the whole payload. Customers
 * get such tokens on their devices, so one must never pass for a notification. */
static const char *find_subject(const struct jwt *jwt, bool nested)
{
    const char *subject = nested ? jwt->claims.data : NULL;

    for (size_t i = 0; i < ARRAY_LEN(subjects) && subject == NULL; i++)
        subject = jwt_claim(jwt, subjects[i]);
    return subject != NULL ? subject : "{}";
}

static const char *find_environment(const struct jwt *jwt, const char *subject)
{
    const char *environment = jsonpath_find(subject, "environment");

    if (subject == jwt_claim(jwt, "externalPurchaseToken"))
        return place_of(jsonpath_find(subject, "externalPurchaseId"), "\"SANDBOX") != NULL
                   ? sandbox
                   : production;
    return environment != NULL ? environment : jsonpath_find(subject, "receiptType");
}

const char *apple_claim(const struct jwt *jwt, const char *name, bool nested)
{
    if (strcmp(name, "environment") == 0)
        return find_environment(jwt, find_subject(jwt, nested));
    return text_has_word("bundleId appAppleId", name)
               ? jsonpath_find(find_subject(jwt, nested), name)
               : jwt_claim(jwt, name);
}

bool apple_checks_claim(const struct jwt *jwt, const char *name, bool nested)
{
    if (strcmp(name, "appAppleId") == 0 &&
        place_of(apple_claim(jwt, "environment", nested), sandbox) != NULL)
        return false;
    if (!nested || strcmp(name, "environment") == 0 || apple_claim(jwt, name, nested) != NULL)
        return true;
    /* A transaction must name its app. Renewal information never does. */
    return strcmp(name, "bundleId") == 0 && jwt_claim(jwt, "transactionId") != NULL;
}
