#pragma once

/* The admin API: REST with JSON. It is served on a local socket, which only root and the server's
 * own user may use, and over HTTP and HTTPS to clients with a token. holdfastctl uses only the
 * socket. */

#include "users/directory/account.h"
#include "base/setting.h"
#include "storage/consistency/ledger.h"

struct admin;
struct auth_backend;
struct net;
struct search;
struct consumers;
struct checkpoints;
struct task_runner;
struct bus;
struct queue;
struct resolver;
struct dkim_signer;
struct health_report;

/* The services that the handlers use. The caller fills this struct before admin_start(), and keeps
 * it until admin_free(). */
struct admin_context {
	struct accounts *accounts;
	const struct auth_backend *auth;
	struct mail_store *store;
	struct ledger *ledger;
	struct blob_store *raw_content; /* the content as stored, which jobs/copy reads */
	struct search *search;          /* NULL: there is no index */
	struct consumers *consumers;
	struct checkpoints *checkpoints;
	struct task_runner *tasks;
	struct bus *bus;
	struct queue *queue;
	struct resolver *resolver;
	struct dkim_signer *signer;
	struct rules *rules;
	const struct delivery_service *delivery;
	struct net *net;
	const struct client_setup *clients;
	/* Public documents, which the self-service listeners serve too. */
	const struct http_document *documents;
	const char *version;
	const char *engine;
	const char *durability; /* what a failover of the database risks; may be NULL */
	/* Returns a text that lists the safeguards which are turned off, or NULL. The function
	 * pointer is NULL until the node has started. */
	const char *(*describe_disabled_safeguards)(struct arena *arena);
	/* Returns a notice if mail from the internet is not filtered, or NULL. The pointer is NULL
	 * until the node has started. */
	const char *(*describe_filtering)(struct op *op, const struct rules *rules);
	bool has_levels; /* the engine has consistency levels (consistency/levels.h) */
	bool (*is_ready)(void *context);
	void *ready_context;
	/* Adds the node's health findings to the report. */
	void (*find_faults)(struct op *op, void *context, struct health_report *report);
	void *faults_context;
};

extern const struct setting admin_settings[];

MUST_CHECK struct error *admin_check_settings(struct op *op, const char **ret_setting);

/* Binds the listeners and the local socket at `socket_path`, and reads admin.token_file. No request
 * is served yet. */
MUST_CHECK struct error *admin_bind(struct op *op, struct net *net, const char *socket_path,
	const struct admin_context *context, struct admin **ret_admin);

/* Serves readiness, status and health on the local socket while the stores are not open, and
 * answers everything else with 503. The call is optional, and precedes admin_start(). `context` is
 * copied; only its version, engine, is_ready and find_faults are used. */
MUST_CHECK struct error *admin_start_early(
	struct op *op, struct admin *admin, const struct admin_context *context);

MUST_CHECK struct error *admin_start(struct op *op, struct admin *admin);

/* Finishes the requests in progress and closes the listeners. Accepts NULL. */
void admin_stop(struct admin *admin);

/* Call this function after net_free(). It accepts NULL. */
void admin_free(struct admin *admin);
