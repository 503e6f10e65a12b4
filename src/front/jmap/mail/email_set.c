/* Email/set and Email/copy (RFC 8621 sections 4.6 and 4.7). */

#include "users/access/transaction.h"
#include "base/clock.h"
#include "front/jmap/core/set.h"
#include "front/jmap/mail/email_plan.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/mail/methods.h"
#include "front/jmap/mail/state.h"
#include "front/jmap/message/methods.h"

#define PLAN_ATTEMPTS 12
/* In this many attempts, a change of existing Emails requires that the whole account is unchanged
 * since the plan. Later attempts require only the Emails' copies, so that a stream of deliveries
 * cannot starve the change. */
#define STRICT_ATTEMPTS 4

/* Fills in the steps. The catalog is current, and is closed before the commit. */
typedef struct error *(*planner)(struct jmap_call *call, const struct catalog *catalog,
	void *context, struct mail_transaction *transaction);

static struct error *plan_transaction(struct jmap_call *call, planner plan, void *context,
	bool is_strict, struct mail_transaction *transaction)
{
	AUTO_CATALOG *catalog = NULL;
	TRY(jmap_catalog_open(call, call->account, &catalog));
	*transaction = (struct mail_transaction){.account = call->account};
	if (call->if_in_state && strcmp(call->if_in_state, jmap_state_text(&call->op->arena,
								   catalog_state(catalog))) != 0)
		return jmap_fail(call, "stateMismatch", "The state has changed");
	if (is_strict || call->if_in_state)
		transaction->if_modseq = catalog_account_modseq(catalog);
	return plan(call, catalog, context, transaction);
}

/* Turns a limit error into tooManyKeywords if no step adds a message, because only the limit on a
 * folder's keywords can then have been exceeded. */
static struct error *explain_limit(
	struct jmap_call *call, const struct mail_transaction *transaction, struct error *err)
{
	for (size_t i = 0; i < transaction->count; i++)
		if (transaction->steps[i].kind == MAIL_APPEND ||
			transaction->steps[i].kind == MAIL_COPY)
			return err;
	return jmap_fail(call, "tooManyKeywords", "%s", err->message);
}

static bool has_changed(const struct mail_transaction *done)
{
	for (const struct mail_step *step = done->steps; step < done->steps + done->count; step++)
		if (step->appended.modseq || step->flagged.modseq || step->copied.modseq ||
			step->expunged.modseq)
			return true;
	return false;
}

/* Plans and commits, and plans again if another client's change intervenes. */
static struct error *commit(struct jmap_call *call, planner plan, void *context,
	int strict_attempts, struct mail_transaction *ret_done)
{
	for (int attempt = 0; attempt < PLAN_ATTEMPTS; attempt++) {
		TRY(plan_transaction(call, plan, context, attempt < strict_attempts, ret_done));
		struct error *err = access_transact(call->op, call->user->who, ret_done);
		call->mail_commits += !err && has_changed(ret_done);
		if (err && err->kind == ERR_LIMIT)
			return explain_limit(call, ret_done, err);
		if (!err || err->kind != ERR_NOT_FOUND || !ret_done->is_stale)
			return err;
		op_require_fresh_reads(call->op);
	}
	return op_fail(call->op, ERR_UNAVAILABLE, "other clients keep changing the same messages");
}

/* ---- Updating and destroying ---- */

/* The context is an object of patches, or an array of ids to destroy. */
static struct error *plan_changes(struct jmap_call *call, const struct catalog *catalog,
	void *context, struct mail_transaction *transaction)
{
	struct email_plan plan;
	json_t *changes = context, *patch;
	const char *id;
	email_plan_init(&plan, call, catalog);
	json_object_foreach (changes, id, patch)
		TRY(email_plan_update(&plan, id, patch));
	for (size_t i = 0; i < json_array_size(changes); i++)
		TRY(email_plan_destroy(&plan, json_string_value(json_array_get(changes, i))));
	return email_plan_finish(&plan, transaction);
}

static struct error *change_all(struct jmap_call *call, void *context, json_t *changes)
{
	struct arena_mark mark = arena_mark(&call->op->arena);
	struct mail_transaction done;
	TRY(commit(call, plan_changes, changes, STRICT_ATTEMPTS, &done));
	arena_release(&call->op->arena, mark);
	return NULL;
}

/* A patch may be a whole Email. Properties of the content are dropped from it if they are
 * unchanged, and refused later otherwise. */
static struct error *drop_unchanged_content(struct jmap_call *call, const char *id, json_t *patch)
{
	struct jmap_call get = *call;
	json_t *names = jmap_keep(call, json_array()), *value;
	const char *name;
	json_object_foreach (patch, name, value)
		if (!strchr(name, '/') &&
			!jmap_is_listed(
				"id blobId threadId size receivedAt keywords mailboxIds", name))
			jmap_add(names, json_string(name));
	if (!json_array_size(names))
		return NULL;
	get.arguments = jmap_keep(call, json_pack("{s[s] sO}", "ids", id, "properties", names));
	get.result = jmap_keep(call, json_object());
	struct error *err = jmap_email_get(&get);
	if (err)
		return err->kind == ERR_INVALID ? NULL : err;
	json_object_foreach (json_array_get(json_object_get(get.result, "list"), 0), name, value)
		if (json_equal(value, json_object_get(patch, name)))
			json_object_del(patch, name);
	return NULL;
}

static struct error *update(
	struct jmap_call *call, void *context, const char *id, json_t *patch, json_t *report)
{
	TRY(drop_unchanged_content(call, id, patch));
	return change_all(call, context, jmap_keep(call, json_pack("{sO}", id, patch)));
}

/* A client saves a draft by creating the new version and destroying the old one. The context says
 * whether a draft could not be created; the old one is then the only copy. */
static struct error *create(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	struct error *err = jmap_email_create(call, NULL, object, report);
	*(bool *)context |= err && json_object_get(json_object_get(object, "keywords"), "$draft");
	return err;
}

static struct error *keep_drafts(struct jmap_call *call)
{
	return jmap_fail(call, "forbidden", "The draft is kept, because a new one was not saved");
}

static struct error *destroy_all(struct jmap_call *call, void *context, json_t *ids)
{
	return *(bool *)context ? keep_drafts(call) : change_all(call, context, ids);
}

static struct error *destroy(struct jmap_call *call, void *context, const char *id)
{
	struct message_id message;
	struct jmap_email *email;
	if (*(bool *)context && jmap_id_parse(id, JMAP_EMAIL, &message.uuid)) {
		TRY(jmap_emails_find(call, call->account, &message, 1, &email, NULL));
		if (json_object_get(email->keywords, "$draft"))
			return keep_drafts(call);
	}
	return change_all(call, context, jmap_keep(call, json_pack("[s]", id)));
}

struct error *jmap_email_set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {.state = jmap_email_state,
		.create = create,
		.update = update,
		.destroy = destroy,
		.update_all = change_all,
		.destroy_all = destroy_all,
		.has_only_own_changes = jmap_has_only_own_commits,
		.is_arena_scratch = true};
	return jmap_set(call, &setter, &(bool){false});
}

/* ---- Adding ---- */

struct addition {
	struct append_request append;
	json_t *mailboxes;
};

static struct error *plan_addition(struct jmap_call *call, const struct catalog *catalog,
	void *context, struct mail_transaction *transaction)
{
	const struct addition *addition = context;
	struct mail_step *steps = ARENA_ARRAY(
		&call->op->arena, struct mail_step, json_object_size(addition->mailboxes));
	const char *id;
	json_t *value;
	transaction->steps = steps;
	json_object_foreach (addition->mailboxes, id, value) {
		struct mail_step *step = &steps[transaction->count++];
		*step = step == steps ? (struct mail_step){.kind = MAIL_APPEND,
						.append = addition->append}
				      : (struct mail_step){.kind = MAIL_COPY, .of_append = steps};
		TRY(jmap_mailbox_id_check(
			call, id, step == steps ? &step->append.mailbox : &step->to));
	}
	return NULL;
}

json_t *jmap_email_identity(struct message_id id, struct uuid thread_id, uint64_t size)
{
	return json_pack("{so so so sI}", "id", jmap_id_json(JMAP_EMAIL, id.uuid), "blobId",
		jmap_id_json(JMAP_MESSAGE_BLOB, id.uuid), "threadId",
		jmap_id_json(JMAP_THREAD, thread_id), "size", (json_int_t)size);
}

static struct error *read_received_at(
	struct jmap_call *call, const json_t *given, uint64_t *date_us)
{
	int64_t seconds;
	if (!given)
		return NULL;
	if (!jmap_date_parse(given, &seconds, NULL))
		return jmap_fail_property(call, "receivedAt", "receivedAt must be a UTCDate");
	/* The store has no dates before 1970, and 0 would mean "now". */
	*date_us = seconds > 0 ? (uint64_t)seconds * US_PER_S : 1;
	return NULL;
}

struct error *jmap_email_add(struct jmap_call *call, json_t *object, struct slice content,
	uint64_t received_at_us, json_t *report)
{
	struct addition addition;
	struct mail_transaction done;
	json_t *keywords;
	TRY(read_received_at(call, jmap_member(object, "receivedAt"), &received_at_us));
	TRY(jmap_keywords_read(call, jmap_member(object, "keywords"), &keywords));
	TRY(jmap_mailbox_ids_read(call, jmap_member(object, "mailboxIds"), &addition.mailboxes));
	if (json_object_size(addition.mailboxes) > JMAP_MAILBOXES_PER_EMAIL)
		return jmap_fail(call, "tooManyMailboxes",
			"An Email can be in at most %d Mailboxes", JMAP_MAILBOXES_PER_EMAIL);
	const struct flag_change flags =
		jmap_keywords_to_flags(&call->op->arena, keywords, FLAGS_ADD);
	addition.append = (struct append_request){.content = content,
		.flags = flags.flags,
		.keywords = flags.keywords,
		.keyword_count = flags.keyword_count,
		.internal_date_us = received_at_us};
	struct catalog_state state = {0};
	if (!principal_owns(call->user->who, call->account))
		TRY(jmap_catalog_read_state(call, call->account, &state));
	TRY(commit(call, plan_addition, &addition, 0, &done));
	const struct append_result *added = &done.steps[0].appended;
	const struct uuid thread = state.hides_threads ? added->message.uuid : added->thread_id;
	json_object_update_new(report, jmap_email_identity(added->message, thread, content.len));
	return NULL;
}

/* ---- Copying from another account ---- */

static struct error *copy_one(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	const struct account_id *from = context;
	const char *id = jmap_resolve_id(call, json_string_value(json_object_get(object, "id")));
	struct message_id message = {0};
	struct jmap_email *email;
	struct slice content;
	TRY(jmap_check_writable(call, NULL, object, "id mailboxIds keywords receivedAt"));
	if (!id)
		return jmap_fail_property(call, "id", "id must name the Email to copy");
	const bool is_id = jmap_id_parse(id, JMAP_EMAIL, &message.uuid);
	TRY(jmap_emails_find(call, *from, &message, is_id, &email, NULL));
	if (!email->is_found)
		return jmap_fail(call, "notFound", "No such Email");
	TRY(message_content(call->op, call->service->store, &email->row, 0, SIZE_MAX, &content));
	json_t *properties = jmap_keep(call, json_pack("{sO}", "keywords", email->keywords));
	json_object_update(properties, object);
	return jmap_email_add(call, properties, content, email->row.internal_date_us, report);
}

static void destroy_originals(struct jmap_call *call, const json_t *create)
{
	json_t *ids = json_array(), *created = json_object_get(call->result, "created"), *report;
	const char *creation_id;
	json_object_foreach (created, creation_id, report)
		jmap_add(ids,
			json_incref(json_object_get(json_object_get(create, creation_id), "id")));
	jmap_call_next(call, "Email/set",
		json_pack("{sO sO* so}", "accountId",
			json_object_get(call->arguments, "fromAccountId"), "ifInState",
			json_object_get(call->arguments, "destroyFromIfInState"), "destroy", ids));
}

struct error *jmap_email_copy(struct jmap_call *call)
{
	static const struct jmap_setter setter = {.state = jmap_email_state,
		.create = copy_one,
		.has_only_own_changes = jmap_has_only_own_commits,
		.is_arena_scratch = true};
	const char *expected = NULL, *destroy_state = NULL;
	struct account_id from;
	struct catalog_state state;
	bool destroys = false;
	TRY(jmap_argument_account(call, "fromAccountId", "fromAccountNotFound", &from));
	TRY(jmap_argument_string(call, "ifFromInState", &expected));
	TRY(jmap_argument_string(call, "destroyFromIfInState", &destroy_state));
	TRY(jmap_argument_bool(call, "onSuccessDestroyOriginal", &destroys));
	if (ID_EQUAL(from, call->account))
		return jmap_fail(
			call, "invalidArguments", "fromAccountId must differ from accountId");
	TRY(jmap_catalog_read_state(call, from, &state));
	if (expected && strcmp(expected, jmap_state_text(&call->op->arena, state)) != 0)
		return jmap_fail(call, "stateMismatch", "The state of fromAccountId has changed");
	TRY(jmap_set_creations(call, "create", &setter, &from));
	jmap_put(call->result, "fromAccountId", jmap_id_json(JMAP_ACCOUNT, from.uuid));
	if (destroys)
		destroy_originals(call, json_object_get(call->arguments, "create"));
	return NULL;
}
