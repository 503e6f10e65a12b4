#pragma once

/* Types and functions that the files of admin/ share. */

#include <jansson.h>
#include <microhttpd.h>

#include "base/buf.h"
#include "admin/admin.h"
#include "admin/admin_fields.h"
#include "front/http/server.h"
#include "front/http/work.h"
#include "net/peer.h"
#include "base/domain_set.h"

#define ADMIN_PATH_PARTS_MAX 6
#define ADMIN_ARGUMENTS_MAX 16

/* Each role includes the rights of the roles before it. */
enum admin_role { ADMIN_OPEN, ADMIN_READ, ADMIN_OPERATE, ADMIN_ADMIN };

/* Says where a request names the domain that it concerns. A token that is restricted to one domain
 * is checked against that domain. */
enum admin_scope {
	ADMIN_SERVER,      /* the request concerns more than one domain */
	ADMIN_PATH_DOMAIN, /* the third path segment is a domain or an address */
	/* The query parameter "domain"; the handler applies the token's domain. */
	ADMIN_QUERY_DOMAIN,
	ADMIN_BODY_DOMAIN,  /* the body's field "address" has the domain */
	ADMIN_SCOPE_IS_OWN, /* the handler reveals nothing of other domains */
	ADMIN_TENANT,       /* like ADMIN_SCOPE_IS_OWN, but a token for one domain is refused */
};

/* The authenticated caller. */
struct admin_caller {
	struct slice name; /* for the log */
	enum admin_role role;
	struct slice domains; /* a set, as in domain_set.h; empty: all domains */
	struct slice tenant;  /* for a tenant's token: the tenant that has `domains` */
	/* The person responsible: for a token, its creator. Empty: unknown. */
	struct slice person;
	struct account_id account; /* nil: the person is not a user of this server */
	struct uuid token;         /* nil: the caller has no stored API token */
};

/* Returns whether the caller may use any route with this scope. */
static inline bool admin_scope_admits(enum admin_scope scope, const struct admin_caller *caller)
{
	return !caller->domains.len ||
	       (scope == ADMIN_TENANT ? caller->tenant.len > 0 : scope != ADMIN_SERVER);
}

struct admin_argument {
	struct slice name, value;
};

struct admin_route;
struct admin_history;
struct admin_pool;
struct engine;
struct admin_tokens;
struct task;
struct task_entry;
struct task_request;

/* One request, from its first header to its response. */
struct admin_request {
	struct op op;
	struct http_job job;
	const struct admin_context *context;
	struct admin_tokens *tokens;
	struct admin_history *history;
	struct http_work *work;
	struct admin_pool *pool; /* the pool that `work` belongs to */
	uint64_t share_key;      /* identifies the caller's share of the pool (base/fair_share.h) */
	bool is_waiting;         /* waits for its tenant's share of the pool; the caller is known */
	bool is_local;
	bool is_self_service; /* the request came to a self-service listener */
	bool is_tls;
	bool is_answered;         /* the response is ready to be sent */
	struct peer_address peer; /* set only over HTTP */
	uint64_t hold_ms;         /* delay of the response, after a wrong token */
	struct MHD_Connection *connection;
	const struct admin_route *route; /* NULL: no route matches */
	const char *method;
	struct slice parts[ADMIN_PATH_PARTS_MAX]; /* the path's segments, decoded */
	size_t part_count;
	struct admin_argument arguments[ADMIN_ARGUMENTS_MAX]; /* the query parameters, decoded */
	size_t argument_count;
	struct slice if_match, if_none_match; /* a NULL ptr means that the header is absent */
	uint32_t read_revision; /* the revision of the alias that If-Match was compared with */
	struct buf upload;
	bool is_too_big;
	json_t *body; /* NULL: none */
	struct admin_caller caller;

	/* The response: JSON in `answer`, or `text` of `content_type`. */
	json_t *answer;
	struct buf text;
	const char *content_type;
	unsigned status;       /* 0: the route's status */
	const char *location;  /* the Location of a created item; NULL: none */
	const char *etag;      /* NULL: none */
	const char *warning;   /* a warning to send with a successful response; NULL: none */
	const char *pass;      /* for the header Holdfast-Code, as in admin_login.h */
	const char *challenge; /* the WWW-Authenticate header of a 401 */
	const char *allow;     /* the Allow header of a 405 */
	const char *origin;    /* the origin that may read the response; NULL: none */
};

typedef struct error *(*admin_handler)(struct admin_request *request);

/* One route. Dispatch, permissions, validation and /openapi.json are all derived from these
 * rows. */
struct admin_route {
	const char *method;
	const char *path; /* such as "v1/users/{address}/folders" */
	enum admin_role role;
	enum admin_scope scope;
	unsigned status; /* on success: 200, 201 or 204; a 204 with `answer` may become 200 */
	admin_handler handler;
	const char *summary;
	const struct admin_field *query;  /* NULL: none */
	const struct admin_field *body;   /* NULL: none */
	const struct admin_field *answer; /* NULL: none, or text of `content_type` */
	const char *content_type;         /* of the response; NULL: JSON */
	bool is_paged;                    /* takes "limit" and "after", and returns "next" */
	bool is_audited;                  /* the route reveals mail or password hashes */
	bool waits_for_dns;               /* the route runs in POOL_DNS */
};

struct admin_routes {
	const struct admin_route *rows;
	size_t count;
};

extern const struct admin_routes admin_account_routes;
extern const struct admin_routes admin_acl_routes;
extern const struct admin_routes admin_alias_routes;
extern const struct admin_routes admin_backup_routes;
extern const struct admin_routes admin_caller_routes;
extern const struct admin_routes admin_certificate_routes;
extern const struct admin_routes admin_config_routes;
extern const struct admin_routes admin_checkpoint_routes;
extern const struct admin_routes admin_consistency_routes;
extern const struct admin_routes admin_consumer_routes;
extern const struct admin_routes admin_data_centre_routes;
extern const struct admin_routes admin_disable_routes;
extern const struct admin_routes admin_domain_routes;
extern const struct admin_routes admin_expiry_routes;
extern const struct admin_routes admin_folder_routes;
extern const struct admin_routes admin_history_routes;
extern const struct admin_routes admin_identity_routes;
extern const struct admin_routes admin_import_routes;
extern const struct admin_routes admin_domain_import_routes;
extern const struct admin_routes admin_index_routes;
extern const struct admin_routes admin_invitation_routes;
extern const struct admin_routes admin_leaver_routes;
extern const struct admin_routes admin_link_routes;
extern const struct admin_routes admin_login_lock_routes;
extern const struct admin_routes admin_mail_log_routes;
extern const struct admin_routes admin_journal_routes;
extern const struct admin_routes admin_message_routes;
extern const struct admin_routes admin_move_routes;
extern const struct admin_routes admin_overview_routes;
extern const struct admin_routes admin_phone_routes;
extern const struct admin_routes admin_preview_routes;
extern const struct admin_routes admin_quota_routes;
extern const struct admin_routes admin_recovery_routes;
extern const struct admin_routes admin_rename_routes;
extern const struct admin_routes admin_report_routes;
extern const struct admin_routes admin_retention_routes;
extern const struct admin_routes admin_scheduled_routes;
extern const struct admin_routes admin_sending_limit_routes;
extern const struct admin_routes admin_send_as_routes;
extern const struct admin_routes admin_alias_sync_routes;
extern const struct admin_routes admin_sieve_quota_routes;
extern const struct admin_routes admin_session_routes;
extern const struct admin_routes admin_share_routes;
extern const struct admin_routes admin_status_routes;
extern const struct admin_routes admin_store_routes;
extern const struct admin_routes admin_task_routes;
extern const struct admin_routes admin_tenant_routes;
extern const struct admin_routes admin_test_mail_routes;
extern const struct admin_routes admin_throwaway_routes;
extern const struct admin_routes admin_token_routes;
extern const struct admin_routes admin_totp_routes;
extern const struct admin_routes admin_trace_routes;
extern const struct admin_routes admin_undo_routes;
extern const struct admin_routes admin_user_record_routes;
extern const struct admin_routes admin_user_sheet_routes;
extern const struct admin_routes admin_user_summary_routes;
extern const struct admin_routes admin_vault_routes;

#define ADMIN_ROUTES(table)                                 \
	{                                                   \
		.rows = (table), .count = ARRAY_SIZE(table) \
	}

/* ---- Routes ---- */

/* Returns the n-th route, or NULL after the last. */
const struct admin_route *admin_route_at(size_t n);

/* Returns the request's route. If no route matches, *ret_allow lists the methods that the path does
 * support, or is NULL for an unknown path. */
const struct admin_route *admin_route_find(struct admin_request *request, const char **ret_allow);

/* Returns the field that validates the path parameter "{name}". */
const struct admin_field *admin_path_field(struct slice name);

/* These functions validate the path parameters and the query parameters, and fail with
 * ERR_INVALID. */
MUST_CHECK struct error *admin_check_path(struct admin_request *request);
MUST_CHECK struct error *admin_check_query(struct admin_request *request);

extern const struct admin_field admin_page_fields[];

/* The consistency levels in force, as {"levels": […]} in the response to GET v1/consistency. */
extern const struct admin_field admin_levels_fields[];
json_t *admin_levels_json(struct engine *engine);

/* The names of enum certificate_state. */
extern const char *const admin_certificate_states[];

/* A task's counters by name; owned by the caller. */
json_t *admin_task_counts_json(const struct task *task);

/* ERR_INVALID: no backup destination is set, so no node would run the task. */
MUST_CHECK struct error *admin_require_backup(struct admin_request *request);

/* Answers as GET v1/tasks/{task} does. */
void admin_answer_task(struct admin_request *request, const struct task_entry *entry);
extern const struct admin_field admin_task_fields[];

/* admin_submit_task() submits the task for the tenant of its subject, and answers {"id": …}, which
 * these fields describe. */
extern const struct admin_field admin_task_id_fields[];
MUST_CHECK struct error *admin_submit_task(
	struct admin_request *request, const struct task_request *task);

/* Handles GET openapi.json. */
MUST_CHECK struct error *admin_openapi(struct admin_request *request);

/* ---- Requests ---- */

/* Splits the path into segments and decodes them. Returns false if the path is malformed or has too
 * many segments. */
bool admin_path_parse(struct admin_request *request, const char *url);

/* Adds a query parameter. Returns false if the parameter is malformed or repeated, or there are too
 * many parameters. */
bool admin_add_argument(struct admin_request *request, const char *name, const char *value);

/* These functions return a field of the validated body. An optional field that is absent reads as
 * empty or 0. */
struct slice admin_text_field(struct admin_request *request, const char *name);
uint64_t admin_number_field(struct admin_request *request, const char *name);

/* These functions return a query parameter. An absent parameter reads as empty or 0. */
struct slice admin_argument(struct admin_request *request, const char *name);
uint64_t admin_number_argument(struct admin_request *request, const char *name);

/* Returns a folder's path as it is stored. People write INBOX in any case. */
struct slice admin_folder_path(struct admin_request *request, struct slice path);

/* Reads the user that the third segment of the path names. */
MUST_CHECK struct error *admin_path_user(struct admin_request *request, struct user_info *ret_user);

/* Fails with ERR_DENIED if the caller is restricted to another domain than that of `name`, which is
 * an address or a domain. */
MUST_CHECK struct error *admin_may_see(struct admin_request *request, struct slice name);

/* Sets request->caller from the request's token. A missing or wrong token is no error: the caller
 * then has no role, and a wrong token also sets hold_ms. */
MUST_CHECK struct error *admin_find_caller(struct admin_request *request, struct slice file_token);

/* The size limit of an imported message. */
uint64_t admin_max_message_bytes(void);

/* The delay of the response to the first wrong token. */
uint64_t admin_failure_delay_ms(void);

/* Checks the caller's permission, runs the route's handler, and leaves the response in the
 * request. */
void admin_answer(struct admin_request *request);

/* Makes the error the request's response. */
void admin_answer_error(struct admin_request *request, const struct error *err);

/* Rejects a request with an RFC 9457 problem that has the given status. */
void admin_refuse(struct admin_request *request, unsigned status, const char *detail);

/* Sets the Location of a 201 response to `collection` (such as "/v1/users/") followed by `name`. */
void admin_made(struct admin_request *request, const char *collection, struct slice name);

/* ---- Paged lists ---- */

struct admin_page {
	struct slice after;
	size_t limit;
	json_t *items;
	struct slice last;
	bool has_more;
};

/* A quota has the JSON form {"bytes": …, "count": …}. */
extern const struct admin_field admin_quota_fields[];
json_t *admin_quota_json(struct quota_limits quota);
struct quota_limits admin_quota_given(struct admin_request *request);
/* Starts the task that warns the users whom a changed quota puts near their limit. An empty
 * `domain` stands for the default quota. */
void admin_quota_changed(struct admin_request *request, struct slice domain);

/* Turns a failure after the item was created into ERR_UNCERTAIN, so that the client is not told
 * that nothing was changed. */
MUST_CHECK struct error *admin_read_back(struct op *op, struct error *err);

/* Builds the filter for a list of addresses from the page and the query parameters "domain" and
 * "contains". */
struct list_part admin_list_part(struct admin_request *request, const struct admin_page *page);

/* Moves `part` past the names that were read, and returns whether the page has room and time for
 * more. A handler that filters the items further calls this function, so its page can be short and
 * still have a "next". */
bool admin_page_goes_on(
	struct admin_request *request, struct admin_page *page, struct list_part *part);

/* Reads the domains of the page. If `only` is not empty, just that domain is read, and the caller
 * must check admin_page_wants(). */
MUST_CHECK struct error *admin_domains(struct admin_request *request, struct slice only,
	struct admin_page *page, struct domain_info **ret_domains, size_t *ret_count);

/* Adds a domain, with a DKIM key if new domains get one. */
MUST_CHECK struct error *admin_add_domain(struct admin_request *request, struct slice name,
	bool is_elsewhere, struct domain_info *ret_domain);

/* Revokes the tokens for this domain and the tokens for this tenant. Either name may be empty. */
MUST_CHECK struct error *admin_revoke_tokens(
	struct admin_request *request, struct slice domain, struct slice tenant);

/* Returns the health findings as an array of sentences, owned by the caller. */
json_t *admin_findings_json(struct admin_request *request);
void admin_refresh_health_metrics(struct admin_request *request);

struct admin_page admin_page_begin(struct admin_request *request);

/* Returns whether the item with this name belongs on the page. Offer the items in ascending order
 * of name. */
bool admin_page_wants(struct admin_page *page, struct slice name);
void admin_page_add(struct admin_page *page, struct slice name, json_t *item);

/* Responds with {name: items, "next": …}. */
void admin_page_end(struct admin_request *request, struct admin_page *page, const char *name);

json_t *admin_json_text(struct slice text);

/* ---- History: recent samples of some metrics, in memory ---- */

struct admin_history *admin_history_start(void);
void admin_history_stop(struct admin_history *history);

/* ---- The console ---- */

struct admin_page_file {
	const char *path; /* such as "/app.js" */
	const char *content_type;
	const char *bytes;
	size_t len;
};

/* The files of admin/console, embedded at build time. The last row has no path. */
extern const struct admin_page_file admin_page_files[];

/* Returns the console's file that a GET requests, or NULL. */
const struct admin_page_file *admin_page_find(
	const char *method, const char *url, bool is_self_service);
