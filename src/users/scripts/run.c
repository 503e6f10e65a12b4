/* Chooses the scripts for one message, and answers the interpreter's questions. */

#include "base/clock.h"
#include "users/directory/addresses/own_address.h"
#include "mail/store/folders/folder_role.h"
#include "users/scripts/internal.h"
#include "users/scripts/memory.h"
#include "users/scripts/out_of_office.h"
#include "users/scripts/script_targets.h"
#include "users/scripts/settings.h"
#include "mail/store/folders/special_use.h"
#include "mail/store/folders/namespaces.h"
#include "users/scripts/steps.h"

struct asking {
	struct mail_store *store;
	struct account_id account;
	const struct compiled *site, *user; /* `user` may be NULL */
	const struct filter_run *run;
};

static struct error *list_folders(
	struct op *op, void *context, const struct sieve_folder **ret_all, size_t *ret_count)
{
	const struct asking *asking = context;
	struct arena *arena = &op->arena;
	struct mailbox_list list;
	TRY(mailbox_list(op, asking->store, asking->account, &list));
	struct sieve_folder *all = ARENA_ARRAY(arena, struct sieve_folder, list.count + 1);
	for (size_t i = 0; i < list.count; i++)
		all[i] = (struct sieve_folder){.path = path_to_name(arena, list.items[i].path),
			.id = slice_printf(arena, "F%s", uuid_text(arena, list.items[i].id.uuid)),
			.special_use = special_use_text(arena, list.items[i].special_use)};
	*ret_all = all;
	*ret_count = list.count;
	return NULL;
}

static struct error *find_include(struct op *op, void *context, struct slice name, bool is_global,
	const struct sieve_program **ret_program)
{
	const struct asking *asking = context;
	const struct compiled *scripts = is_global ? asking->site : asking->user;
	*ret_program = NULL;
	for (size_t i = 0; scripts && i < scripts->includes.count; i++)
		if (slice_equal(scripts->includes.items[i].name, name))
			*ret_program = scripts->includes.items[i].program;
	return NULL;
}

static struct error *remembers(struct op *op, void *context, struct slice key, bool *ret_does)
{
	const struct asking *asking = context;
	*ret_does = false;
	return asking->run->only
		       ? NULL
		       : sieve_memory_has(op, asking->store, asking->account, key, ret_does);
}

static struct error *owns_recipient(struct op *op, void *context, bool *ret_does)
{
	const struct filter_run *run = ((const struct asking *)context)->run;
	*ret_does = !run->accounts || slice_equal_nocase(run->input.recipient, run->input.user);
	return *ret_does ? NULL
			 : account_owns_address(
				   op, run->accounts, run->account, run->input.recipient, ret_does);
}

static struct error *is_filed_as_junk(
	struct op *op, const struct asking *asking, const struct sieve_result *result, bool *ret_is)
{
	struct mailbox_list list;
	TRY(mailbox_list(op, asking->store, asking->account, &list));
	for (size_t i = 0; i < result->count && !*ret_is; i++) {
		const struct sieve_action *action = &result->actions[i];
		uint32_t use = special_use_find(slice_from(action->special_use, 1));
		struct slice path = sieve_store_path(&op->arena, action);
		for (size_t k = 0; k < list.count; k++)
			if (slice_equal(list.items[k].path, path))
				use = list.items[k].special_use;
		*ret_is = action->kind == SIEVE_STORE && folder_role(path, use) == SPECIAL_JUNK;
	}
	return NULL;
}

/* Removes the vacation reply to junk, because the sender of spam is usually forged. The check runs
 * on the final result, because a later script may file the message as junk. */
static struct error *withhold_reply_to_junk(
	struct op *op, const struct asking *asking, struct sieve_result *result)
{
	bool is_junk = asking->run->is_junk;
	size_t at = 0;
	while (at < result->count && result->actions[at].kind != SIEVE_VACATION)
		at++;
	if (at < result->count && !is_junk)
		TRY(is_filed_as_junk(op, asking, result, &is_junk));
	if (at == result->count || !is_junk)
		return NULL;
	result->count--;
	memmove(&result->actions[at], &result->actions[at + 1],
		(result->count - at) * sizeof(*result->actions));
	result->note = "no vacation reply: the message is junk";
	return NULL;
}

/* Returns false, and puts the problem into *ret_result, if one of the scripts no longer
 * compiles. */
static bool add_scripts(struct op *op, struct buf *scripts, const struct compiled_script *items,
	size_t count, bool is_beside, struct sieve_result *ret_result)
{
	for (const struct compiled_script *one = items; one && one < items + count; one++) {
		const struct sieve_script script = {
			arena_dup(&op->arena, one->name), one->program, is_beside};
		if (!one->program) {
			ret_result->problem = one->problem;
			ret_result->problem.text =
				arena_cstr(&op->arena, slice_from_cstr(one->problem.text));
			ret_result->problem_script = script.name;
			return false;
		}
		buf_append(scripts, slice_of(&script, sizeof(script)));
	}
	return true;
}

/* The administrator's `before` scripts must run even if the user's script is unusable. */
static void choose_scripts(struct op *op, const struct asking *asking, const struct filter_run *run,
	struct sieve_input *input, struct sieve_result *failure)
{
	const struct compiled *site = asking->site, *user = asking->user;
	struct buf scripts = buf_in(&op->arena);
	if (run->only) {
		const struct sieve_script only = {.name = SLICE("script"), .program = run->only};
		buf_append(&scripts, slice_of(&only, sizeof(only)));
	} else if (!run->only_replies) {
		add_scripts(op, &scripts, site->before.items, site->before.count, false, failure);
		input->leading_count = scripts.len / sizeof(struct sieve_script);
		if (user)
			add_scripts(op, &scripts, user->active, 1, false, failure);
		if (!failure->problem.text)
			add_scripts(
				op, &scripts, site->after.items, site->after.count, false, failure);
	}
	if (!run->only && user && input->may_send &&
		out_of_office_applies(&user->dates, input->now_us))
		add_scripts(op, &scripts, user->out_of_office.items, 1, true, failure);
	input->scripts = (const struct sieve_script *)(void *)scripts.ptr;
	input->script_count = scripts.len / sizeof(struct sieve_script);
}

static bool has_program(const struct compiled *scripts, const struct sieve_program *program)
{
	for (size_t i = 0; scripts && i < scripts->includes.count; i++)
		if (scripts->includes.items[i].program == program)
			return true;
	return false;
}

/* Records for each recipient in the actions of the user's own scripts since when the scripts have
 * named it. */
static void date_recipients(struct op *op, const struct asking *asking, struct sieve_result *result)
{
	for (size_t i = 0; i < result->count; i++) {
		struct sieve_action *action = &result->actions[i];
		if (!action->recipient_count || !has_program(asking->user, action->program))
			continue;
		uint64_t *named_us = ARENA_ARRAY(&op->arena, uint64_t, action->recipient_count);
		for (size_t k = 0; k < action->recipient_count; k++)
			named_us[k] = script_targets_named_us(
				asking->user->targets, asking->run->version, action->recipients[k]);
		action->named_us = named_us;
	}
}

struct error *filters_run(struct op *op, struct filters *filters, const struct filter_run *run,
	struct sieve_result *ret_result)
{
	struct compiled *user = NULL;
	struct sieve_result failure = {0};
	struct error *err = ID_IS_NIL(run->version)
				    ? NULL
				    : filters_user_scripts(op, filters, run->version, &user);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (err)
		failure.problem.text = arena_printf(&op->arena,
			"the user's scripts cannot be read: %s", error_chain(&op->arena, err));
	struct compiled *site = filters_site_scripts(filters);
	struct asking asking = {filters_store(filters), run->account, site, user, run};
	const struct sieve_host host = {
		list_folders, find_include, remembers, &asking, owns_recipient};
	struct sieve_input input = run->input;
	input.host = &host;
	input.now_us = clock_realtime_us();
	input.max_redirects = (unsigned)sieve_config.max_redirects;
	choose_scripts(op, &asking, run, &input, &failure);
	err = sieve_run(op, &input, ret_result);
	if (!err)
		err = withhold_reply_to_junk(op, &asking, ret_result);
	if (!err)
		date_recipients(op, &asking, ret_result);
	compiled_unref(site);
	compiled_unref(user);
	if (!err && failure.problem.text && !ret_result->problem.text) {
		ret_result->problem = failure.problem;
		ret_result->problem_script = failure.problem_script;
	}
	return err;
}
