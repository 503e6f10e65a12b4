#pragma once

/* What the handlers of James's routes share. */

#include "admin/james/james.h"
#include "admin/james/values.h"

#define JAMES_NAMES_MAX 3
#define JAMES_QUERY_MAX 3

struct james_call {
	struct admin_request *request;
	struct op *op;
	const struct james_route *route;
	struct slice names[JAMES_NAMES_MAX]; /* the segment for each * of the route's path */
	json_t *kept;      /* an array of values that are freed when the call ends */
	json_t *answer;    /* owned; NULL: no body */
	unsigned status;   /* of the response; initially the route's */
	unsigned failure;  /* the HTTP status of the last error */
	bool has_changed;  /* an internal request has changed something */
	uint64_t again_ns; /* when to run the request again, as james_answer() returns it */
};

enum james_flag {
	JAMES_OPEN = 1,     /* the route needs no token */
	JAMES_ARGUMENT = 2, /* the route's 404 has the type InvalidArgument */
	/* The route reads, modifies and writes; one such call runs at a time. */
	JAMES_EXCLUSIVE = 4,
};

/* A table of routes ends with a row that has no method. */
struct james_route {
	const char *method;
	const char *path;
	unsigned status;
	struct error *(*handler)(struct james_call *call);
	const char *parameters; /* the accepted query parameters, separated by spaces */
	unsigned flags;
};

extern const struct james_route james_address_routes[];
extern const struct james_route james_connection_routes[];
extern const struct james_route james_dead_letter_routes[];
extern const struct james_route james_domain_routes[];
extern const struct james_route james_health_routes[];
extern const struct james_route james_mailbox_routes[];
extern const struct james_route james_maintenance_routes[];
extern const struct james_route james_queue_routes[];
extern const struct james_route james_quota_routes[];
extern const struct james_route james_repository_routes[];
extern const struct james_route james_rule_list_routes[];
extern const struct james_route james_task_routes[];
extern const struct james_route james_user_routes[];
extern const struct james_route james_user_setting_routes[];
extern const struct james_route james_vault_routes[];

/* ---- The request ---- */

#define james_fail(call, status, ...) \
	((call)->failure = (status), op_fail((call)->op, ERR_INVALID, __VA_ARGS__))

/* Takes ownership of the value, and returns a reference that is valid until the call ends. */
json_t *james_keep(struct james_call *call, json_t *value);

/* Returns a query parameter. The result's ptr is NULL if the parameter is absent. */
struct slice james_parameter(const struct james_call *call, const char *name);
bool james_parameter_is(const struct james_call *call, const char *name, const char *value);
MUST_CHECK struct error *james_require(
	struct james_call *call, const char *name, const char *value);

/* These two functions leave the value unchanged if the parameter is absent. */
MUST_CHECK struct error *james_number(
	struct james_call *call, const char *name, uint64_t min, uint64_t *inout_number);
MUST_CHECK struct error *james_duration(
	struct james_call *call, const char *name, uint64_t bare_ms, uint64_t *inout_ms);

/* Applies the parameters offset and limit to a list. */
MUST_CHECK struct error *james_window(struct james_call *call, json_t *list);

/* These two functions read the body, whatever its Content-Type. */
MUST_CHECK struct error *james_body(struct james_call *call, json_t **ret_object);
struct slice james_body_text(const struct james_call *call);

/* ---- Internal requests ---- */

struct james_v1 {
	const char *method;
	const char *path; /* below /v1, with * for each name */
	struct slice names[JAMES_NAMES_MAX];
	struct {
		const char *name;
		struct slice value; /* left out if its ptr is NULL */
	} query[JAMES_QUERY_MAX];
	json_t *body; /* borrowed */
};

#define V1(...) (&(const struct james_v1){__VA_ARGS__})
/* A body that lasts as long as the call. */
#define BODY(call, ...) .body = james_keep((call), json_pack(__VA_ARGS__))

/* Makes an internal /v1 request. The reply lasts until the call ends; ret_reply may be NULL. A
 * reply that is not JSON becomes the response to the client. */
MUST_CHECK struct error *james_v1(
	struct james_call *call, const struct james_v1 *v1, json_t **ret_reply);

/* Drops the error if it has this status. */
MUST_CHECK struct error *james_allow(struct james_call *call, unsigned status, struct error *err);

/* Changes the error's HTTP status to `to` if the status is `from`. */
MUST_CHECK struct error *james_restate(
	struct james_call *call, unsigned from, unsigned to, struct error *err);

/* Repeats a POST with each "next" as "after". Adds up the replies' numbers in *ret_sums. */
MUST_CHECK struct error *james_repeat(
	struct james_call *call, const struct james_v1 *v1, json_t **ret_sums);

/* Reads a list page by page. An item lasts until the next one is read. */
struct james_list {
	const struct james_v1 *v1;
	const char *key;
	json_t *item;
	struct error *err;
	json_t *holder; /* an array with the current page */
	size_t at;
};

bool james_next(struct james_call *call, struct james_list *list);

/* Answers with a list of one field of each item. Unless `as` is NULL, each value is wrapped in an
 * object, under the name `as`. */
MUST_CHECK struct error *james_answer_fields(
	struct james_call *call, struct james_list list, const char *field, const char *as);

/* Fails with 404 unless the user exists. */
MUST_CHECK struct error *james_find_user(struct james_call *call, struct slice address);

/* ---- Tasks ---- */

/* Makes a request that starts a task, and answers with its id. */
MUST_CHECK struct error *james_start_task(struct james_call *call, const struct james_v1 *v1);

/* Records work that James does in a task, and that /v1 has done at once, as a finished task, and
 * answers with the task's id. `counts` is an object or NULL; a "failed" above 0 makes the task
 * fail. */
MUST_CHECK struct error *james_record_task(
	struct james_call *call, const char *type, struct slice user, const json_t *counts);

/* ---- Domains ---- */

/* Returns an object that maps each domain alias to its target. */
MUST_CHECK struct error *james_domain_aliases(struct james_call *call, json_t **ret_aliases);
