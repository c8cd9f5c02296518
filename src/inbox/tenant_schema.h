/* tenant_schema.h: keeps tenants' events out of a schema that would not keep them apart. */
#ifndef HOOKONCE_TENANT_SCHEMA_H
#define HOOKONCE_TENANT_SCHEMA_H

#include "inbox/delivery.h"
#include "inbox/store_state.h"

/* ST_DB_SCHEMA, with d->conf_error set: the delivery is a tenant's, and the schema is too old. */
enum status tenant_schema_check(struct db *db, struct store_state *state,
                                struct delivery *d) MUST_CHECK;

#endif
