#pragma once

/* Hooks for the sources of nondeterminism: time, randomness, waiting and locking. They are NULL in
 * a server. The simulation sets them before anything else runs, and runs every client as a fiber on
 * one thread. */

#include "base/macros.h"

/* Bugs that the simulation plants to show that it finds them. They are compiled only into builds
 * with a sanitizer. */
enum planted_bug {
	BUG_NONE,
	BUG_LOST_PROJECTION,    /* `applied` moves although a row was not written */
	BUG_DOUBLED_UID,        /* UIDNEXT is sometimes not raised */
	BUG_GUESSED_OUTCOME,    /* an uncertain commit is treated as failed */
	BUG_SKIPPED_FSYNC,      /* a crash of the engine loses commits that were acknowledged */
	BUG_TRIMMED_EARLY,      /* log rows are trimmed without having been copied */
	BUG_TRIMMED_APPLIED,    /* applied log rows are trimmed without a copy */
	BUG_TORN_HEAD,          /* heads are read non-serially, and not checked for gaps */
	BUG_HASTY_VERDICT,      /* an unchanged MODSEQ is taken to mean "not applied" */
	BUG_RESENT_CAS,         /* a failed CAS is sent again without being resolved */
	BUG_APPLIED_ALONE,      /* newer changes are applied without the oldest one */
	BUG_FORGOTTEN_LOCATION, /* content is removed although another location uses it */
	BUG_LATE_COMMIT,        /* a commit is sent however old its content is */
	BUG_MIXED_BATCH,        /* a trim also deletes the row that its CAS inserts */
	/* This needs the scenarios that file mail. */
	BUG_SPLIT_LOCATIONS, /* a move is written in parts, and the collector trusts them */
	/* These need the scenarios with failover. */
	BUG_KEPT_UIDVALIDITY, /* a takeover keeps the folders' UIDVALIDITYs */
	BUG_MERGED_OPEN,      /* an old generation is merged from the copy, not from its home */
	BUG_TAKEN_TWICE,      /* a later merge pass takes messages again */
	BUG_CONTENT_UNSENT,   /* content written during a cut never reaches the other data centre */
	BUG_COUNT,
};

struct world_hooks {
	uint64_t (*monotonic_ns)(void);
	uint64_t (*realtime_us)(void);
	void (*random_bytes)(void *bytes, size_t len);
	/* Lets other fibers run; returns when this one is scheduled again. */
	void (*yield)(void);
	/* As yield, but not before the monotonic clock has reached this. */
	void (*sleep_until)(uint64_t monotonic_ns);
	/* Optional; see BATCH_LIMIT. The same arguments always give the same result. */
	size_t (*limit)(const char *file, size_t usual);
	enum planted_bug planted;
};

extern const struct world_hooks *world_hooks;

static inline bool is_planted(enum planted_bug bug)
{
#ifdef HOLDFAST_PLANTED_BUGS
	return world_hooks && world_hooks->planted == bug;
#else
	return false;
#endif
}

/* The size of a page, batch or cache. The simulation lowers it to as little as 1, so that its small
 * accounts cross the limit. */
#ifdef HOLDFAST_PLANTED_BUGS
static inline size_t batch_limit_in(const char *file, size_t usual)
{
	return world_hooks && world_hooks->limit ? world_hooks->limit(file, usual) : usual;
}
#define BATCH_LIMIT(usual) batch_limit_in(__FILE__, usual)
#else
#define BATCH_LIMIT(usual) ((size_t)(usual))
#endif
