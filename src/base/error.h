#pragma once

/* A function that can fail returns a struct error, or NULL for success. The kind says what is known
 * about the outcome, and the chain of causes says why. An error lives in the arena of the operation
 * that made it. */

#include "base/arena.h"

enum error_kind {
	ERR_INVALID, /* the client's mistake; the message may be shown to it */
	ERR_DENIED,
	ERR_NOT_FOUND,
	ERR_EXISTS,
	ERR_LIMIT,       /* quota, size, rate */
	ERR_CONFLICT,    /* the condition was false: not applied; re-read and try again */
	ERR_UNAVAILABLE, /* refused; nothing was written */
	ERR_TIMEOUT,     /* a read or a wait timed out; nothing was written */
	ERR_UNCERTAIN,   /* a write may have been applied, or may be later: assume neither */
	ERR_CORRUPT,     /* stored data is damaged or inconsistent */
	ERR_CANCELLED,   /* the session or server stopped before anything was written */
	ERR_INTERNAL,    /* a bug in Holdfast */
	ERR_KIND_COUNT,
};

struct error {
	enum error_kind kind;
	const char *message;       /* what failed, in the words of this layer */
	const struct error *cause; /* why, in the words of the layer below */
	const char *file;
	int line;
};

const char *error_kind_name(enum error_kind kind);

/* Changes the kind of `err` in place, and returns `err`; NULL stays NULL. A kind describes the
 * operation of the layer that returns it, so a layer that knows more, or less, than the one below
 * must correct it. For example, an uncertain write of a dirty marker means that the commit was
 * certainly not sent, and a refused second write makes the pair uncertain. Take ERR_UNCERTAIN away
 * only if nothing that the caller asked for can have been applied. */
struct error *error_reclassify(struct error *err, enum error_kind kind);

/* Returns true if the failed write certainly had no effect. Check this before any cleanup that
 * deletes data. */
bool error_nothing_written(const struct error *err);

/* Returns true if the store gave no verdict: unavailable, timed out, cancelled or uncertain. An
 * uncertain write may have been applied, so use error_nothing_written() before you delete
 * anything. */
bool error_is_outage(const struct error *err);

/* True if trying again later may succeed, or if the outcome is unknown. False for NULL. */
bool error_is_temporary(const struct error *err);

/* "outer: inner: innermost", in the arena. */
const char *error_chain(struct arena *arena, const struct error *err);
