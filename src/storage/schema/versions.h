#pragma once

/* What an engine may assume about the versions of rows. */

#include "storage/schema/listing.h"
#include "storage/schema/message.h"

/* Is every version of this row a MODSEQ that its account has committed? Then a write that goes with
 * a commit's CAS is newer than the stored row: storage/consistency/README.md, invariant 9. */
static inline bool row_is_versioned_by_commits(const struct table *table, struct slice key)
{
	return table == &mailbox_message_table || table == &message_date_table ||
	       (table == &message_table && AT(key, 0) == MESSAGE_LOCATION);
}
