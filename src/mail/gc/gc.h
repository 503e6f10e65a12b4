#pragma once

/* Garbage collection: removes content that nothing refers to, and audits the content store.
 * README.md in this folder explains when content may be deleted, and the order of the checks. */

#include "mail/store/store.h"

/* Counts of stored content objects, by state. */
struct audit_report {
	uint64_t blobs;
	uint64_t live;     /* content of a message with a location, or with a hold */
	uint64_t waiting;  /* not live, and a collection candidate */
	uint64_t orphaned; /* neither live nor waiting, as after a crash before the commit */
	uint64_t left;     /* orphans that were filed as collection candidates */
	uint64_t suspect;  /* messages in use whose content is missing; audit only */
	/* A static text that says why orphan collection was refused, or NULL if it was not. */
	const char *refused;
};

/* An audit walks the content one page at a time, so that the caller can pace it. If `grace_us` is
 * 0, it only reports. Otherwise it is an orphan collection (tidy), which files orphans that were
 * stored more than `grace_us` ago as collection candidates. `grace_us` must then be well above
 * commit_settings.content_age_ms, the age up to which a commit accepts content. Only one thread at
 * a time may use an audit. */
struct audit;
struct audit *audit_begin(struct mail_store *store, uint64_t grace_us);
void audit_end(struct audit *audit);

/* Makes the audit collect orphans however many there are, also in an adopted store that is not
 * verified. A store with another installation's marker is still refused. */
void audit_force(struct audit *audit);

/* Where an audit continues. Zero it to start from the beginning. */
struct audit_position {
	struct uuid last;
	/* The second pass has begun. An audit then checks the messages. Orphan collection, which
	 * only counts in its first pass, then walks the content again and collects. */
	bool is_at_messages;
};

/* Processes the next page. *inout_at may come from any audit of the same stores. *ret_count is 0 at
 * the end of the walk. After an error the page may be repeated, because nothing was added to the
 * report. The report must hold the totals of the earlier pages, because orphan collection decides
 * by them whether to collect. It resets them for its second pass. */
MUST_CHECK struct error *audit_page(struct op *op, struct audit *audit,
	struct audit_position *inout_at, size_t *ret_count, struct audit_report *inout_report);

struct gc_request {
	uint64_t shards; /* bit mask */
	uint64_t grace_us;
	bool (*goes_on)(void *context);
	void *context;
	bool is_for_purged; /* only purged mail is collected */
};

/* Runs one round for the candidates of some shards: removes content that has been unreferenced for
 * at least `grace_us`, and counts it in *ret_removed. A candidate that fails is deferred to the
 * next round and does not block the others; the first such error is returned. If `goes_on` is not
 * NULL and returns false, all remaining candidates are deferred. Other nodes may work on the same
 * shards. */
MUST_CHECK struct error *mail_store_collect_shards(struct op *op, struct mail_store *store,
	const struct gc_request *request, size_t *ret_removed);
