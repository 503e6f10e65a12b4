#pragma once

/* Sieve (RFC 5228): compiles scripts and runs them on a message. It changes nothing: the result is
 * a list of actions for the caller, and whatever it needs to know it asks a `sieve_host`. */

#include "base/op.h"

/* Immutable and reference-counted, so any number of threads may run it. */
struct sieve_program;

struct sieve_problem {
	unsigned line, column; /* from 1 */
	const char *text;      /* one line, in the operation's arena */
};

/* The supported extensions, separated by spaces. */
extern const char sieve_extensions[];

#define SIEVE_SCRIPT_MAX MIB(1)

/* NULL: the script is invalid, and *ret_problem says why. `source` is copied. */
struct sieve_program *sieve_compile(
	struct op *op, struct slice source, struct sieve_problem *ret_problem);
void sieve_program_unref(struct sieve_program *program); /* NULL is fine */
size_t sieve_program_bytes(const struct sieve_program *program);

struct sieve_folder {
	struct slice path;        /* UTF-8, with '/' between the levels */
	struct slice id;          /* MAILBOXID */
	struct slice special_use; /* attributes separated by spaces: "\\Junk" */
};

/* An error from one of these ends sieve_run() with that error. It is not the script's fault. */
struct sieve_host {
	/* The account's folders. It is called at most once in a run, and only if needed. */
	struct error *(*folders)(struct op *op, void *context, const struct sieve_folder **ret_all,
		size_t *ret_count);
	/* *ret_program is NULL if there is none. It stays valid until the run has ended. */
	struct error *(*include)(struct op *op, void *context, struct slice name, bool is_global,
		const struct sieve_program **ret_program);
	/* Has a SIEVE_REMEMBER action with this key been carried out, and not expired? */
	struct error *(*remembers)(struct op *op, void *context, struct slice key, bool *ret_does);
	void *context;
	/* Is the envelope recipient an address of this user alone? If this callback is NULL, the
	 * answer is yes. */
	struct error *(*owns_recipient)(struct op *op, void *context, bool *ret_does);
};

struct sieve_script {
	struct slice name; /* for error messages */
	const struct sieve_program *program;
	/* The script runs even if an earlier one has cancelled the keep, unless that was one of the
	 * administrator's leading scripts. Its own keep has no effect. This is for the
	 * out-of-office reply. */
	bool is_beside;
};

struct sieve_input {
	/* The scripts run in this order, each only while the explicit or implicit keep is still in
	 * effect. */
	const struct sieve_script *scripts;
	size_t script_count;
	size_t leading_count;     /* the administrator's scripts that run first */
	struct slice content;     /* the whole message */
	struct slice sender;      /* empty for <> */
	struct slice recipient;   /* as given in RCPT, with its +detail */
	struct slice user;        /* the account's address */
	struct slice server_name; /* for environment and for Message-IDs */
	unsigned spam_percent;    /* 0 to 100 */
	bool is_spam_tested;      /* RFC 5235 */
	unsigned virus_level;     /* 0 (not tested) to 5 */
	uint64_t now_us;          /* wall clock */
	unsigned max_redirects;   /* also the limit for notifications */
	bool may_send;            /* false: redirect is a runtime error */
	const struct sieve_host *host;
	uint64_t max_steps; /* for each script; 0: the default, about a second of CPU time */
};

#define SIEVE_KEY_SIZE 32

enum sieve_action_kind {
	SIEVE_STORE,    /* keep or fileinto; at most one for each folder, and 32 in all */
	SIEVE_REDIRECT, /* one for each address; remember `key` for `seconds` once it is sent */
	SIEVE_REJECT,   /* `reason`; `content` is an MDN for `recipient`, unless the sender is <> */
	SIEVE_VACATION, /* send `content` unless a reply with `key` was sent in the last `seconds`
			 */
	SIEVE_NOTIFY,   /* send `content` */
	SIEVE_REMEMBER, /* the duplicate test: remember `key` for `seconds` after the delivery */
};

struct sieve_action {
	enum sieve_action_kind kind;
	struct slice script; /* the name of the script that has the command */
	unsigned line;
	const struct sieve_program *program; /* of `script`; only for comparison after the run */

	/* For SIEVE_STORE and SIEVE_REDIRECT, the message after editheader, which is the input's
	 * own slice if nothing was edited. For the other kinds, a complete new message. */
	struct slice content;

	/* SIEVE_STORE. :mailboxid and :specialuse are resolved already. */
	struct slice folder;      /* empty: keep, in the folder that the caller would have chosen */
	bool is_implicit;         /* the implicit keep */
	bool creates;             /* :create */
	struct slice special_use; /* of a folder that is created */
	const struct slice *flags; /* valid IMAP flags and keywords, without repeats */
	size_t flag_count;

	/* What is sent. */
	struct slice sender; /* envelope; a redirect has the input's */
	const struct slice *recipients;
	size_t recipient_count;
	/* For each recipient, the time since which the script has named it. The caller may set this
	 * after the run. */
	const uint64_t *named_us;

	struct slice reason;
	bool is_ereject;
	struct slice key; /* SIEVE_KEY_SIZE bytes */
	uint64_t seconds;
};

struct sieve_result {
	/* No SIEVE_STORE, SIEVE_REDIRECT or SIEVE_REJECT: the message is discarded. */
	struct sieve_action *actions;
	size_t count;
	/* A runtime error, or an exceeded limit: none of that script's actions count, later scripts
	 * do not run, and the message is kept. `problem.text` is NULL without one. */
	struct sieve_problem problem;
	struct slice problem_script;
	const char *note; /* why a redirect, vacation reply or notification is not sent; or NULL */
	struct slice final_script; /* the script that cancelled the keep; may be empty */
};

/* The result is in the operation's arena and may borrow from the input's slices, but not from the
 * programs. It fails only if the host does. */
MUST_CHECK struct error *sieve_run(
	struct op *op, const struct sieve_input *input, struct sieve_result *ret_result);

/* One line for people: `fileinto "Lists" with flags \Seen`. */
struct slice sieve_action_text(struct arena *arena, const struct sieve_action *action);
