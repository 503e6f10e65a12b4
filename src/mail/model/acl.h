#pragma once

/* Access control lists (RFC 4314): rights, their encoding and their evaluation. */

#include "base/buf.h"
#include "base/op.h"
#include "storage/schema/ids.h"

enum right {
	RIGHT_LOOKUP = 1 << 0,      /* l */
	RIGHT_READ = 1 << 1,        /* r */
	RIGHT_SEEN = 1 << 2,        /* s */
	RIGHT_WRITE = 1 << 3,       /* w */
	RIGHT_INSERT = 1 << 4,      /* i */
	RIGHT_POST = 1 << 5,        /* p */
	RIGHT_CREATE = 1 << 6,      /* k */
	RIGHT_DELETE = 1 << 7,      /* x: delete the mailbox */
	RIGHT_DELETE_MAIL = 1 << 8, /* t: \\Deleted */
	RIGHT_EXPUNGE = 1 << 9,     /* e */
	RIGHT_ADMIN = 1 << 10,      /* a */
	/* The next two rights exist from feature level 3 on. They have no IMAP letter, so no IMAP
	 * or JMAP client can grant them. */
	RIGHT_WHOLE_ACCOUNT =
		1 << 11, /* the folder is subscribed; on INBOX, new folders inherit the entry */
	RIGHT_SEND_AS = 1 << 12, /* on INBOX: may send with the owner's addresses */
	/* This bit grants nothing. It marks an entry that hands a leaver's mail over to a
	 * colleague, and that ends when the leaver is enabled again. It exists from feature level 9
	 * on. */
	RIGHT_UNTIL_RETURN = 1 << 13,
};
#define RIGHTS_ALL 0x7ffU
#define RIGHTS_OF_FLAGS (RIGHT_SEEN | RIGHT_WRITE | RIGHT_DELETE_MAIL)
/* Any of these rights, together with RIGHT_LOOKUP, allows reading the mailbox's metadata (RFC 5464
 * 3.3). */
#define RIGHTS_OF_METADATA (RIGHT_READ | RIGHT_SEEN | RIGHT_WRITE | RIGHT_INSERT | RIGHT_POST)

/* Limits on one ACL, which is rewritten with every change of its mailbox's row. */
#define ACL_ENTRIES_MAX 100
#define ACL_BYTES_MAX KIB(8)

struct acl_entry {
	struct account_id account; /* an account or a group; nil: anyone */
	struct slice name;         /* the name when the entry was written */
	bool is_negative;          /* these rights are denied */
	unsigned rights;
};

struct acl {
	struct acl_entry *entries;
	size_t count;
};

/* A group's id is a name-based UUID (version 5). An account's is time-based. */
struct account_id acl_group_id(const uint8_t hash[static 16]);
bool acl_is_group(struct account_id id);

struct acl_groups {
	const struct account_id *ids;
	size_t count;
};

/* The user for whom an ACL is evaluated. */
struct acl_user {
	struct account_id account;
	struct acl_groups groups;
	bool is_barred; /* no entry applies to the user, not even the one for "anyone" */
};

struct slice acl_encode(struct arena *arena, const struct acl *acl);
bool acl_decode(struct arena *arena, struct slice bytes, struct acl *ret_acl);

/* The rights that one entry grants or denies; 0 if the ACL has no such entry. */
unsigned acl_entry_rights(const struct acl *acl, struct account_id grantee, bool is_negative);

/* The rights of the user, the user's groups and anyone, minus the negative rights of all these. */
unsigned acl_rights_of(const struct acl *acl, struct acl_user who);

/* As acl_rights_of(), for an encoded ACL. */
MUST_CHECK struct error *acl_rights(
	struct op *op, struct slice acl, struct acl_user who, unsigned *ret_rights);

MUST_CHECK struct error *acl_read(struct op *op, struct slice bytes, struct acl *ret_acl);
