#pragma once

/* Access control lists (RFC 4314): rights, their encoding and their evaluation. */

#include "base/buf.h"
#include "base/op.h"
#include "schema/ids.h"

enum right {
	RIGHT_LOOKUP = 1 << 0,      /* l */
	RIGHT_READ = 1 << 1,        /* r */
	RIGHT_SEEN = 1 << 2,        /* s */
	RIGHT_WRITE = 1 << 3,       /* w */
	RIGHT_INSERT = 1 << 4,      /* i */
	RIGHT_POST = 1 << 5,        /* p */
	RIGHT_CREATE = 1 << 6,      /* k */
	RIGHT_DELETE = 1 << 7,      /* x: the mailbox */
	RIGHT_DELETE_MAIL = 1 << 8, /* t: \\Deleted */
	RIGHT_EXPUNGE = 1 << 9,     /* e */
	RIGHT_ADMIN = 1 << 10,      /* a */
};
#define RIGHTS_ALL 0x7ffU
#define RIGHTS_OF_FLAGS (RIGHT_SEEN | RIGHT_WRITE | RIGHT_DELETE_MAIL)
/* RFC 5464 3.3: who has one of them, and may look the mailbox up, may read its entries. */
#define RIGHTS_OF_METADATA (RIGHT_READ | RIGHT_SEEN | RIGHT_WRITE | RIGHT_INSERT | RIGHT_POST)

/* Names of one list, and its bytes: it is written with each change of its mailbox. */
#define ACL_ENTRIES_MAX 100
#define ACL_BYTES_MAX KIB(8)

struct acl_entry {
	struct account_id account; /* nil: anyone */
	struct slice name;         /* as it was called then */
	bool is_negative;          /* these rights are taken away */
	unsigned rights;
};

struct acl {
	struct acl_entry *entries;
	size_t count;
};

struct slice acl_encode(struct arena *arena, const struct acl *acl);
bool acl_decode(struct arena *arena, struct slice bytes, struct acl *ret_acl);

/* What is given to somebody by name and to anyone, without what is taken away by either. */
unsigned acl_rights_of(const struct acl *acl, struct account_id who);

/* The same of a list as it is stored. */
MUST_CHECK struct error *acl_rights(
	struct op *op, struct slice acl, struct account_id who, unsigned *ret_rights);

MUST_CHECK struct error *acl_read(struct op *op, struct slice bytes, struct acl *ret_acl);
