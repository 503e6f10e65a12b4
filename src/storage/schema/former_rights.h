#pragma once

/* Changes of ACLs that a procedure may have to take back, from feature level 9. Partition: the
 * user whom the procedure is about. */

#include "storage/schema/keys.h"

enum former_rights_kind { FORMER_RIGHTS_GIVEN, FORMER_RIGHTS_EARLIER };

/* Access that the user has given in another account's folder. Row key: the folder, the grantee,
 * and the rights with `is_negative` as the highest bit. */
struct given_rights {
	struct uuid owner, mailbox, grantee;
	struct slice path, name; /* the folder's path and the grantee's name at that time */
	uint32_t rights;
	uint8_t is_negative; /* the user has removed these rights from a negative entry */
	uint64_t at_us;
};

/* What a colleague could do in a leaver's folders before the leaver's mailbox was handed over. Row
 * key: the colleague. */
struct earlier_share {
	struct slice folders; /* for each folder, its id and the rights as a varint */
};

extern const struct table former_rights_table;
extern const struct row_type given_rights_row, earlier_share_row;
