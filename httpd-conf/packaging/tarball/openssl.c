/* Keeps the bundled OpenSSL from reading the host's openssl.cnf. That file is written for the
 * host's OpenSSL: it may load the host's modules, or use settings that only Red Hat's knows, and
 * either makes every TLS connection fail. */
#include <openssl/crypto.h>

__attribute__((constructor)) static void ignore_host_configuration(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}
