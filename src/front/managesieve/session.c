/* The ManageSieve session: greeting, replies and the table of commands. */

#include "base/log.h"
#include "users/scripts/settings.h"
#include "front/managesieve/internal.h"
#include "format/sieve/sieve.h"

struct managesieve_config managesieve_config;

/* clang-format off */
const struct setting managesieve_settings[] = {
	{"managesieve.listen", SETTING_LIST, (void *)&managesieve_config.listen, .default_value = "",
		.help = "Addresses for ManageSieve with STARTTLS, separated by commas, such as 0.0.0.0:4190."},
	{"managesieve.listen_tls", SETTING_LIST, (void *)&managesieve_config.listen_tls, .default_value = "",
		.help = "Addresses for ManageSieve with implicit TLS."},
	{"managesieve.idle_timeout", SETTING_DURATION, &managesieve_config.idle_timeout_ms, .default_value = "30 min", .min = 100, .max = 86400000, .reloadable = true,
		.help = "Idle timeout after login."},
	{},
};
/* clang-format on */

static const uint64_t login_timeout_ms = 180000;

enum step managesieve_reply(struct managesieve *client, const char *status, const char *text)
{
	struct buf *out = session_output(client->session);
	buf_printf(out, "%s \"", status);
	/* The text is always one quoted line without escapes, because many clients understand
	 * nothing else. */
	for (size_t i = 0; text[i] && (i < 1000 || (text[i] & 0xc0) == 0x80); i++) {
		bool is_special = (unsigned char)text[i] < ' ' || text[i] == '\\';
		buf_append_char(out, text[i] == '"' ? '\'' : is_special ? ' ' : text[i]);
	}
	buf_append(out, SLICE("\"\r\n"));
	return STEP_DONE;
}

enum step managesieve_reply_error(
	struct op *op, struct managesieve *client, const char *status, const struct error *err)
{
	if (err->kind == ERR_INVALID || err->kind == ERR_DENIED || err->kind == ERR_NOT_FOUND ||
		err->kind == ERR_EXISTS || err->kind == ERR_LIMIT)
		return managesieve_reply(client, status, err->message);
	log_warn(op, "managesieve-refused", FIELD_TEXT("peer", session_peer(client->session)),
		FIELD_ERROR(op, err));
	/* An uncertain result gets BYE, because NO would say that nothing has changed. */
	bool is_uncertain = err->kind == ERR_UNCERTAIN;
	managesieve_reply(client, is_uncertain ? "BYE (TRYLATER)" : "NO (TRYLATER)",
		arena_printf(&op->arena, "Temporary failure, try again later (%s)",
			uuid_text(&op->arena, op->id)));
	return is_uncertain ? STEP_CLOSE : STEP_DONE;
}

static enum step say_capabilities(struct managesieve *client, const char *text)
{
	struct buf *out = session_output(client->session);
	const struct sasl_terms terms = sasl_terms_of(client->service->auth, client->session);
	const char *const *mechanisms = sasl_mechanisms(&terms);
	buf_printf(out,
		"\"IMPLEMENTATION\" \"Holdfast\"\r\n\"SIEVE\" \"%s\"\r\n\"NOTIFY\" \"mailto\"\r\n"
		"\"MAXREDIRECTS\" \"%llu\"\r\n\"UNAUTHENTICATE\"\r\n\"SASL\" \"",
		sieve_extensions, (unsigned long long)sieve_config.max_redirects);
	for (size_t i = 0; mechanisms[i]; i++)
		buf_printf(out, "%s%s", i ? " " : "", mechanisms[i]);
	buf_append(out, SLICE("\"\r\n"));
	if (session_can_start_tls(client->session) && !session_is_signed_in(client->session))
		buf_append(out, SLICE("\"STARTTLS\"\r\n"));
	buf_append(out, SLICE("\"VERSION\" \"1.0\"\r\n"));
	return managesieve_reply(client, "OK", text);
}

static enum step greet(struct op *op, struct session *session)
{
	struct managesieve *client = session_state(session);
	client->session = session;
	client->service = session_context(session);
	return say_capabilities(client, "Holdfast is ready");
}

static enum step capability(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	return say_capabilities(client, "Done");
}

static enum step starttls(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	if (!session_can_start_tls(client->session))
		return managesieve_reply(client, "NO", "STARTTLS is not available");
	managesieve_reply(client, "OK", "Begin TLS negotiation");
	return STEP_START_TLS;
}

static enum step logout(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	managesieve_reply(client, "OK", "Logged out");
	return STEP_CLOSE;
}

static enum step noop(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	struct buf *out = session_output(client->session);
	if (command->count == 1)
		return managesieve_reply(client, "OK", "Done");
	buf_append(out, SLICE("OK (TAG "));
	syntax_put_string(out, command->words[1].text);
	return managesieve_reply(client, ")", "Done");
}

static enum step unauthenticate(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	session_sign_out(client->session);
	return managesieve_reply(client, "OK", "Logged out");
}

enum when { ANY_TIME, BEFORE_LOGIN, AFTER_LOGIN };

static const struct {
	const char *name;
	enum when when;
	size_t least, most; /* the number of arguments */
	managesieve_handler handler;
} verbs[] = {
	{"AUTHENTICATE", BEFORE_LOGIN, 1, 2, managesieve_authenticate},
	{"STARTTLS", BEFORE_LOGIN, 0, 0, starttls},
	{"LOGOUT", ANY_TIME, 0, 0, logout},
	{"CAPABILITY", ANY_TIME, 0, 0, capability},
	{"NOOP", ANY_TIME, 0, 1, noop},
	{"UNAUTHENTICATE", AFTER_LOGIN, 0, 0, unauthenticate},
	{"HAVESPACE", AFTER_LOGIN, 2, 2, managesieve_havespace},
	{"PUTSCRIPT", AFTER_LOGIN, 2, 2, managesieve_putscript},
	{"LISTSCRIPTS", AFTER_LOGIN, 0, 0, managesieve_listscripts},
	{"SETACTIVE", AFTER_LOGIN, 1, 1, managesieve_setactive},
	{"GETSCRIPT", AFTER_LOGIN, 1, 1, managesieve_getscript},
	{"DELETESCRIPT", AFTER_LOGIN, 1, 1, managesieve_deletescript},
	{"RENAMESCRIPT", AFTER_LOGIN, 2, 2, managesieve_renamescript},
	{"CHECKSCRIPT", AFTER_LOGIN, 1, 1, managesieve_checkscript},
};

const char *managesieve_parse(
	struct op *op, const struct command *command, struct syntax_command *ret_command)
{
	struct slice body = SLICE_NONE;
	*ret_command = (struct syntax_command){0};
	if (command->flags & COMMAND_TOO_BIG)
		return "The command is too large";
	struct error *err = command->body_count && command->bodies[0].spool
				    ? spool_view(op, command->bodies[0].spool, &body)
				    : NULL;
	return err ? err->message : syntax_parse(&op->arena, command->line, body, ret_command);
}

static enum step execute(struct op *op, struct session *session, struct command *command)
{
	struct managesieve *client = session_state(session);
	struct syntax_command parsed;
	const char *problem = managesieve_parse(op, command, &parsed);
	if (problem)
		return managesieve_reply(client,
			command->flags & COMMAND_TOO_BIG ? "NO (QUOTA/MAXSIZE)" : "NO", problem);
	/* Some clients send an empty line after a literal. */
	if (!parsed.count)
		return STEP_DONE;
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		/* The name must be at the very start of the line, because the framer has recognised
		 * the command only there. */
		if (!slice_equal_nocase(parsed.words[0].text, slice_from_cstr(verbs[i].name)) ||
			parsed.words[0].text.ptr != command->line.ptr)
			continue;
		bool is_signed_in = session_is_signed_in(session);
		if (verbs[i].when == (is_signed_in ? BEFORE_LOGIN : AFTER_LOGIN))
			return managesieve_reply(
				client, "NO", is_signed_in ? "Already logged in" : "Log in first");
		if (parsed.count - 1 < verbs[i].least || parsed.count - 1 > verbs[i].most)
			return managesieve_reply(client, "NO", "Wrong number of arguments");
		enum step step = verbs[i].handler(op, client, &parsed);
		if (step == STEP_MORE && client->exchange)
			command->lane = LANE_AUTH;
		return step;
	}
	return managesieve_reply(client, "NO", "Unknown command");
}

/* After STARTTLS, the server sends its capabilities again (RFC 5804 2.2). */
static enum step greet_again(struct op *op, struct session *session)
{
	return say_capabilities(session_state(session), "TLS is active");
}

static void closed(struct op *op, struct session *session)
{
	const struct managesieve *client = session_state(session);
	sasl_free(client->exchange);
}

const struct protocol managesieve_protocol = {
	.name = "managesieve",
	.framer_size = sizeof(struct syntax_framer),
	.state_size = sizeof(struct managesieve),
	.feed = syntax_feed,
	.max_input = SYNTAX_LINE_MAX,
	.spools_when_signed_in = true,
	.greet = greet,
	.greet_after_tls = greet_again,
	.greet_lane = LANE_QUICK,
	.execute = execute,
	.closed = closed,
	.say_busy = SLICE_INIT("BYE (TRYLATER) \"Too many connections\"\r\n"),
	.say_idle = SLICE_INIT("BYE \"Idle timeout\"\r\n"),
	.say_shutdown = SLICE_INIT("BYE (TRYLATER) \"The server is stopping\"\r\n"),
	.say_expired = SLICE_INIT("BYE \"The login has expired, log in again\"\r\n"),
	.say_disconnected = SLICE_INIT("BYE \"Disconnected by the administrator\"\r\n"),
	.say_too_big = SLICE_INIT("BYE \"Line too long\"\r\n"),
	.idle_timeout_ms = &managesieve_config.idle_timeout_ms,
	.unknown_idle_timeout_ms = &login_timeout_ms,
};
