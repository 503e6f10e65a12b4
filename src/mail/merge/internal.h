#pragma once

/* What the files of mail/merge share. */

#include "storage/commit/homes.h"
#include "storage/commit/pins.h"
#include "storage/engine/sites.h"
#include "mail/merge/merge.h"
#include "mail/store/internal.h"

/* ---- pass.c ---- */

struct source_folder {
	struct mailbox_id id;
	struct account_mailbox row;
};

/* The source of a merge: a generation of the account that a failover has replaced. It includes what
 * the old home committed after the failover. */
struct source {
	struct account_id pin;
	uint32_t generation;
	struct account_static state;
	struct source_folder *folders; /* ascending by id; includes deleted folders */
	size_t folder_count;
	struct head_intent *outbox; /* the outbox entries: mail/store/outbox.h */
	size_t outbox_count;
};

/* Fills in the state and the folders, in the arena. */
MUST_CHECK struct error *source_read(
	struct op *op, struct mail_store *store, struct source *source);

/* Reads the messages of a folder from `*inout_uid` on. A page has a few hundred at most, and may be
 * empty although more follow. `*inout_uid` advances past the page, and the folder ends at its
 * UIDNEXT. */
MUST_CHECK struct error *source_page(struct op *op, struct mail_store *store,
	const struct source *source, const struct source_folder *folder, uint32_t *inout_uid,
	struct message **ret_messages, size_t *ret_count);

/* These values are stored, so they must not change. */
enum pass_kind { PASS_FIRST = 1, PASS_SALVAGE = 2, PASS_CLOSED = 3 };

struct pass {
	enum pass_kind kind;
	const struct source *source;
	/* A pin (commit/pins.h) of the generation that receives the messages. */
	struct account_id target;
	struct account_id target_id; /* the target's generation_id() */
	uint64_t until_ns;           /* when the pass stops with ERR_TIMEOUT; 0: never */
	/* Results. They include the work that other nodes have done on this pass. */
	uint64_t seen, taken;
	bool has_committed; /* this call has made a commit */
};

/* Runs the pass to its end. On success, the projections of the target's log are written. */
MUST_CHECK struct error *pass_run(struct op *op, struct mail_store *store, struct pass *pass);

/* Returns the id of the folder in `generation` that corresponds to `folder` of the previous
 * generation. */
struct mailbox_id successor_folder(struct account_id generation, struct mailbox_id folder);

/* ---- salvage.c ---- */

/* Pins this data centre's data of a generation whose home is unreachable. Without `takes_all` it
 * uses only the generation's account_copy, if that exists. ERR_NOT_FOUND: this data centre has no
 * data of the generation. */
MUST_CHECK struct error *source_pin_local(struct op *op, struct mail_store *store,
	struct account_id account, const struct generation *generation, bool takes_all,
	struct source *ret_source);

/* ---- takeover.c ---- */

/* Finds the data centre that must take the account over, or finish doing so. */
MUST_CHECK struct error *takeover_find_heir(struct op *op, struct engine *engine,
	struct account_id account, const struct account_homes *homes, bool *ret_is_needed,
	unsigned *ret_heir);

/* Takes the account over, or does nothing if it needs no takeover. `until_ns` is as in struct
 * pass. */
MUST_CHECK struct error *takeover_run(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t until_ns);

/* ---- late_changes.c ---- */

struct dropped {
	uint64_t flags, removals, copies, folders;
	uint64_t revoked; /* ACL entries that lost rights in the live generation */
};

/* Handles the changes that the source generation made after `modseq`, other than new mail. The call
 * can be repeated. */
MUST_CHECK struct error *late_changes_merge(struct op *op, struct mail_store *store,
	struct account_id account, const struct account_homes *homes, const struct source *source,
	uint64_t modseq, struct dropped *ret_dropped);

/* Adds the entries of the source's outbox that the account lacks. Returns how many. */
size_t plan_outbox_of(struct commit_plan *plan, const struct source *source);

/* ---- leftovers.c ---- */

/* Deletes the rows of a merged generation's folders. Its content and its documents are left to
 * garbage collection. */
MUST_CHECK struct error *delete_leftovers(struct op *op, struct mail_store *store,
	struct account_id account, const struct source *source);
