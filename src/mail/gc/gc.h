#pragma once

/* Garbage collection: removes content that nothing refers to, and audits the content store. */

#include "mail/store/store.h"

/* Every stored content, by what becomes of it. */
struct audit_report {
	uint64_t blobs;
	uint64_t live;       /* a message with a place refers to it */
	uint64_t waiting;    /* its last place has gone, reclaim will come */
	uint64_t orphaned;   /* neither: left by a crash between content and commit */
	uint64_t left;       /* orphaned, and now left to reclaim */
	uint64_t suspect;    /* messages with a place whose content is missing; not by tidy */
	const char *refused; /* why tidy collects nothing, a static text; NULL: it does */
};
MUST_CHECK struct error *mail_store_audit(
	struct op *op, struct mail_store *store, struct audit_report *ret_report);

/* As mail_store_audit, and leaves to reclaim what is nobody's since it was put `grace_us` ago or
 * longer: that must be well above the age at which a commit still takes content. */
MUST_CHECK struct error *mail_store_collect_orphans(struct op *op, struct mail_store *store,
	uint64_t grace_us, struct audit_report *ret_report);

/* The same page by page, for who has time. `grace_us` 0: only tell, as mail_store_audit. One thread
 * at a time. */
struct audit;
struct audit *audit_begin(struct mail_store *store, uint64_t grace_us);
void audit_end(struct audit *audit);

/* Collects orphans however many there are, also in an adopted store that is not verified. A store
 * with another installation's marker is still refused. */
void audit_force(struct audit *audit);

/* All zero: the start. */
struct audit_position {
	struct uuid last;
	/* The second pass has begun. An audit then checks the messages. Tidy, which only counts in
	 * its first pass, then walks the content again and collects. */
	bool is_at_messages;
};

/* Goes on from a position of any audit of the same stores. *ret_count 0: it was the end. After an
 * error the page may be repeated: nothing was added to the report. The report must hold the totals
 * of the earlier pages, because tidy decides by them; it resets them for its second pass. */
MUST_CHECK struct error *audit_page(struct op *op, struct audit *audit,
	struct audit_position *inout_at, size_t *ret_count, struct audit_report *inout_report);

/* Removes content that nothing refers to since `grace_us` ago or longer. Returns how many. What
 * cannot be dealt with is left for the next round, and does not keep others from their turn: the
 * error is then of the first such. `goes_on` false: so is all the rest; NULL: it does. */
MUST_CHECK struct error *mail_store_collect_garbage(struct op *op, struct mail_store *store,
	uint64_t grace_us, bool (*goes_on)(void *context), void *context, size_t *ret_removed);
