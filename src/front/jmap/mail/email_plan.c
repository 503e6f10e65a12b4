/* Turns an Email's new keywords and mailboxIds into steps on its copies. */

#include "front/jmap/mail/email_plan.h"

#include "base/clock.h"
#include "front/jmap/core/set.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/mail/methods.h"

struct error *jmap_mailbox_ids_read(struct jmap_call *call, json_t *given, json_t **ret_set)
{
	const char *id;
	json_t *value;
	*ret_set = jmap_keep(call, json_object());
	if (!json_object_size(given))
		return jmap_fail_property(
			call, "mailboxIds", "An Email must be in at least one Mailbox");
	json_object_foreach (given, id, value) {
		if (!json_is_true(value))
			return jmap_fail_property(
				call, "mailboxIds", "A Mailbox id's value must be true");
		jmap_put(*ret_set, jmap_resolve_id(call, id), json_true());
	}
	return NULL;
}

struct error *jmap_mailbox_id_check(
	struct jmap_call *call, const char *id, struct mailbox_id *ret_id)
{
	struct access_mailbox mailbox = {.owner = call->account};
	struct error *err = NULL;
	if (jmap_id_parse(id, JMAP_MAILBOX, &mailbox.id.uuid))
		err = access_find_id(call->op, call->user->who, &mailbox);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	*ret_id = mailbox.id;
	return !err && access_allows(&mailbox, ACCESS_LIST)
		       ? NULL
		       : jmap_fail_property(call, "mailboxIds", "No such Mailbox: %s", id);
}

void email_plan_init(struct email_plan *plan, struct jmap_call *call, const struct catalog *catalog)
{
	struct arena *arena = &call->op->arena;
	*plan = (struct email_plan){.call = call,
		.catalog = catalog,
		.steps = arena_alloc_raw(arena, TRANSACTION_STEPS_MAX * sizeof(struct mail_step)),
		.uids = ARENA_ARRAY(arena, struct uid_set, TRANSACTION_STEPS_MAX)};
}

static bool is_same_step(const struct mail_step *a, const struct mail_step *b)
{
	bool is_same = a->kind == b->kind && ID_EQUAL(a->mailbox, b->mailbox) &&
		       ID_EQUAL(a->to, b->to) && a->flags.mode == b->flags.mode &&
		       a->flags.flags == b->flags.flags &&
		       a->flags.keyword_count == b->flags.keyword_count;
	for (size_t i = 0; is_same && i < a->flags.keyword_count; i++)
		is_same = slice_equal(a->flags.keywords[i], b->flags.keywords[i]);
	return is_same;
}

static void add_step(
	struct email_plan *plan, struct mail_step step, const struct catalog_copy *copy)
{
	size_t at = 0;
	step.mailbox = copy->folder->id;
	while (at < plan->count && !is_same_step(&plan->steps[at], &step))
		at++;
	plan->is_too_large |= at == TRANSACTION_STEPS_MAX;
	if (plan->is_too_large)
		return;
	if (at == plan->count) {
		uid_set_init(&plan->uids[at], &plan->call->op->arena);
		step.uids = &plan->uids[at];
		plan->steps[plan->count++] = step;
	}
	uid_set_add(&plan->uids[at], copy->uid);
}

/* Finds the Email, and makes the commit require that its copies still exist. Otherwise two requests
 * could each remove one of the last two copies. */
static struct error *find_email(
	struct email_plan *plan, const char *id, const struct catalog_message **ret_message)
{
	struct message_id message;
	*ret_message = jmap_id_parse(id, JMAP_EMAIL, &message.uuid)
			       ? catalog_message(plan->catalog, message)
			       : NULL;
	if (!*ret_message || !catalog_visible((*ret_message)->copies))
		return jmap_fail(plan->call, "notFound", "No such Email");
	FOR_VISIBLE_COPIES (copy, *ret_message)
		add_step(plan, (struct mail_step){.kind = MAIL_REQUIRE}, copy);
	return NULL;
}

/* ---- Keywords ---- */

static void add_flags_step(struct email_plan *plan, const struct catalog_copy *copy, json_t *names,
	const json_t *except, enum flag_mode mode)
{
	json_auto_t *left = json_object();
	const char *name;
	json_t *value;
	json_object_foreach (names, name, value)
		if (!json_object_get(except, name))
			jmap_put(left, name, json_true());
	if (json_object_size(left))
		add_step(plan,
			(struct mail_step){.kind = MAIL_CHANGE_FLAGS,
				.flags =
					jmap_keywords_to_flags(&plan->call->op->arena, left, mode)},
			copy);
}

/* For the owner, all copies get the same keywords, so that no keyword is lost when a copy is
 * removed. Another user may lack the rights for that, and writes only what changes the Email. */
static void plan_keywords(struct email_plan *plan, const struct catalog_message *message,
	const json_t *merged, json_t *wanted)
{
	const bool is_owner = principal_owns(plan->call->user->who, plan->call->account);
	FOR_VISIBLE_COPIES (copy, message) {
		json_auto_t *own = jmap_keywords_of_copy(copy);
		add_flags_step(plan, copy, own, wanted, FLAGS_REMOVE);
		add_flags_step(plan, copy, wanted, is_owner ? own : merged, FLAGS_ADD);
	}
}

/* ---- Mailboxes ---- */

/* The first copy from this one on whose folder is not wanted. */
static const struct catalog_copy *next_unwanted(
	const struct catalog_copy *copy, const json_t *wanted)
{
	for (copy = catalog_visible(copy); copy; copy = catalog_visible(copy->next))
		if (!json_object_get(wanted, jmap_id_of(JMAP_MAILBOX, copy->folder->id.uuid).text))
			break;
	return copy;
}

/* Prefers a move to a copy and an expunge, because a move needs no room in the quota, and leaves
 * nothing in the vault. */
static struct error *plan_mailboxes(struct email_plan *plan, const struct catalog_message *message,
	const json_t *present, json_t *wanted)
{
	const struct catalog_copy *leaving = next_unwanted(message->copies, wanted);
	const char *id;
	json_t *value;
	if (json_object_size(wanted) > MAX_OF(JMAP_MAILBOXES_PER_EMAIL, json_object_size(present)))
		return jmap_fail(plan->call, "tooManyMailboxes",
			"An Email can be in at most %d Mailboxes", JMAP_MAILBOXES_PER_EMAIL);
	json_object_foreach (wanted, id, value) {
		struct mail_step step = {.kind = leaving ? MAIL_MOVE : MAIL_COPY};
		if (json_object_get(present, id))
			continue;
		TRY(jmap_mailbox_id_check(plan->call, id, &step.to));
		add_step(plan, step, leaving ? leaving : catalog_visible(message->copies));
		leaving = leaving ? next_unwanted(leaving->next, wanted) : NULL;
	}
	for (; leaving; leaving = next_unwanted(leaving->next, wanted))
		add_step(plan, (struct mail_step){.kind = MAIL_EXPUNGE}, leaving);
	return NULL;
}

/* ---- Updates ---- */

/* Keywords are not case-sensitive, and a Mailbox may be named by its creation id. */
static json_t *normalise_paths(struct jmap_call *call, json_t *patch)
{
	static const struct slice keywords = SLICE_INIT("keywords/"),
				  mailboxes = SLICE_INIT("mailboxIds/");
	json_t *normal = jmap_keep(call, json_object()), *value;
	const char *given;
	json_object_foreach (patch, given, value) {
		char *path = arena_cstr(&call->op->arena, slice_from_cstr(given));
		const bool is_keyword = slice_starts_with(slice_from_cstr(path), keywords);
		const bool is_mailbox = slice_starts_with(slice_from_cstr(path), mailboxes);
		for (char *at = path; is_keyword && *at; at++)
			*at = ascii_lower(*at);
		if (is_mailbox)
			path = arena_printf(&call->op->arena, "mailboxIds/%s",
				jmap_resolve_id(call, path + mailboxes.len));
		/* Some clients remove a member of a set by making it false. */
		jmap_put(normal, path,
			(is_keyword || is_mailbox) && json_is_false(value) ? json_null()
									   : json_incref(value));
	}
	return normal;
}

struct error *email_plan_update(struct email_plan *plan, const char *id, json_t *patch)
{
	struct jmap_call *call = plan->call;
	const struct catalog_message *message;
	json_t *after, *keywords, *mailboxes;
	TRY(find_email(plan, id, &message));
	json_auto_t *before = jmap_email_identity(message->id, message->thread->id, message->size);
	jmap_put(before, "receivedAt", jmap_utc_date((int64_t)(message->date_us / US_PER_S)));
	jmap_put(before, "keywords", jmap_keywords_of(message));
	jmap_put(before, "mailboxIds", jmap_mailbox_ids_of(message));
	TRY(jmap_patch(call, before, normalise_paths(call, patch), &after));
	TRY(jmap_check_writable(call, before, after, "keywords mailboxIds"));
	TRY(jmap_keywords_read(call, jmap_member(after, "keywords"), &keywords));
	TRY(jmap_mailbox_ids_read(call, jmap_member(after, "mailboxIds"), &mailboxes));
	plan_keywords(plan, message, json_object_get(before, "keywords"), keywords);
	return plan_mailboxes(plan, message, json_object_get(before, "mailboxIds"), mailboxes);
}

struct error *email_plan_destroy(struct email_plan *plan, const char *id)
{
	const struct catalog_message *message;
	TRY(find_email(plan, id, &message));
	FOR_VISIBLE_COPIES (copy, message)
		add_step(plan, (struct mail_step){.kind = MAIL_EXPUNGE}, copy);
	return NULL;
}

/* Flag changes come first, so that copies and moves carry the new flags. Copies come before moves
 * and expunges, because a copy needs its source. */
struct error *email_plan_finish(struct email_plan *plan, struct mail_transaction *transaction)
{
	static const enum mail_step_kind order[] = {
		MAIL_REQUIRE, MAIL_CHANGE_FLAGS, MAIL_COPY, MAIL_MOVE, MAIL_EXPUNGE};
	if (plan->is_too_large)
		return jmap_fail(
			plan->call, "tooLarge", "The Email has too many copies for one change");
	transaction->steps = ARENA_ARRAY(&plan->call->op->arena, struct mail_step, plan->count + 1);
	for (size_t k = 0; k < ARRAY_SIZE(order); k++)
		for (size_t i = 0; i < plan->count; i++)
			if (plan->steps[i].kind == order[k])
				transaction->steps[transaction->count++] = plan->steps[i];
	return NULL;
}
