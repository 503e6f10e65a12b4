#pragma once

/* One operation: a client's command, a request, a step of background work. First parameter of
 * everything that can fail, wait or allocate. Owned by one thread at a time. */

#include "base/actor.h"
#include "base/error.h"
#include "base/uuid.h"

struct op;

/* What an operation has to do that need not wait for what it asks of a store next. */
struct overlapped_work {
	void (*run)(struct op *op, void *context);
	void *context;
	bool asks_soon; /* the same store, before anybody else: both requests may go together */
	uint64_t deadline_ns; /* the operation's when it was given: a request's may be sooner */
};

/* How a request went out to a store with replicas. Static texts; NULL: there was none. */
struct op_sent {
	const char *kind;   /* "read", "write", "delete" */
	const char *level;  /* the consistency level */
	const char *failed; /* the level that it was tried at before, in vain */
	const char *serial; /* of a commit: the level that it was decided at */
};

/* Is told between the parts of what is done in many, on the operation's thread. */
struct op_progress {
	void (*part_done)(struct op_progress *watcher, uint64_t done);
};

struct op {
	struct arena arena;
	struct uuid id;           /* names the operation in logs and answers */
	uint64_t begun_ns;        /* monotonic clock */
	uint64_t deadline_ns;     /* monotonic clock; 0: none */
	const char *name;         /* static text: "imap FETCH", "sweeper" */
	bool allows_stale_read;   /* what it reads a client is shown; nothing is decided by it */
	bool accepts_cached_head; /* nothing that may have changed is shown: nobody is asked for
				     news */
	bool bypasses_cache;      /* whether content is there and whole is asked: no cache knows */
	bool may_not_wait;        /* its thread serves others: what would wait for a store fails */
	bool has_to_wait;         /* and something did */
	bool may_use_reserve;     /* it may write to a nearly full disk: engine/reserve.h */
	bool defers_takeover; /* it does not wait while an account is taken over by another home */
	bool refuses_copies;  /* it fails rather than read an account whose home is unreachable */
	bool reads_all_replicas; /* a read fails unless every replica answers */
	bool has_unsent_change;  /* result: a change has not reached every data centre */
	/* The data centre whose coordinators must take its requests; NULL: the engine chooses. */
	const char *via;
	struct overlapped_work *overlapped; /* NULL: none, or it is run */
	struct op_progress *watcher;        /* NULL: nobody wants to know how far it is */
	struct actor actor;
	struct op_sent sent; /* the last request */
};

void op_init(struct op *op, const char *name);
void op_done(struct op *op);

/* One look at an account serves all that an operation reads for a second. What was read since is to
 * be held against a later one: from here on nothing counts that was known before. */
void op_require_fresh_reads(struct op *op);

/* Nanoseconds left before the deadline; UINT64_MAX without one. */
uint64_t op_time_left_ns(const struct op *op);

/* Asked before anything that may wait for long: a store, or who has asked one. An error where the
 * operation may not: whoever began it does so again where it may, if has_to_wait is set. */
MUST_CHECK struct error *op_wait(struct op *op);

static inline void op_report_progress(struct op *op, uint64_t done)
{
	if (op->watcher)
		op->watcher->part_done(op->watcher, done);
}

/* Whoever is the first to wait for an answer runs the errand meanwhile: a store that is a network
 * away, once its requests are sent. Who gives it runs it himself afterwards, in case nobody had to
 * wait. Each errand is run once. */
void op_set_overlapped(struct op *op, struct overlapped_work *overlapped);
void op_run_overlapped(struct op *op);

struct error *op_error(struct op *op, enum error_kind kind, const char *file, int line,
	const char *format, ...) PRINTF_LIKE(5, 6);
struct error *op_error_wrap(struct op *op, const struct error *cause, const char *file, int line,
	const char *format, ...) PRINTF_LIKE(5, 6);

/* Copies an error, with its causes, into another operation's arena. */
struct error *op_error_copy(struct op *op, const struct error *err);

/* Frees everything allocated since the mark but the error, which is returned; it may be NULL. */
struct error *op_release(struct op *op, struct arena_mark mark, const struct error *err);

/* There is always an error: what a failed call did not write is never looked at. */
static inline struct error *op_error_certain(struct error *err)
{
	if (!err)
		__builtin_unreachable();
	return err;
}

#define op_fail(op, kind, ...) \
	op_error_certain(op_error((op), (kind), __FILE__, __LINE__, __VA_ARGS__))

/* Adds a line and keeps the kind. */
#define op_wrap(op, err, ...) \
	op_error_certain(op_error_wrap((op), (err), __FILE__, __LINE__, __VA_ARGS__))

#define TRY(call)                                \
	do {                                     \
		struct error *try_err_ = (call); \
		if (try_err_)                    \
			return try_err_;         \
	} while (0)

static inline void op_cleanup(struct op *op)
{
	op_done(op);
}

struct op_mode {
	bool *flag;
	bool before;
};

static inline struct op_mode op_mode_begin(bool *flag, bool value)
{
	const struct op_mode mode = {flag, *flag};
	*flag = value;
	return mode;
}

static inline void op_mode_end(const struct op_mode *mode)
{
	*mode->flag = mode->before;
}

/* Sets one of the operation's mode flags until the end of the enclosing block, so that no early
 * return leaves it set: OP_MODE(op, bypasses_cache, true). Never use it on a result such as
 * has_to_wait: restoring would lose it. */
#define OP_MODE(op, name, value)                                                          \
	__attribute__((cleanup(op_mode_end), unused)) const struct op_mode name##_mode_ = \
		op_mode_begin(&(op)->name, (value))

struct op_route {
	struct op *op;
	const char *via;
};

static inline struct op_route op_route_begin(struct op *op, const char *via)
{
	const struct op_route before = {op, op->via};
	op->via = via;
	return before;
}

static inline void op_route_end(const struct op_route *before)
{
	before->op->via = before->via;
}

/* Sets op->via until the end of the scope. */
#define ROUTE_VIA(op, name)                                                                  \
	__attribute__((cleanup(op_route_end), unused)) const struct op_route route_before_ = \
		op_route_begin((op), (name))

/* An operation that ends with its scope: AUTO_OP(op, "sweeper"); */
#define AUTO_OP(variable, op_name)                               \
	__attribute__((cleanup(op_cleanup))) struct op variable; \
	op_init(&variable, op_name)
