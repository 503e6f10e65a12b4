/* Makes the account's Sieve scripts equal to those on the old server, which it reads by ManageSieve
 * (RFC 5804). It then checks that the active script works here. Each problem is reported as a
 * difference, which stops the move until the operator accepts it. */

#include "jobs/migrate/move/private.h"
#include "users/directory/moving/old_server.h"
#include "users/scripts/review.h"
#include "users/scripts/script_edits.h"

/* Sends a command, and returns one entry for each data line of the reply. The line's string is in
 * `name`: a script's name for LISTSCRIPTS, and the script's text for GETSCRIPT. */
static struct error *ask_sieve(struct op *op, struct remote *remote, const char *command,
	struct user_script **ret_lines, size_t *ret_count)
{
	struct sieve_line line;
	*ret_lines = NULL;
	*ret_count = 0;
	TRY(remote_send(op, remote, "%s", command));
	for (;;) {
		TRY(remote_read_sieve(op, remote, &line));
		if (line.status == SIEVE_LINE_OK)
			return NULL;
		if (line.status != SIEVE_LINE_DATA || *ret_count == SCRIPTS_MAX)
			return op_fail(
				op, ERR_UNAVAILABLE, "the old server has not answered %s", command);
		*ARENA_PUSH(&op->arena, *ret_lines, *ret_count) =
			(struct user_script){.name = line.string,
				.is_active = slice_equal_nocase(line.rest, SLICE("ACTIVE"))};
	}
}

static struct error *read_scripts(struct op *op, struct remote *remote, struct script_set *ret_set)
{
	TRY(ask_sieve(op, remote, "LISTSCRIPTS", &ret_set->scripts, &ret_set->count));
	for (size_t i = 0; i < ret_set->count; i++) {
		struct user_script *content;
		size_t count;
		TRY(ask_sieve(op, remote,
			arena_printf(&op->arena, "GETSCRIPT %s",
				remote_quote(&op->arena, ret_set->scripts[i].name)),
			&content, &count));
		ret_set->scripts[i].source = count ? content->name : SLICE("");
	}
	return NULL;
}

static struct error *edit_script(struct op *op, const struct mover *mover, struct script_edit edit)
{
	return scripts_edit(op, mover->config.store, mover->config.account, &edit);
}

/* Turns every line of a script that does not compile into a comment. Only scripts that compile can
 * be stored, and the user needs the text to repair the script. */
static struct slice as_comment(struct arena *arena, struct slice source)
{
	struct buf text = buf_in(arena);
	struct slice line;
	buf_append(&text,
		SLICE("# This script is from the former server, and does not compile here.\r\n"));
	while (source.len && slice_split(&source, '\n', &line)) {
		line.len -= slice_ends_with(line, SLICE("\r"));
		buf_append(&text, SLICE("# "));
		buf_append(&text, line);
		buf_append(&text, SLICE("\r\n"));
	}
	return buf_as_slice(&text);
}

static struct error *put_script(struct op *op, struct mover *mover, const struct script_set *here,
	struct user_script *script)
{
	TRY(script_name_normalise(op, script->name, &script->name));
	const struct user_script *old = script_set_find(here, script->name);
	const struct error *fault = script_check(op, script->source);
	if (fault) {
		script->source = as_comment(&op->arena, script->source);
		script->is_active = false;
	}
	if (!old || !slice_equal(old->source, script->source))
		TRY(edit_script(op, mover,
			(struct script_edit){mover->is_dry ? SCRIPT_FITS : SCRIPT_PUT, script->name,
				.source = script->source, .size = script->source.len}));
	if (fault)
		DIFFERS(op, mover,
			"the Sieve script " SLICE_FMT
			" does not compile, and is kept as a comment: %s",
			SLICE_ARG(script->name), fault->message);
	return NULL;
}

/* Stores the scripts in `wanted`. A script that the store refuses is reported, and removed from
 * `wanted`. */
static struct error *put_scripts(struct op *op, struct mover *mover, const struct script_set *here,
	struct script_set *wanted)
{
	size_t stored = 0;
	for (size_t i = 0; i < wanted->count; i++) {
		struct user_script script = wanted->scripts[i];
		struct error *err = put_script(op, mover, here, &script);
		if (is_refusal(err)) {
			DIFFERS(op, mover, "the Sieve script " SLICE_FMT " is not copied: %s",
				SLICE_ARG(slice_range(wanted->scripts[i].name, 0, SCRIPT_NAME_MAX)),
				err->message);
			continue;
		}
		TRY(err);
		wanted->scripts[stored++] = script;
	}
	wanted->count = stored;
	return NULL;
}

static struct slice active_name(const struct script_set *set)
{
	return script_set_active(set) ? script_set_active(set)->name : SLICE("");
}

/* Stores the wanted scripts, activates the same one as the old server, and deletes all others. A
 * dry run only checks that the scripts would fit. */
static struct error *store_scripts(struct op *op, struct mover *mover, struct script_set *wanted)
{
	struct script_set here;
	TRY(scripts_read(op, mover->config.store, mover->config.account, &here));
	TRY(put_scripts(op, mover, &here, wanted));
	if (mover->is_dry)
		return NULL;
	if (!slice_equal(active_name(&here), active_name(wanted)))
		TRY(edit_script(
			op, mover, (struct script_edit){SCRIPT_ACTIVATE, active_name(wanted)}));
	for (size_t i = 0; i < here.count; i++)
		if (!script_set_find(wanted, here.scripts[i].name))
			TRY(edit_script(op, mover,
				(struct script_edit){SCRIPT_DELETE, here.scripts[i].name}));
	return NULL;
}

/* Tells scripts_review() whether a folder that a script names is shared or another user's, and its
 * local path. */
static struct error *find_foreign(struct op *op, void *context, struct slice name,
	bool *ret_is_foreign, struct slice *ret_path)
{
	const struct mover *mover = context;
	const struct source *source = &mover->source;
	struct source_mailbox folder = {.raw = name};
	source_name(&op->arena, &mover->login, &source->namespaces, source->own.delimiter, &folder);
	*ret_is_foreign = folder.space != SPACE_OWN && !folder.fault;
	return find_foreign_path(op, mover, &folder, ret_path);
}

struct error *mirror_scripts(
	struct op *op, struct mover *mover, const struct slice *folders, size_t folder_count)
{
	struct script_set wanted = {0};
	struct script_review review = {&wanted, mover->user.address, folders, folder_count,
		.checks_folders = mover->is_last || mover->looks_ahead,
		.find_foreign = find_foreign, .context = mover};
	struct remote_login login;
	struct remote *remote;
	if (!old_server.urls[REMOTE_SIEVE])
		DIFFERS(op, mover,
			"ManageSieve: no scripts are copied, because move.managesieve is not set; "
			"set it to none if there are none");
	if (!old_server_has(REMOTE_SIEVE))
		return NULL;
	TRY(old_server_as_master(op, REMOTE_SIEVE, mover->user.address, &login));
	struct error *err = remote_open(op, &login, &remote);
	if (err && err->kind == ERR_DENIED) {
		DIFFERS(op, mover,
			"ManageSieve: the old server refuses the login, so no scripts are copied");
		move_note(op, mover, "ManageSieve: %s", err->message);
		return NULL;
	}
	TRY(err);
	err = read_scripts(op, remote, &wanted);
	remote_close(remote);
	TRY(err);
	TRY(store_scripts(op, mover, &wanted));
	TRY(scripts_review(op, &review));
	for (size_t i = 0; i < review.fault_count; i++)
		DIFFERS(op, mover, "%s", review.faults[i]);
	return NULL;
}
