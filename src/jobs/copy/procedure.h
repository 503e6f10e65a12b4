#pragma once

/* Runs a whole copy: it begins or continues it, proves the target, and switches over. The caller
 * opens the stores, and does what depends on the settings and on processes. */

#include "jobs/copy/copy.h"
#include "jobs/copy/retire.h"
#include "mail/store/store.h"

enum copy_goal {
	COPY_CATCH_UP, /* the command `store copy` */
	COPY_SWITCH,   /* the command `store switch` */
	COPY_IMPORT,   /* `schema import`: the target may serve, and the source is not retired */
};

struct copy;

struct copy_host {
	/* Sends a request to the running source. */
	struct error *(*ask_server)(
		struct op *op, struct copy *copy, struct copy_message *inout_message);
	/* Stops the running source, and opens its store as `source`. */
	struct error *(*stop_server)(struct op *op, struct copy *copy);
	/* Marks the target as incomplete, and removes its rows. */
	struct error *(*empty_target)(struct op *op, struct copy *copy);
	/* Records what the target needs (store_record.h), and runs the checks that a server runs
	 * when it starts. */
	struct error *(*check_start)(struct op *op, struct copy *copy);
	/* Returns the error for a need that the new settings lack. */
	struct error *(*explain_need)(struct op *op, struct slice need);

	void (*announce)(struct copy *copy, const char *stage);
	void (*report)(void *copy, const char *text);
	/* NULL if no progress is shown. The items are then not counted beforehand. */
	void (*show_progress)(struct copy *copy, const char *text);
};

/* The arguments and results of a copy. All members are borrowed. */
struct copy {
	const struct copy_host *host;
	enum copy_goal goal;
	bool is_logged; /* the source keeps a change log */
	struct store_freeze freeze;

	/* If source.engine is NULL, requests go through ask_server. */
	struct copy_end source;
	struct blob_store *source_keys; /* decrypts with the keys of the old settings */

	struct copy_end target;
	struct mail_store *mails;  /* the target as a server would read it */
	struct blob_store *stored; /* the target's content, below compression and encryption */
	struct blob_owner *owner;  /* of the target's bucket; may be NULL */
	/* The needs that the target's settings meet; the content store is first. */
	struct store_needs provided;
	bool has_lost_commits; /* a failover may have lost commits, so the copy begins again */

	/* Results, also after an error. */
	bool has_record;       /* the source has recorded its needs */
	bool has_stopped;      /* this run has stopped the source's nodes */
	bool was_switched;     /* an earlier run has finished the switch, so this one did nothing */
	bool may_share_bucket; /* an import's content may be in the source's bucket */
	struct store_state state;
	struct copy_counts written, verified, changed;
	uint64_t lost; /* content that the old store lacks or has damaged */
};

/* Runs the copy. After an interruption, another call continues the copy or begins it again. */
MUST_CHECK struct error *copy_run(struct op *op, struct copy *copy);
