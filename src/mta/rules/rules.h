#pragma once

/* The administrator's rules: given a stage of a mail's path and the facts known so far, they return
 * a decision. docs/guides/rules.md describes the file. Any thread. */

#include "base/setting.h"
#include "users/directory/account.h"
#include "mta/mailauth/result.h"
#include "mta/rules/edit.h"
#include "mta/smime/smime.h"
#include "wire/dns/dns.h"

enum rule_stage {
	STAGE_LOGIN, /* applies to every protocol; the other stages are the path of a mail */
	STAGE_CONNECT,
	STAGE_HELO,
	STAGE_AUTH,
	STAGE_MAIL,
	STAGE_RCPT,
	STAGE_DATA,
	STAGE_SEND,
	STAGE_RESULT,
	STAGE_COUNT,
};

extern const char *const rule_stage_names[]; /* ends with NULL */

/* ---- The service ---- */

struct rules;
struct rule_set;
struct rule_lists;
struct login_facts;
struct mail_store;
struct scanners;

struct rules_options {
	struct mail_store *store;
	struct scanners *scanners; /* NULL: no filter is configured */
	struct accounts *accounts;
	struct resolver *resolver;
	const char *server_name;
};

extern const struct setting rules_settings[];

/* Checks the settings and the rules file. *ret_setting names the one at fault. */
MUST_CHECK struct error *rules_check(struct op *op, const char **ret_setting);

/* Borrows everything in `options`. */
MUST_CHECK struct error *rules_open(
	struct op *op, const struct rules_options *options, struct rules **ret_rules);
void rules_close(struct rules *rules); /* may be NULL */

/* A reload has two steps, so that it can be abandoned. */
MUST_CHECK struct error *rules_read(struct op *op, struct rules *rules, struct rule_set **ret_set);
void rules_install(struct rules *rules, struct rule_set *set);
void rule_set_release(struct rule_set *set); /* may be NULL */

struct rule_lists *rules_lists(struct rules *rules);

/* These functions tell whether the stage has rules, and whether its rules wait for the DNS or a
 * store. Neither takes a lock, and `rules` may be NULL. */
bool rules_exist(const struct rules *rules, enum rule_stage stage);
bool rules_may_wait(const struct rules *rules, enum rule_stage stage);

struct rule_info {
	const char *name;
	enum rule_stage stage;
	size_t line;
	uint64_t fired; /* on this node, since the file was loaded */
};

size_t rules_describe(struct arena *arena, struct rules *rules, struct rule_info **ret_rules);

/* ---- Facts ---- */

struct rule_client {
	struct slice listener; /* "smtp", "submission" or "lmtp" */
	struct slice address;  /* not an IP address on a Unix socket */
	struct slice helo;
	struct slice login;       /* the account's address; empty: not authenticated */
	struct slice tls_version; /* for the filters */
	bool is_tls;
	bool is_jmap;
	/* The client is in smtp.gateways. At the data stage, `address` and `helo` are those of the
	 * gateway's own client. */
	bool is_gateway;
	bool is_trusted; /* authenticated, or from outbound.networks */
};

/* A gateway counts as a stranger too, because it brings the mail of strangers. */
static inline bool client_is_stranger(const struct rule_client *client)
{
	return !client->is_trusted && slice_equal(client->listener, SLICE("smtp"));
}

/* What a stage does not know yet is left empty. */
struct rule_facts {
	struct uuid id; /* identifies the mail in a trace */
	struct rule_client client;
	const struct login_facts *login; /* at STAGE_LOGIN */
	struct slice sender;
	size_t recipient_count; /* at STAGE_RCPT, including the new one */
	uint64_t size;          /* before STAGE_DATA, as declared */
	struct slice received_by_us, content;
	struct slice signed_content;     /* as received, for DKIM */
	const struct auth_results *auth; /* NULL: computed if a rule asks */
	struct smime_verdict smime;      /* at STAGE_DATA */
	bool is_spam_tested;
	double spam_score;
	int priority;     /* MT-PRIORITY, from STAGE_DATA */
	bool is_released; /* from a repository: a rule that would put it back is skipped */
	bool is_dry_run;  /* nothing is stored, counted or logged */
};

enum rule_outcome { RESULT_RELAYED, RESULT_DELAYED, RESULT_BOUNCED };

/* What has become of a queued mail for one recipient. */
struct rule_result {
	enum rule_outcome outcome;
	struct slice status, reply, peer;
};

struct rule_recipient {
	struct slice address;                 /* as given */
	const struct delivery_target *target; /* NULL: the recipient has several targets */
	bool is_relayed;
	const struct rule_result *result; /* at STAGE_RESULT */
	struct slice notify;              /* the value of NOTIFY, at STAGE_RCPT and STAGE_DATA */
};

/* ---- Decisions ---- */

enum rule_verdict {
	VERDICT_ACCEPT,
	VERDICT_REJECT,
	VERDICT_DEFER,
	VERDICT_BOUNCE,
	VERDICT_DISCARD,
	VERDICT_STORE, /* store the mail in the repository `stored`, and do not deliver it */
	VERDICT_REDIRECT,
};

struct rule_firing {
	enum rule_stage stage;
	const char *rule;
	/* Their names, as in "add_header, junk"; NULL: the rule could not be evaluated. */
	const char *actions;
	struct slice match; /* what matched, such as a file name; printable ASCII */
	struct rule_firing *next;
};

struct rule_addresses {
	struct slice address;
	/* The envelope sender of the mail to `address`. If sender.ptr is NULL, or the mail has the
	 * null sender, the sender is not changed. */
	struct slice sender;
	struct rule_addresses *next;
};

struct rule_storing {
	struct slice repository; /* empty: none */
	struct slice reason;
};

enum notice_attachment { ATTACH_NOTHING, ATTACH_HEADER, ATTACH_MESSAGE };

/* A mail that the action `notify` wants sent. */
struct rule_notice {
	const char *rule;
	struct slice about; /* the recipient that the rule has fired for */
	struct slice to;    /* an address, or "postmaster" */
	bool is_for_sender, is_for_recipient;
	bool leaves;       /* the recipient is on another server */
	struct slice from; /* empty: the postmaster */
	struct slice subject, text;
	enum notice_attachment attachment;
	const struct rule_notice *next;
};

struct rule_decision {
	enum rule_verdict verdict;
	const char *rule; /* the rule that gave the verdict, or NULL */
	/* If that rule has found the sender on a drop list, this names the list's owner. */
	struct slice drop_list_owner;
	struct slice reply; /* reject, defer, bounce: one line of printable ASCII with its codes */
	/* A rule could not be evaluated, and the verdict is VERDICT_DEFER. With ERR_LIMIT, the rule
	 * can never be evaluated for this message. With ERR_NOT_FOUND, the DNS lookup of a name
	 * that the client has given has failed. */
	struct error *err;
	bool is_junk;
	struct slice folder, route;
	struct slice flags; /* IMAP flags and keywords, separated by spaces */
	bool has_priority;
	int priority;
	bool files_for_sender;
	struct slice sender_folder; /* empty: the sender's folder for sent mail */
	struct rule_storing stored, stored_copy;
	struct rule_addresses *copies, *redirects;
	const struct rule_notice *notices;
	struct edits edits;
	struct rule_firing *fired;
};

/* A run is one stage for one mail. It caches the results that are the same for every recipient. */
struct rule_run;

/* NULL if the stage has no rules. The run lives in the operation's arena, which must not be
 * released to an earlier mark, and borrows the facts. */
struct rule_run *rules_begin(
	struct op *op, struct rules *rules, enum rule_stage stage, const struct rule_facts *facts);

/* `recipient` is NULL before STAGE_RCPT. The decision is valid until rules_end. */
struct rule_decision rules_decide(struct rule_run *run, const struct rule_recipient *recipient);

/* If `is_deferred` is set, the mail will come again, so its charges to the rate counters are
 * refunded. */
void rules_end(struct rule_run *run, bool is_deferred);

/* Adds a firing to the trace of a mail. `name_hash` is that of its Message-ID, or 0. */
void rules_trace(struct uuid id, uint64_t name_hash, const struct rule_firing *firing,
	struct slice recipient);

/* Is the sender on a drop list that applies to the recipient? */
MUST_CHECK struct error *rules_drop_lists_deny(struct op *op, struct rules *rules,
	struct slice sender, const struct rule_recipient *recipient, bool *ret_denies);

/* Is the sender on the user's own drop list? */
MUST_CHECK struct error *rules_user_blocks(struct op *op, struct rules *rules,
	struct account_id user, struct slice sender, bool *ret_blocks);

#define RULE_OF_DROP_LISTS "built-in-drop-lists"

/* Does the server apply the drop lists itself? It does unless a rule tests them. */
bool rules_apply_drop_lists(const struct rules *rules);

/* Sets facts->auth for a complete message, unless it is known. */
MUST_CHECK struct error *rules_authenticate(
	struct op *op, struct rules *rules, struct rule_facts *facts);

/* Runs the login stage, for struct auth_backend. ERR_UNAVAILABLE: a rule defers the login, or
 * cannot be evaluated. */
MUST_CHECK struct error *rules_allow_login(
	struct op *op, struct rules *rules, const struct login_facts *login, bool *ret_allows);
