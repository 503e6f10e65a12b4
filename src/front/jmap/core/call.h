#pragma once

/* One method call: its arguments, its response and its errors. */

#include "front/jmap/core/json.h"
#include "front/jmap/jmap.h"

struct jmap_request;

struct jmap_call {
	struct op *op;
	const struct jmap_service *service;
	const struct jmap_user *user;
	struct jmap_request *request;
	struct account_id account; /* from accountId, which has been checked */
	json_t *arguments;         /* with the result references already resolved */
	json_t *result;            /* filled by the method; already has accountId */
	/* The argument ifInState, until the call has changed something. A setter that can make its
	 * commit conditional on this state does so, and fails with stateMismatch. */
	const char *if_in_state;
	uint64_t mail_commits; /* commits by this call; see jmap_has_only_own_commits() */
	/* The last error that jmap_fail() made, and its JMAP form. */
	const struct error *failure;
	json_t *failure_json;
};

struct jmap_method {
	const char *name;
	struct error *(*run)(struct jmap_call *call);
	/* The argument names that the method takes beside accountId, separated by spaces. NULL
	 * allows any. */
	const char *arguments;
	bool has_no_account;
	bool needs_write_access; /* the method fails in a read-only account */
};

#define JMAP_GET_ARGUMENTS "ids properties"
#define JMAP_CHANGES_ARGUMENTS "sinceState maxChanges"
#define JMAP_SET_ARGUMENTS "ifInState create update destroy"
#define JMAP_QUERY_ARGUMENTS "filter sort position anchor anchorOffset limit calculateTotal"
#define JMAP_QUERY_CHANGES_ARGUMENTS "filter sort sinceQueryState maxChanges upToId calculateTotal"

/* capabilities.c lists all capabilities. */
struct jmap_capability {
	const char *uri;
	/* Both return a new object for the session. A NULL function stands for an empty one. */
	json_t *(*describe)(const struct jmap_user *user);
	json_t *(*describe_account)(const struct jmap_user *user, bool is_own);
	bool is_server_only;               /* no account has the capability */
	bool is_personal;                  /* only the user's own account has the capability */
	bool excludes_delegates;           /* a delegate does not get the capability */
	const struct jmap_method *methods; /* ends with an empty row; may be NULL */
	/* Adds the state of each of the capability's data types in call->account, for push. May be
	 * NULL. */
	struct error *(*add_states)(struct jmap_call *call, json_t *states);
};

/* A call for work outside a request, such as a download. The account is not checked. */
void jmap_call_begin(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, struct jmap_call *ret_call);
void jmap_call_end(struct jmap_call *call);

/* Returns ERR_NOT_FOUND unless the account is one of jmap_accounts(). */
MUST_CHECK struct error *jmap_has_account(
	struct op *op, const struct jmap_user *user, struct account_id account);

/* Fails with accountReadOnly if the session shows call->account as read-only. */
MUST_CHECK struct error *jmap_check_write_access(struct jmap_call *call);

/* Takes over a reference, and releases it when the request ends. Returns the value. */
json_t *jmap_keep(struct jmap_call *call, json_t *value);

/* The memory that the Emails of the response take so far. The caller adds to it. */
int64_t *jmap_rendered_bytes(struct jmap_call *call);

/* Did the request name the capability in "using"? */
bool jmap_is_using(const struct jmap_call *call, const char *uri);

/* ---- Errors ---- */

/* An error of this JMAP type: a method error, or a SetError if it concerns one object. The caller
 * may add members to call->failure_json. */
MUST_CHECK struct error *jmap_error(
	struct jmap_call *call, const char *type, const char *format, ...) PRINTF_LIKE(3, 4);
#define jmap_fail(...) op_error_certain(jmap_error(__VA_ARGS__))

/* Makes the SetError invalidProperties. */
MUST_CHECK struct error *jmap_property_error(
	struct jmap_call *call, const char *property, const char *format, ...) PRINTF_LIKE(3, 4);
#define jmap_fail_property(...) op_error_certain(jmap_property_error(__VA_ARGS__))

/* Both return a new JSON value. An error that jmap_fail() did not make is translated by its kind. A
 * server fault is logged, and its text is withheld. */
json_t *jmap_method_error(struct jmap_call *call, const struct error *err);
json_t *jmap_set_error(struct jmap_call *call, const struct error *err);

/* Does the error concern only one object, so that the method can continue with the next? */
bool jmap_is_refusal(const struct error *err);

/* ---- Arguments. One that is absent or null leaves the value as it is. ---- */

MUST_CHECK struct error *jmap_argument_bool(struct jmap_call *call, const char *name, bool *value);
MUST_CHECK struct error *jmap_argument_int(
	struct jmap_call *call, const char *name, int64_t *value);
MUST_CHECK struct error *jmap_argument_unsigned(
	struct jmap_call *call, const char *name, uint64_t *value);
MUST_CHECK struct error *jmap_argument_string(
	struct jmap_call *call, const char *name, const char **value);
MUST_CHECK struct error *jmap_argument_object(
	struct jmap_call *call, const char *name, json_t **value);
/* Reads an argument that is an array of strings. */
MUST_CHECK struct error *jmap_argument_strings(
	struct jmap_call *call, const char *name, json_t **value);

/* Reads a required account id, such as fromAccountId. `error_type` is the error for an account that
 * the user does not have. */
MUST_CHECK struct error *jmap_argument_account(struct jmap_call *call, const char *name,
	const char *error_type, struct account_id *ret_account);

/* ---- Creation ids ---- */

/* Replaces "#creationId" by the id. An unknown creation id is returned as it is, and names no
 * object. */
const char *jmap_resolve_id(const struct jmap_call *call, const char *id);
void jmap_remember_id(struct jmap_call *call, const char *creation_id, const char *id);

/* Runs another method after this one, if this one succeeds, and adds its response under the same
 * call id. Takes over `arguments`, which must have accountId. */
void jmap_call_next(struct jmap_call *call, const char *name, json_t *arguments);
