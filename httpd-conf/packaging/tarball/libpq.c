/* Debian's libpq.a references Kerberos and LDAP, which make dist does not link. These stubs always
 * fail. libpq calls them to look for a ticket on each connection, and when the connection string
 * or the server requests them. */
#include <stddef.h>

#define GSS_FAILURE (13U << 16) /* RFC 2744, 3.9.1 */
#define GSS(name)                                                                                  \
    unsigned name(void);                                                                           \
    unsigned name(void)                                                                            \
    {                                                                                              \
        return GSS_FAILURE;                                                                        \
    }
#define LDAP(name)                                                                                 \
    void *name(void);                                                                              \
    void *name(void)                                                                               \
    {                                                                                              \
        return NULL;                                                                               \
    }

extern const void *const GSS_C_NT_HOSTBASED_SERVICE;
const void *const GSS_C_NT_HOSTBASED_SERVICE = NULL;

GSS(gss_acquire_cred)
GSS(gss_delete_sec_context)
GSS(gss_display_status)
GSS(gss_import_name)
GSS(gss_init_sec_context)
GSS(gss_release_buffer)
GSS(gss_release_cred)
GSS(gss_release_name)
GSS(gss_unwrap)
GSS(gss_wrap)
GSS(gss_wrap_size_limit)

LDAP(ldap_init) /* without its result nothing below is called */
LDAP(ldap_count_entries)
LDAP(ldap_err2string)
LDAP(ldap_first_entry)
LDAP(ldap_get_values_len)
LDAP(ldap_msgfree)
LDAP(ldap_result)
LDAP(ldap_search_st)
LDAP(ldap_set_option)
LDAP(ldap_simple_bind)
LDAP(ldap_unbind)
LDAP(ldap_value_free_len)
