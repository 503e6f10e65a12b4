/* Dispatch, replies and the small commands. */

#include <assert.h>
#include <stdlib.h>

#include "front/smtp/smtp_private.h"
#include "net/networks.h"

/* ---- Replies ---- */

static PRINTF_LIKE(2, 0) void reply_line(struct smtp *smtp, const char *format, va_list args)
{
	struct buf *out = session_output(smtp->session);
	size_t begin = out->len;
	buf_vprintf(out, format, args);
	/* A reply must stay one line, whatever the error's message contains. */
	for (size_t i = begin; i < out->len; i++)
		if ((unsigned char)AT(*out, i) < 0x20)
			AT(*out, i) = ' ';
	buf_append(out, SLICE("\r\n"));
}

void smtp_reply(struct smtp *smtp, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	reply_line(smtp, format, args);
	va_end(args);
}

enum step smtp_refuse(struct smtp *smtp, const char *format, ...)
{
	if (++smtp->errors > smtp_config.max_errors) {
		smtp_reply(smtp, "421 4.7.0 Too many errors");
		return STEP_CLOSE;
	}
	va_list args;
	va_start(args, format);
	reply_line(smtp, format, args);
	va_end(args);
	return STEP_DONE;
}

/* ---- Commands ---- */

bool smtp_is_gateway(const struct smtp *smtp)
{
	return smtp->kind == SMTP_MX &&
	       networks_contain(slice_from_cstr(smtp_config.gateways), session_peer(smtp->session));
}

bool smtp_is_trusted(const struct smtp *smtp)
{
	if (smtp->kind == SMTP_SUBMISSION)
		return session_is_signed_in(smtp->session);
	/* A gateway is never trusted. A reload applies its values before it checks them, so a host
	 * may briefly be in both smtp.gateways and outbound.networks. */
	return smtp->kind == SMTP_MX && !smtp_is_gateway(smtp) &&
	       networks_contain(slice_from_cstr(smtp_config.networks), session_peer(smtp->session));
}

void smtp_forget_envelope(struct smtp *smtp)
{
	struct envelope *envelope = smtp->envelope;
	if (!envelope)
		return;
	spool_free(envelope->chunks);
	smtp_firings_free(envelope->firings);
	arena_done(&envelope->arena);
	free(envelope);
	smtp->envelope = NULL;
	session_work_for(smtp->session, (struct uuid){0}, 0);
}

/* Keeps the HELO name for the Received field, and replaces characters that could end a comment or a
 * line there. */
static bool keep_name(struct smtp *smtp, struct slice name)
{
	if (!name.len)
		return false;
	name = slice_range(name, 0, sizeof(smtp->hello) - 1);
	for (size_t i = 0; i < name.len; i++) {
		unsigned char c = (unsigned char)AT(name, i);
		bool is_safe = c > 0x20 && c < 0x7f && !strchr("()<>\\\",;@", c);
		smtp->hello[i] = is_safe ? (char)c : '_';
	}
	smtp->hello[name.len] = '\0';
	return true;
}

static void offer_auth(struct op *op, struct smtp *smtp)
{
	if (smtp->kind != SMTP_SUBMISSION || session_is_signed_in(smtp->session))
		return;
	struct sasl_terms terms = sasl_terms_of(smtp->service->auth, smtp->session);
	const char *const *name = sasl_mechanisms(&terms);
	const char *line = "250-AUTH";
	if (!*name)
		return;
	for (; *name; name++)
		line = arena_printf(&op->arena, "%s %s", line, *name);
	smtp_reply(smtp, "%s", line);
}

/* A refused greeting does not count, and the client needs another one before MAIL. */
static enum step refuse_greeting(struct smtp *smtp, struct slice reply)
{
	smtp->hello[0] = '\0';
	smtp->must_greet = true;
	return smtp_refuse_by_rule(smtp, reply);
}

static enum step smtp_ehlo(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (smtp_moves_for_rules(smtp, command, STAGE_HELO))
		return STEP_MORE;
	if (!keep_name(smtp, slice_trim(args)))
		return smtp_refuse(smtp, "501 5.5.4 A domain or address literal is required");
	smtp->is_extended = true;
	smtp_forget_envelope(smtp);
	struct slice refusal = smtp_ask_rules(op, smtp, STAGE_HELO, NULL);
	if (refusal.len)
		return refuse_greeting(smtp, refusal);
	smtp_reply(smtp, "250-%s greets %s", session_server_name(), smtp->hello);
	static const char *const extensions[] = {"PIPELINING", "8BITMIME", "SMTPUTF8", "CHUNKING",
		"BINARYMIME", "ENHANCEDSTATUSCODES"};
	for (size_t i = 0; i < ARRAY_SIZE(extensions); i++)
		smtp_reply(smtp, "250-%s", extensions[i]);
	smtp_offer_sending(op, smtp);
	if (session_can_start_tls(smtp->session))
		smtp_reply(smtp, "250-STARTTLS");
	offer_auth(op, smtp);
	if (smtp->kind != SMTP_LMTP)
		smtp_reply(smtp, "250-HELP");
	smtp_reply(smtp, "250 SIZE %llu", (unsigned long long)smtp_config.max_message_bytes);
	return STEP_DONE;
}

static enum step smtp_helo(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (smtp_moves_for_rules(smtp, command, STAGE_HELO))
		return STEP_MORE;
	if (!keep_name(smtp, slice_trim(args)))
		return smtp_refuse(smtp, "501 5.5.4 A domain is required");
	smtp->is_extended = false;
	smtp_forget_envelope(smtp);
	struct slice refusal = smtp_ask_rules(op, smtp, STAGE_HELO, NULL);
	if (refusal.len)
		return refuse_greeting(smtp, refusal);
	smtp_reply(smtp, "250 %s", session_server_name());
	return STEP_DONE;
}

static enum step smtp_rset(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	smtp_forget_envelope(smtp);
	smtp_reply(smtp, "250 2.0.0 forgotten");
	return STEP_DONE;
}

static enum step smtp_noop(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	smtp_reply(smtp, "250 2.0.0 OK");
	return STEP_DONE;
}

static enum step smtp_vrfy(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (!slice_trim(args).len)
		return smtp_refuse(smtp, "501 5.5.4 An address is required");
	smtp_reply(smtp, "252 2.5.0 Cannot verify the address; try sending to it");
	return STEP_DONE;
}

static enum step smtp_help(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	smtp_reply(smtp, "214 2.0.0 See RFC 5321");
	return STEP_DONE;
}

static enum step smtp_quit(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	smtp_reply(smtp, "221 2.0.0 %s closing connection", session_server_name());
	return STEP_CLOSE;
}

static enum step smtp_starttls(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (slice_trim(args).len)
		return smtp_refuse(smtp, "501 5.5.4 STARTTLS takes no argument");
	if (session_is_tls(smtp->session) || session_is_signed_in(smtp->session))
		return smtp_refuse(smtp, "503 5.5.1 STARTTLS is not allowed now");
	if (!session_can_start_tls(smtp->session))
		return smtp_refuse(smtp, "454 4.7.0 TLS is not available");
	/* RFC 3207 4.2: discard everything that was said before TLS. */
	smtp_forget_envelope(smtp);
	smtp->hello[0] = '\0';
	smtp->must_greet = true;
	smtp_reply(smtp, "220 2.0.0 Ready to start TLS");
	return STEP_START_TLS;
}

static enum step smtp_unknown(
	struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	return smtp_refuse(smtp, "500 5.5.1 Unknown command");
}

static const smtp_handler handlers[] = {
	[SMTP_VERB_UNKNOWN] = smtp_unknown,
	[SMTP_VERB_EHLO] = smtp_ehlo,
	[SMTP_VERB_HELO] = smtp_helo,
	[SMTP_VERB_LHLO] = smtp_ehlo,
	[SMTP_VERB_MAIL] = smtp_mail,
	[SMTP_VERB_RCPT] = smtp_rcpt,
	[SMTP_VERB_DATA] = smtp_data,
	[SMTP_VERB_BDAT] = smtp_bdat,
	[SMTP_VERB_RSET] = smtp_rset,
	[SMTP_VERB_NOOP] = smtp_noop,
	[SMTP_VERB_VRFY] = smtp_vrfy,
	[SMTP_VERB_HELP] = smtp_help,
	[SMTP_VERB_STARTTLS] = smtp_starttls,
	[SMTP_VERB_AUTH] = smtp_auth,
	[SMTP_VERB_QUIT] = smtp_quit,
};
static_assert(ARRAY_SIZE(handlers) == SMTP_VERB_COUNT, "every verb has a handler");

/* ---- Dispatch ---- */

enum step smtp_greet(struct op *op, struct session *session)
{
	struct smtp *smtp = session_state(session);
	smtp->session = session;
	smtp->service = session_context(session);
	const struct protocol *protocol = session_protocol(session);
	smtp->kind = protocol == &lmtp_protocol         ? SMTP_LMTP
		     : protocol == &submission_protocol ? SMTP_SUBMISSION
							: SMTP_MX;
	/* A client must not get past the helo stage by leaving the greeting out. */
	smtp->must_greet = smtp->kind == SMTP_LMTP || rules_exist(smtp->service->rules, STAGE_HELO);
	struct slice refusal = smtp_ask_rules(op, smtp, STAGE_CONNECT, NULL);
	if (refusal.len) {
		smtp_reply(smtp, SLICE_FMT, SLICE_ARG(refusal));
		smtp_log_refusal(op, smtp, SLICE_NONE, SLICE_NONE);
		return STEP_CLOSE;
	}
	smtp_reply(smtp, "220 %s %s Holdfast", session_server_name(),
		smtp->kind == SMTP_LMTP ? "LMTP" : "ESMTP");
	return STEP_DONE;
}

enum step smtp_execute(struct op *op, struct session *session, struct command *command)
{
	struct smtp *smtp = session_state(session);
	if (!command->row)
		return smtp_refuse(smtp, "500 5.5.2 Line too long");
	/* BDAT handles a bad line end itself, because it must also refuse the rest of the mail. */
	if (command->flags & SMTP_BAD_LINE_END && !(command->flags & SMTP_TAKES_CHUNK))
		return smtp_refuse(smtp, SMTP_LINE_END_REPLY);
	struct slice arguments;
	const struct smtp_verb *verb = smtp_verb_find(command->line, &arguments);
	enum smtp_verb_id id = verb->kinds & smtp->kind ? verb->id : SMTP_VERB_UNKNOWN;
	return handlers[id](op, smtp, command, arguments);
}

void smtp_closed(struct op *op, struct session *session)
{
	struct smtp *smtp = session_state(session);
	smtp_forget_envelope(smtp);
	sasl_free(smtp->exchange);
	smtp_firings_free(smtp->firings);
	free(smtp->login);
}

/* Submission clears COMMAND_IS_SHORT, so that its commands run in a lane, because checking the
 * sender's address reads the store. */
static struct frame submission_feed(void *framer, unsigned mode, struct slice input)
{
	struct frame frame = smtp_feed(framer, mode, input);
	frame.flags &= ~(unsigned)COMMAND_IS_SHORT;
	return frame;
}

#define SMTP_PROTOCOL(protocol_name, cut, signs_in)                                                \
	{                                                                                          \
		.name = (protocol_name), .framer_size = sizeof(struct smtp_framer),                \
		.state_size = sizeof(struct smtp), .feed = (cut), .max_input = SMTP_LINE_MAX + 2,  \
		.greet = smtp_greet, .choose_greet_lane = smtp_greeting_lane,                      \
		.execute = smtp_execute, .closed = smtp_closed,                                    \
		.say_busy = SLICE_INIT("421 4.7.0 Too many connections\r\n"),                      \
		.say_idle = SLICE_INIT("421 4.4.2 Idle timeout\r\n"),                              \
		.say_shutdown =                                                                    \
			SLICE_INIT("421 4.3.2 The server is stopping, try again later\r\n"),       \
		.say_expired = SLICE_INIT("421 4.7.0 The login has expired, log in again\r\n"),    \
		.say_disconnected = SLICE_INIT("421 4.3.2 Disconnected by the administrator\r\n"), \
		.say_too_big = SLICE_INIT("421 4.5.2 Line too long\r\n"),                          \
		.idle_timeout_ms = &smtp_config.idle_timeout_ms,                                   \
		.spools_when_signed_in = (signs_in),                                               \
	}

const struct protocol smtp_protocol = SMTP_PROTOCOL("smtp", smtp_feed, false);
const struct protocol submission_protocol = SMTP_PROTOCOL("submission", submission_feed, true);
const struct protocol lmtp_protocol = SMTP_PROTOCOL("lmtp", smtp_feed, false);
