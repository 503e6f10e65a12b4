#pragma once

/* The context of one operation, such as a client's command, a request or a step of background work.
 * It is the first parameter of functions that can fail, wait or allocate. One thread owns it at a
 * time. */

#include "base/actor.h"
#include "base/error.h"
#include "base/uuid.h"

struct login_memo;
struct op;

/* Work that an operation can do while it waits for its next request to a store. */
struct overlapped_work {
	void (*run)(struct op *op, void *context);
	void *context;
	/* `run` soon sends a request to the store that the operation waits for, so the two requests
	 * may share a packet. */
	bool asks_soon;
	uint64_t deadline_ns; /* the operation's deadline at op_set_overlapped() */
};

/* The consistency levels of a request to a replicated store, as static strings. NULL means not
 * applicable. */
struct op_sent {
	const char *kind;   /* "read", "write", "delete" */
	const char *level;  /* the consistency level */
	const char *failed; /* the level of a failed first attempt */
	const char *serial; /* the serial level of a CAS */
};

/* Receives progress reports from work that has many parts. It is called in the operation's
 * thread. */
struct op_progress {
	void (*part_done)(struct op_progress *watcher, uint64_t done);
};

struct op {
	struct arena arena;
	struct uuid id;       /* identifies the operation in logs and responses */
	uint64_t begun_ns;    /* monotonic clock */
	uint64_t deadline_ns; /* monotonic clock; 0: none */
	const char *name;     /* static text: "imap FETCH", "sweeper" */
	/* Reads may fall back to a weaker consistency level, because their results are only
	 * displayed and nothing is decided by them. */
	bool allows_stale_read;
	/* The operation reads only data that cannot change, so it may use a cached head that was
	 * checked within the last 60 s. */
	bool accepts_cached_head;
	/* The caller reads held content and checks its size, so it needs no checksum. */
	bool accepts_no_checksum;
	/* The operator has stated that no other copy of the store runs: storage/copies/token.h. */
	bool is_only_copy;
	bool bypasses_cache; /* read content from the store, to check that it is intact */
	bool may_not_wait;   /* the thread serves other clients, so op_wait() fails */
	bool has_to_wait;    /* result: op_wait() has failed because of may_not_wait */
	/* The operation may write to a nearly full disk; see engine/reserve.h. */
	bool may_use_reserve;
	/* The operation does not wait while another home takes an account over. */
	bool defers_takeover;
	bool refuses_copies; /* a read fails if the account's home is unreachable */
	/* The operation may change an account that it has locked for a move from an old server. */
	bool is_mover;
	bool reads_all_replicas; /* a read fails unless every replica answers */
	bool may_have_written;   /* result: a store has applied a write, or may still apply it */
	bool has_unsent_change;  /* result: a change has not reached every data centre */
	/* The data centre whose coordinators must take its requests; NULL: the engine chooses. */
	const char *via;
	struct overlapped_work *overlapped; /* NULL if there is none, or it has run */
	struct op_progress *watcher;        /* may be NULL */
	struct login_memo *login_memo;      /* NULL, except while a password is being checked */
	struct actor actor;
	struct op_sent sent; /* the last request */
};

void op_init(struct op *op, const char *name);
void op_done(struct op *op);

/* Makes the next read of each account poll the store again. Normally one poll serves all of an
 * operation's reads for a second. Call this when the head must be at least as new as rows that were
 * just read. */
void op_require_fresh_reads(struct op *op);

/* Nanoseconds left before the deadline; UINT64_MAX without one. */
uint64_t op_time_left_ns(const struct op *op);

/* Call this before anything that may block for long, such as a request to a store or a wait for
 * another thread's request. If may_not_wait is set, it sets has_to_wait and fails. The operation's
 * owner then repeats it in a thread that may block. */
MUST_CHECK struct error *op_wait(struct op *op);

static inline void op_report_progress(struct op *op, uint64_t done)
{
	if (op->watcher)
		op->watcher->part_done(op->watcher, done);
}

/* Registers work to overlap the next wait. A network store's client runs it after sending its
 * requests and before waiting for the responses. The caller must call op_run_overlapped()
 * afterwards, in case nothing waited. The work runs only once. */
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

/* Tells the compiler and the analyzer that `err` is not NULL, so that they do not warn about
 * outputs that a failed call left unset. */
static inline struct error *op_error_certain(struct error *err)
{
	if (!err)
		__builtin_unreachable();
	return err;
}

#define op_fail(op, kind, ...) \
	op_error_certain(op_error((op), (kind), __FILE__, __LINE__, __VA_ARGS__))

/* Wraps the error in a further message, and keeps its kind. */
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
