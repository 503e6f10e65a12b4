#pragma once

/* The model's internals: replicas, messages to them, and the coordinator that sends those. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "testing/engine_model.h"
#include "storage/engine/stored_key.h"

#define MODEL_MAX (MODEL_CENTRES_MAX * MODEL_REPLICAS_MAX)

struct model_row {
	struct slice key; /* stored_key() */
	struct slice value;
	uint64_t version; /* for a CAS, its ballot */
	uint64_t expires_us;
	bool is_deleted;
};

struct model_rows {
	struct model_row *items; /* ascending by key */
	size_t count;
	size_t capacity;
};

/* Rows of one partition that reach a replica together. A batch owns its rows, and is
 * reference-counted. */
struct model_batch {
	size_t references;
	struct slice partition; /* the stored key of its static row */
	size_t count;
	struct model_row rows[];
};

struct paxos_state {
	uint64_t promised;
	uint64_t accepted;
	struct model_batch *accepted_batch;
	uint64_t committed;
	struct model_batch *committed_batch;
};

struct model_replica {
	unsigned centre;
	enum model_health health;
	struct model_rows rows;
	struct hash_map paxos; /* partition -> struct paxos_state */
};

enum message_kind {
	MESSAGE_MUTATE,
	MESSAGE_PREPARE,
	MESSAGE_ACCEPT,
	MESSAGE_COMMIT,
	MESSAGE_READ,
};

struct model_message {
	enum message_kind kind;
	struct model_replica *target;
	struct model_batch *batch; /* borrowed; a delayed message takes a reference */
	uint64_t ballot;
	struct slice partition; /* PREPARE */
	/* The reply: a copy of the Paxos state with references to its batches, or rows in
	 * `arena`. */
	struct paxos_state *ret_state;
	struct arena *arena;
	struct slice low, high;
	struct model_rows *ret_rows;
};

enum reply { REPLY_NONE, REPLY_YES, REPLY_NO };

/* The CAS that a paused coordinator will resume. */
struct model_cas {
	const struct table *table;
	bool must_exist;
	struct slice expected;
	struct model_batch *batch; /* owned */
	enum level serial_level;
	enum level commit_level;
	unsigned centre;
};

struct model_late {
	struct model_message message;
	unsigned from_centre;
	struct model_cas *cas; /* if not NULL, this is a paused coordinator instead of a message */
};

struct model {
	struct mutex lock; /* guards the members below */
	size_t references;
	unsigned centres;
	unsigned replica_count;
	struct model_replica replicas[MODEL_MAX];
	uint64_t repaired_us;
	bool is_cut;
	struct model_rates rates;
	uint64_t random;
	uint64_t ballot;
	struct model_late *late;
	size_t late_count;
	size_t late_capacity;
};

struct model_store {
	struct replicated store;
	struct model *model;
	unsigned centre;
	bool is_down;
	void (*step)(void *context);
	void *step_context;
};

/* One request that a coordinator is processing. */
struct model_call {
	struct model *model;
	struct model_store *store; /* NULL: resumed after a pause, with no client waiting */
	struct op *op;
	unsigned centre;
	unsigned messages_left; /* until the coordinator stops; 0: it never does */
	bool is_stopped;
};

/* How many replicas have answered, by data centre. */
struct model_tally {
	unsigned by_centre[MODEL_CENTRES_MAX];
};

/* ---- engine_model_replica.c ---- */

struct model_batch *model_batch_new(struct slice partition, size_t count);
void model_batch_set(struct model_batch *batch, size_t index, const struct mutation *mutation,
	struct slice key, uint64_t now_us);
struct model_batch *model_batch_ref(struct model_batch *batch);
void model_batch_unref(struct model_batch *batch);

/* The higher version wins. At equal versions a delete wins, and then the larger value. */
bool model_row_wins(const struct model_row *a, const struct model_row *b);
bool model_row_is_live(const struct model_row *row);

void model_copy_rows(const struct model_replica *from, struct model_replica *to);
void model_replica_done(struct model_replica *replica);

/* Makes the target replica process the message. */
enum reply model_deliver(const struct model_message *message);

/* Merges the replicas' copies, keeping the winning row for each key. */
struct model_rows model_merge(
	struct arena *arena, const struct model_rows *copies, size_t copy_count);

/* Returns the rows of `merged` that `copy` lacks or has in an older version. */
struct model_rows model_missing(
	struct arena *arena, const struct model_rows *merged, const struct model_rows *copy);

/* ---- engine_model.c ---- */

uint64_t model_random(struct model *model); /* the caller holds model->lock */
bool model_happens(struct model *model, unsigned per_thousand);
unsigned model_below(struct model *model, unsigned bound); /* takes model->lock */

bool model_suffices(const struct model *model, unsigned centre, enum level level,
	const struct model_tally *tally);
bool model_is_alive(const struct model_call *call, enum level level);
enum reply model_send(struct model_call *call, const struct model_message *message);
void model_keep_cas(struct model *model, const struct model_cas *cas);
struct model_cas *model_cas_copy(const struct model_cas *cas);
void model_cas_free(struct model_cas *cas);

/* ---- engine_model_paxos.c ---- */

/* If the failure code is FAILURE_NONE, the CAS was applied unless *ret_conflict is set. */
void model_paxos_cas(struct model_call *call, const struct model_cas *cas,
	struct failure *ret_failure, bool *ret_conflict, struct slice *ret_current);

void model_paxos_read(struct model_call *call, enum level level, struct slice partition,
	struct slice low, struct slice high, struct failure *ret_failure,
	struct model_rows *ret_rows);
