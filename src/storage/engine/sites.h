#pragma once

/* What this node knows of the data centres ("sites"): their numbers, their states, and which of
 * them respond. docs/design/data-centres.md describes the states. Thread-safe. An engine without
 * data centres has NULL for its sites. Every function accepts that, and then behaves as if there
 * were one data centre. */

#include "base/slice.h"

#define SITES_MAX 16
#define SITE_NAME_MAX 63

enum site_state { SITE_IN, SITE_OUT, SITE_RETURNED, SITE_REMOVED };

struct sites;

struct site {
	const char *name; /* valid as long as struct sites is */
	enum site_state state;
	bool is_configured; /* the data centre is in this node's cassandra.replication */
	bool answers;
	bool is_draining;
	/* The data centre that takes over this one's accounts while this one is out of service,
	 * removed or draining. */
	unsigned heir;
	uint64_t since_us; /* when the current state began; 0: it has never changed */
};

void sites_free(struct sites *sites);

unsigned sites_count(struct sites *sites);
unsigned sites_local(struct sites *sites);
struct site sites_get(struct sites *sites, unsigned number);
bool sites_find(struct sites *sites, struct slice name, unsigned *ret_number);
const char *site_state_name(enum site_state state);

/* Has there ever been a second data centre? Only then can an account be anywhere but here. */
static inline bool sites_are_several(struct sites *sites)
{
	return sites_count(sites) > 1;
}

/* Returns true if the data centre is out of service or removed, so that its accounts must be taken
 * over. It is always false for the node's own data centre. */
bool sites_is_lost(struct sites *sites, unsigned number);

/* Returns the data centre that takes over the accounts of `number` if that is lost or draining, and
 * otherwise `number` itself. */
unsigned sites_heir(struct sites *sites, unsigned number);

/* Lists the data centres that a DURABLE_EVERYWHERE write must reach, the local one first, and
 * returns their number. */
size_t sites_required(struct sites *sites, const char *ret_names[static SITES_MAX]);

bool sites_any_is_out(struct sites *sites);

/* Is every data centre either fully in service (SITE_IN) or removed? One that has returned, but has
 * not rejoined yet, is neither. */
bool sites_are_settled(struct sites *sites);

/* Returns true if a data centre that DURABLE_EVERYWHERE writes need is known to be unreachable. */
bool sites_are_cut(struct sites *sites);

/* Was the local data centre left out of DURABLE_EVERYWHERE writes since its last full repair? Then
 * reads go through *ret_via, or, if that is NULL, to a quorum of every data centre. */
bool sites_lack_local_rows(struct sites *sites, const char **ret_via);

/* Returns a digest of the known orders. It changes with every order, and is 0 while there is
 * none. */
uint64_t sites_digest(struct sites *sites);

/* Like sites_digest(), but the result also changes when a data centre is added to this node's
 * configuration. */
uint64_t sites_work_digest(struct sites *sites);

/* Records that a write has succeeded without reaching every data centre. Times are by
 * clock_boottime_ns(). */
void sites_note_local_write(struct sites *sites);
bool sites_wrote_locally_since(struct sites *sites, uint64_t since_ns);

/* The maildrop messages that this node has stored in only one data centre: engine/unsent.h. */
void sites_count_unsent_message(struct sites *sites);
void sites_forget_unsent_messages(struct sites *sites);
uint64_t sites_unsent_messages(struct sites *sites);
