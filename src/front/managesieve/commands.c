/* The commands that work on scripts (RFC 5804 2.5 to 2.12). */

#include "users/scripts/script_edits.h"
#include "front/managesieve/internal.h"

static enum step edit(struct op *op, struct managesieve *client, struct script_edit change)
{
	static const char *const refusals[] = {[SCRIPT_FAULT_OTHER] = "NO",
		[SCRIPT_NONEXISTENT] = "NO (NONEXISTENT)",
		[SCRIPT_ALREADY_EXISTS] = "NO (ALREADYEXISTS)",
		[SCRIPT_IS_ACTIVE] = "NO (ACTIVE)",
		[SCRIPT_TOO_MANY] = "NO (QUOTA/MAXSCRIPTS)",
		[SCRIPT_TOO_LARGE] = "NO (QUOTA/MAXSIZE)",
		[SCRIPT_OVER_QUOTA] = "NO (QUOTA)",
		[SCRIPT_BAD_SOURCE] = "NO"};
	struct error *err = scripts_edit(op, client->service->store, client->account, &change);
	return err ? managesieve_reply_error(op, client, refusals[change.fault], err)
		   : managesieve_reply(client, "OK", "Done");
}

enum step managesieve_havespace(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	struct script_edit change = {.kind = SCRIPT_FITS, .name = command->words[1].text};
	if (!slice_parse_u64(command->words[2].text, &change.size))
		return managesieve_reply(client, "NO", "The size must be a number");
	return edit(op, client, change);
}

enum step managesieve_putscript(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	return edit(op, client,
		(struct script_edit){.kind = SCRIPT_PUT,
			.name = command->words[1].text,
			.source = command->words[2].text});
}

enum step managesieve_setactive(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	return edit(op, client,
		(struct script_edit){.kind = SCRIPT_ACTIVATE, .name = command->words[1].text});
}

enum step managesieve_deletescript(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	return edit(op, client,
		(struct script_edit){.kind = SCRIPT_DELETE, .name = command->words[1].text});
}

enum step managesieve_renamescript(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	return edit(op, client,
		(struct script_edit){.kind = SCRIPT_RENAME,
			.name = command->words[1].text,
			.new_name = command->words[2].text});
}

enum step managesieve_checkscript(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	struct error *err = script_check(op, command->words[1].text);
	return err ? managesieve_reply_error(op, client, "NO", err)
		   : managesieve_reply(client, "OK", "The script is valid");
}

enum step managesieve_listscripts(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	struct buf *out = session_output(client->session);
	struct script_set set;
	op->allows_stale_read = true;
	struct error *err = scripts_read(op, client->service->store, client->account, &set);
	if (err)
		return managesieve_reply_error(op, client, "NO", err);
	for (size_t i = 0; i < set.count; i++) {
		syntax_put_string(out, set.scripts[i].name);
		buf_append(out, set.scripts[i].is_active ? SLICE(" ACTIVE\r\n") : SLICE("\r\n"));
	}
	return managesieve_reply(client, "OK", "Done");
}

enum step managesieve_getscript(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	struct buf *out = session_output(client->session);
	struct script_set set;
	struct slice name;
	op->allows_stale_read = true;
	struct error *err = script_name_normalise(op, command->words[1].text, &name);
	if (!err)
		err = scripts_read(op, client->service->store, client->account, &set);
	if (err)
		return managesieve_reply_error(op, client, "NO", err);
	const struct user_script *script = script_set_find(&set, name);
	if (!script)
		return managesieve_reply(
			client, "NO (NONEXISTENT)", "There is no script with this name");
	buf_printf(out, "{%zu}\r\n", script->source.len);
	buf_append(out, script->source);
	buf_append(out, SLICE("\r\n"));
	return managesieve_reply(client, "OK", "Done");
}
