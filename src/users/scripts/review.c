/* Follows the active script's includes, checks the folders that the scripts name, and runs the
 * active script on a sample message. */

#include "users/scripts/review.h"

#include "base/clock.h"
#include "format/sieve/references.h"
#include "mail/store/folders/namespaces.h"
#include "users/scripts/internal.h"
#include "users/scripts/settings.h"
#include "users/scripts/steps.h"

#define SAMPLE "From: sender@example.net\r\nSubject: A sample\r\n\r\nText\r\n"

struct reviewing {
	struct op *op;
	struct script_review *review;
	struct compiled *site, *user;
	const struct compiled_script **reached; /* the active script first */
	size_t reached_count;
};

static const struct compiled_script *find_script(
	const struct reviewing *r, struct slice name, bool is_global)
{
	const struct compiled_list *list = is_global ? &r->site->includes : &r->user->includes;
	for (size_t i = 0; i < list->count; i++)
		if (list->items[i].program && slice_equal(list->items[i].name, name))
			return &list->items[i];
	return NULL;
}

static void add_fault(struct reviewing *r, struct slice script, const char *what)
{
	struct arena *arena = &r->op->arena;
	const char *fault =
		arena_printf(arena, "the Sieve script " SLICE_FMT " %s", SLICE_ARG(script), what);
	*ARENA_PUSH(arena, r->review->faults, r->review->fault_count) = fault;
}

static void reach(struct reviewing *r, const struct compiled_script *script)
{
	for (size_t i = 0; i < r->reached_count; i++)
		if (r->reached[i] == script)
			return;
	*ARENA_PUSH(&r->op->arena, r->reached, r->reached_count) = script;
}

static struct error *check_folder(struct reviewing *r, struct slice script, struct slice name)
{
	const struct script_review *review = r->review;
	struct arena *arena = &r->op->arena;
	struct slice path = sieve_store_path(arena, &(struct sieve_action){.folder = name}), here;
	const char *fault = NULL;
	bool is_foreign;
	if (!review->checks_folders)
		return NULL;
	for (size_t i = 0; i < review->folder_count; i++)
		if (slice_equal(review->folders[i], path))
			return NULL;
	TRY(review->find_foreign(r->op, review->context, name, &is_foreign, &here));
	if (is_foreign && !here.len)
		fault = "has no name here; create its owner, or set imap.shared_account";
	else if (is_foreign && !slice_equal(here, path))
		fault = arena_printf(arena,
			"is " SLICE_FMT " here; move with --accept, and then change the script",
			SLICE_ARG(path_to_name(arena, here)));
	else if (!sieve_config.creates_folders && !path_is_reserved(path))
		fault = "does not exist; see sieve.create_folders";
	if (fault)
		add_fault(r, script,
			arena_printf(arena, "files into " SLICE_FMT ", which %s", SLICE_ARG(name),
				fault));
	return NULL;
}

static struct error *resolve(struct reviewing *r, const struct compiled_script *script)
{
	struct arena *arena = &r->op->arena;
	struct sieve_reference *needs;
	size_t count = sieve_references(arena, script->program, &needs);
	for (const struct sieve_reference *one = needs; count--; one++) {
		bool is_global = one->kind == SIEVE_NEEDS_GLOBAL_SCRIPT;
		if (one->kind == SIEVE_NEEDS_FOLDER) {
			TRY(check_folder(r, script->name, one->name));
			continue;
		}
		const struct compiled_script *included = find_script(r, one->name, is_global);
		if (included)
			reach(r, included);
		else if (!one->is_optional)
			add_fault(r, script->name,
				arena_printf(arena,
					"includes " SLICE_FMT ", which is missing here%s",
					SLICE_ARG(one->name),
					is_global ? "; see sieve.global" : ""));
	}
	return NULL;
}

static struct error *list_folders(
	struct op *op, void *context, const struct sieve_folder **ret_all, size_t *ret_count)
{
	const struct script_review *review = ((const struct reviewing *)context)->review;
	struct sieve_folder *all =
		ARENA_ARRAY(&op->arena, struct sieve_folder, review->folder_count + 1);
	for (size_t i = 0; i < review->folder_count; i++)
		all[i].path = path_to_name(&op->arena, review->folders[i]);
	*ret_all = all;
	*ret_count = review->folder_count;
	return NULL;
}

static struct error *find_include(struct op *op, void *context, struct slice name, bool is_global,
	const struct sieve_program **ret_program)
{
	const struct compiled_script *script = find_script(context, name, is_global);
	*ret_program = script ? script->program : NULL;
	return NULL;
}

static struct error *remembers(struct op *op, void *context, struct slice key, bool *ret_does)
{
	*ret_does = false;
	return NULL;
}

static struct error *try_out(struct reviewing *r, const struct compiled_script *active)
{
	struct sieve_result result;
	const struct sieve_input input = {
		.scripts = &(struct sieve_script){active->name, active->program},
		.script_count = 1,
		.content = SLICE(SAMPLE),
		.sender = SLICE("sender@example.net"),
		.recipient = r->review->address,
		.user = r->review->address,
		.server_name = SLICE("localhost"),
		.now_us = clock_realtime_us(),
		.max_redirects = (unsigned)sieve_config.max_redirects,
		.may_send = true,
		.host = &(struct sieve_host){list_folders, find_include, remembers, r}};
	TRY(sieve_run(r->op, &input, &result));
	if (result.problem.text)
		add_fault(r, result.problem_script,
			arena_printf(&r->op->arena, "fails here in line %u: %s",
				result.problem.line, result.problem.text));
	return NULL;
}

struct error *scripts_review(struct op *op, struct script_review *review)
{
	const struct script_set *set = review->set;
	struct reviewing r = {op, review};
	const char *setting;
	if (!script_set_active(set))
		return NULL;
	TRY(site_scripts_read(op, &setting, &r.site));
	r.user = compiled_new();
	r.user->includes.items = ARENA_ARRAY(&r.user->op.arena, struct compiled_script, set->count);
	for (size_t i = 0; i < set->count; i++)
		compiled_add(
			r.user, &r.user->includes, set->scripts[i].name, set->scripts[i].source);
	const struct compiled_script *active = find_script(&r, script_set_active(set)->name, false);
	if (active)
		reach(&r, active);
	struct error *err = NULL;
	for (size_t i = 0; !err && i < r.reached_count; i++)
		err = resolve(&r, r.reached[i]);
	if (!err && active && !review->fault_count)
		err = try_out(&r, active);
	compiled_unref(r.user);
	compiled_unref(r.site);
	return err;
}
