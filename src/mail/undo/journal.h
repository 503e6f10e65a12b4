#pragma once

/* Reads an account's log as sentences: who did what, and when. */

#include "base/hash_map.h"
#include "mail/undo/actors.h"
#include "mail/undo/change.h"

#define JOURNAL_TITLES_MAX 5

struct journal_filter {
	uint64_t since_us, until_us; /* since_us <= time < until_us; 0: no limit */
	struct slice by;             /* only changes by this actor: see actor_matches() */
	struct slice folder;  /* only this folder and those below it, by its name at the time */
	struct slice subject; /* a message must have these words in its subject or sender */
	struct slice viewer;  /* who reads the journal: see actor_as_seen_by() */
	/* If not NULL, only this other user's changes are listed, in folders that the user may
	 * still read. */
	const struct acl_user *guest;
	struct slice guest_login;
	/* If not NULL, only the changes that added or removed a message whose id is a key of this
	 * map are listed. A restored message is matched by its former id. */
	const struct hash_map *messages;
	size_t limit; /* a change is never split, so there may be a few more */
};

/* The list ends with NULL. */
extern const char *const journal_action_names[];

struct journal_event {
	uint64_t at_us;
	struct actor actor;
	const char *action;
	struct slice folder, target; /* `target` is set for a move or a rename */
	uint64_t message_count;
	struct message_title titles[JOURNAL_TITLES_MAX];
	size_t title_count;
	struct message_id *ids; /* the ids that are in filter->messages, instead of the titles */
	size_t id_count;
	const char *text; /* what the actor did: "deleted 2 messages from INBOX" */
};

struct journal_page {
	struct journal_event *events; /* the newest first */
	size_t count;
	bool has_more;
	/* If not 0, the log was read to its end, and has nothing before this time. */
	uint64_t begins_us;
};

MUST_CHECK struct error *account_journal(struct op *op, struct mail_store *store,
	struct account_id account, const struct journal_filter *filter,
	struct journal_page *ret_page);
