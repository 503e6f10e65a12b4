#pragma once

/* Reads the UIDs and POP3 UIDLs of a Maildir folder from Dovecot's dovecot-uidlist, in the versions
 * 1 and 3. Pure. */

#include "base/hash_map.h"
#include "base/op.h"

#define UIDLIST_FILE "dovecot-uidlist"
#define UIDLIST_MAX MIB(512)
/* Dovecot's default for pop3_uidl_format. */
#define UIDL_FORMAT_DEFAULT "%08Xu%08Xv"

struct uidlist_entry {
	uint32_t uid;
	struct slice uidl; /* empty unless Dovecot has saved the UIDL */
};

struct uidlist {
	uint32_t uidvalidity, uidnext;
	struct hash_map
		entries; /* by the unique part of the file name; the caller initialises it */
};

/* ERR_INVALID names the line. The entries borrow from `text`. */
MUST_CHECK struct error *uidlist_parse(struct op *op, struct slice text, struct uidlist *list);

/* Expands a pop3_uidl_format with %u, %v and %f. %u and %v may have a width, such as 08, and X for
 * hexadecimal. Returns false if the format has another variable. */
bool uidl_expand(struct arena *arena, struct slice format, uint32_t uidvalidity, uint32_t uid,
	struct slice file_name, struct slice *ret_uidl);
