#pragma once

/* The finished runs at a destination. A run exists from the moment that its manifest does. */

#include "jobs/backup/record.h"
#include "jobs/backup/store.h"

/* The facts about a run that are encoded in its manifest's name. */
struct run_name {
	const char *object;
	uint32_t number;
	struct uuid id;
	bool is_complete;
	bool is_own; /* the run is recorded as this installation's; set by backup_survey() */
};

struct run_list {
	struct run_name *items; /* the oldest first */
	size_t count;
};

MUST_CHECK struct error *runs_list(
	struct op *op, struct backup_store *store, struct run_list *ret_runs);

/* Returns the last complete run, or NULL if there is none. */
const struct run_name *runs_last_complete(struct run_list runs);

const struct run_name *runs_find(struct run_list runs, struct uuid id);

/* `ids` is a sequence of run ids. */
bool run_ids_contain(struct slice ids, struct uuid id);

const char *run_manifest_name(struct arena *arena, const struct backup_run *run);

/* Returns the prefix for the names of the run's objects other than its manifest. */
const char *run_prefix(struct arena *arena, uint32_t number, struct uuid id);

struct run_manifest {
	struct backup_run run;
	struct backup_segment *segments;
	struct backup_pack *packs;
	struct slice *problems;
	size_t segment_count, pack_count, problem_count;
};

/* ERR_INVALID: the manifest needs an encryption key that is not configured, or has a newer format,
 * which is then in ret_manifest->run.format. */
MUST_CHECK struct error *run_manifest_read(struct op *op, struct backup_store *store,
	const char *object, struct run_manifest *ret_manifest);

/* Reads the manifest of the run with this number, or of the newest run if `number` is 0.
 * ERR_NOT_FOUND: there is no such run. */
MUST_CHECK struct error *run_manifest_choose(struct op *op, struct backup_store *store,
	uint32_t number, struct run_manifest *ret_manifest);

MUST_CHECK struct error *run_plan_read(
	struct op *op, struct backup_store *store, const char *object, struct backup_run *ret_run);

struct entry_list {
	struct backup_entry *items;
	size_t count;
};

MUST_CHECK struct error *segment_entries(struct op *op, struct backup_store *store,
	struct slice name, struct entry_list *ret_entries);

/* Returns a name for display: the account's address, its id if it has no address, or "the server's
 * tables". */
const char *entry_title(struct arena *arena, const struct backup_entry *entry);
