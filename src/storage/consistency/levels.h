#pragma once

/* Wraps a replicated store as a struct engine. It chooses each call's consistency level and retries
 * once at the fallback level. If the first attempt was uncertain and the retry fails, the result
 * stays uncertain. Thread-safe. */

#include "base/setting.h"
#include "storage/consistency/fallback.h"
#include "storage/engine/replicated.h"

struct levels_pair {
	enum level primary;
	enum level fallback; /* LEVEL_NONE: there is none */
};

struct levels_config {
	struct levels_pair kinds[FALLBACK_KIND_COUNT];
	/* The serial level for a CAS or serial read that one data centre decides. Those that
	 * several data centres decide use LEVEL_SERIAL. The serial level has no fallback. */
	enum level serial;
	/* Timeout of a probe, and of a first attempt that can be retried at the fallback level.
	 * Such an attempt also gets at most half of the operation's remaining time. */
	uint64_t attempt_timeout_ms;
	struct uuid node_id; /* the partition of probe_table that the probes use */
};

/* Takes ownership of the store: closing the engine closes it. */
struct engine *levels_engine_new(struct replicated *store, const struct levels_config *config);

/* Sends the probes that are due, and returns when to call again (monotonic nanoseconds). UINT64_MAX
 * means that none is scheduled; a failure can change that at any time, so the background thread
 * should check again soon. */
uint64_t levels_probe(struct op *op, struct engine *engine);

struct levels_status {
	const char *kind; /* "read", "write", "delete" */
	enum level primary;
	enum level fallback;
	enum level in_force;
	enum fallback_pin pin;
	uint64_t in_force_ms;   /* time since the level took effect */
	uint64_t next_probe_ms; /* from now; UINT64_MAX: none is planned */
	uint64_t failures;      /* switches to the fallback and failed probes since the start */
};

void levels_get_status(struct engine *engine, struct levels_status ret_status[FALLBACK_KIND_COUNT]);

/* Parses "read", "write" or "delete". */
bool levels_kind_by_name(struct slice name, enum fallback_kind *ret_kind);

/* Pins a level at an administrator's request. ERR_INVALID: the kind has no fallback. */
MUST_CHECK struct error *levels_pin(
	struct op *op, struct engine *engine, enum fallback_kind kind, enum fallback_pin pin);
void levels_release(struct engine *engine, enum fallback_kind kind);

/* ---- levels_settings.c ---- */

extern const struct setting levels_settings[];

/* Fills the configuration from the loaded settings, except for node_id. On ERR_INVALID,
 * *ret_setting names the faulty setting, for config_fault(). */
MUST_CHECK struct error *levels_config_read(
	struct op *op, struct levels_config *ret_config, const char **ret_setting);

/* The local data centre's name; NULL when it was not given. */
const char *levels_data_centre(void);

/* Whether the preset is pop3-multi-dc. */
bool levels_are_pop3_only(void);
