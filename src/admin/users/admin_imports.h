#pragma once

/* Shared by the routes that import one user and those that import a domain. */

#include "admin/admin_private.h"
#include "jobs/migrate/imap/import.h"

extern const char *const admin_import_securities[];

/* The fields of a request that say where the other server is, and which mailboxes are meant. */
/* clang-format off */
#define ADMIN_IMPORT_SERVER_FIELDS \
	{"host", ADMIN_TEXT, "The remote IMAP server", 0, 1, 255}, \
	{"port", ADMIN_NUMBER, "Default 993, or 143 without implicit TLS", ADMIN_OPTIONAL, 1, UINT16_MAX}, \
	{"security", ADMIN_TEXT, "Default tls; clear sends the password unencrypted", ADMIN_OPTIONAL, .choices = admin_import_securities}, \
	{"certificates", ADMIN_TEXT, "CA certificates in PEM format; default: the system's", ADMIN_OPTIONAL, 1, IMPORT_CA_MAX}
#define ADMIN_IMPORT_MAILBOX_FIELDS \
	{"into", ADMIN_TEXT, "A parent folder for all copied mailboxes", ADMIN_OPTIONAL, 1, 900}, \
	{"mailboxes", ADMIN_TEXTS, "Patterns for local mailbox names, with * and %; a leading ! excludes", ADMIN_OPTIONAL, 1, 1000}, \
	{"compare", ADMIN_BOOL, "Only compare the two servers; copy nothing", ADMIN_OPTIONAL}
/* clang-format on */

/* Reads the fields of the two macros above, except "compare". The result has no user and no
 * password. */
struct import_request admin_import_source(struct admin_request *request);
