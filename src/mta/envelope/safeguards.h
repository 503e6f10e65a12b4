#pragma once

/* The settings that keep strangers from using this server to reach others. */

#include "base/setting.h"
#include "storage/schema/queue.h"

struct safeguards {
	bool withholds_junk;
	uint64_t returned_bytes_max;
};

extern struct safeguards safeguards;
extern const struct setting safeguard_settings[];

/* May the mail be forwarded to another server? Forwarding gives the mail our envelope sender, so we
 * vouch for it. `flags` is a set of enum queue_mail_flag. */
static inline bool mail_may_be_forwarded(unsigned flags)
{
	return !safeguards.withholds_junk || !(flags & (QUEUE_IS_JUNK | QUEUE_HAS_FORGED_AUTHOR));
}

/* May a report or an automatic reply go to the envelope sender? */
static inline bool mail_may_be_answered(unsigned flags)
{
	return !(flags & QUEUE_HAS_FORGED_SENDER);
}
