/* Matches and prints actors. */

#include "mail/undo/actors.h"

#include "base/buf.h"

const char *const actor_kind_names[] = {[ACTOR_SERVER] = "server",
	[ACTOR_USER] = "user",
	[ACTOR_ADMIN] = "admin",
	[ACTOR_DELIVERY] = "delivery",
	[ACTOR_SCRIPT] = "script",
	[ACTOR_RULE] = "rule",
	[ACTOR_TASK] = "task",
	[ACTOR_UNDO] = "undo",
	[ACTOR_UNKNOWN] = "unknown",
	NULL};

bool actor_matches(const struct actor *actor, struct slice text)
{
	const struct slice names[] = {slice_from_cstr(actor_kind_names[actor->kind]), actor->name,
		actor->credential, actor->protocol, actor->address};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (slice_equal_nocase(names[i], text))
			return true;
	/* The word "password" matches a login that used neither an app password nor a token. */
	return !text.len || (actor->kind == ACTOR_USER && !actor->credential.len &&
				    slice_equal_nocase(text, SLICE("password")));
}

const char *actor_text(struct arena *arena, const struct actor *actor)
{
	static const struct {
		const char *alone, *before_name;
	} words[] = {[ACTOR_SERVER] = {"the server", "the server for "},
		[ACTOR_USER] = {"a user", ""},
		[ACTOR_ADMIN] = {"an administrator", "the administrator "},
		[ACTOR_DELIVERY] = {"a delivery", "a delivery from "},
		[ACTOR_SCRIPT] = {"a Sieve script", "a Sieve script, on mail from "},
		[ACTOR_RULE] = {"a rule", "a rule, on mail from "},
		[ACTOR_TASK] = {"a task", "the task "},
		[ACTOR_UNDO] = {"an undo", "an undo by "},
		[ACTOR_UNKNOWN] = {"an actor that an earlier release did not record", ""}};
	struct buf text = buf_in(arena);
	buf_printf(&text, "%s",
		actor->name.len ? words[actor->kind].before_name : words[actor->kind].alone);
	buf_append(&text, actor->name);
	if (actor->credential.len)
		buf_printf(&text,
			actor->kind == ACTOR_USER ? " with \"" SLICE_FMT "\"" : " " SLICE_FMT,
			SLICE_ARG(actor->credential));
	if (actor->protocol.len) {
		buf_printf(&text, " (" SLICE_FMT "%s", SLICE_ARG(actor->protocol),
			actor->address.len ? " from " : "");
		buf_append(&text, actor->address);
		buf_append_char(&text, ')');
	}
	return arena_cstr(arena, buf_as_slice(&text));
}

struct actor actor_as_seen_by(const struct actor *actor, struct slice viewer)
{
	struct actor seen = *actor;
	if (!viewer.len || (actor->kind == ACTOR_USER && slice_equal(actor->name, viewer)))
		return seen;
	seen.address = SLICE_NONE;
	if (actor->kind == ACTOR_USER)
		seen.credential = SLICE_NONE;
	return seen;
}
