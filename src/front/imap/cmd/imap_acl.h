#pragma once

/* Arguments of the ACL commands (RFC 4314). Private to front/imap. */

#include "front/imap/parse/imap_parser.h"
#include "mail/store/folders/acl.h"

/* The letters of the rights, in the order of output. The last two are the obsolete rights of RFC
 * 4314 2.1.1. */
#define RIGHT_LETTERS 13
struct right_letter {
	char letter;
	unsigned right;
};
extern const struct right_letter right_letters[RIGHT_LETTERS];

struct acl_args {
	struct slice mailbox;
	struct slice identifier; /* as the client gave it */
	struct slice name;       /* the identifier without its leading dash */
	bool is_negative;
	enum acl_mode mode;
	unsigned rights;
};

/* Parses the arguments of DELETEACL or LISTRIGHTS, which have no rights, from the space before the
 * mailbox. */
MUST_CHECK struct error *imap_identifier_parse(
	struct op *op, struct imap_args *args, struct acl_args *ret_acl);
MUST_CHECK struct error *imap_setacl_parse(
	struct op *op, struct imap_args *args, struct acl_args *ret_acl);
