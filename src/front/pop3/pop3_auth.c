/* Implements the login commands USER, PASS and AUTH (RFC 5034). */

#include "front/pop3/pop3_private.h"
#include "net/session/proxy.h"

/* Continues in LANE_BULK, because reading a large maildrop must not occupy one of the few threads
 * for passwords. */
static enum step signed_in(struct pop3 *pop3, struct command *command, struct account_id account,
	struct slice name, struct slice mechanism)
{
	/* The session may be logged in already, if an earlier attempt failed to read the
	 * maildrop. */
	if (!session_is_signed_in(pop3->session) &&
		!session_sign_in(pop3->session, account.uuid, name, mechanism)) {
		pop3_reply(pop3, "-ERR [IN-USE] Too many connections for this account");
		return STEP_CLOSE;
	}
	session_auth_succeeded(pop3->session);
	if (session_proxy(pop3->session)) {
		pop3_reply(pop3, "+OK Logged in");
		return STEP_DONE;
	}
	pop3->account = account;
	command->cursor = &pop3->maildrop;
	command->lane = LANE_BULK;
	return STEP_MORE;
}

static enum step open_maildrop(struct op *op, struct pop3 *pop3)
{
	struct error *err = pop3_maildrop_open(op, pop3);
	if (err) {
		pop3_answer_error(op, pop3, err);
		return STEP_CLOSE;
	}
	pop3->is_open = true;
	pop3_reply(pop3, "+OK %zu messages", pop3->maildrop.count);
	return STEP_DONE;
}

static enum step wrong(struct pop3 *pop3, struct slice name)
{
	bool may_go_on = session_auth_failed(pop3->session, name);
	pop3_reply(pop3, "-ERR [AUTH] %s",
		session_take_refusal(pop3->session, "Authentication failed"));
	return may_go_on ? STEP_DONE : STEP_CLOSE;
}

static enum step limited(struct pop3 *pop3)
{
	pop3_reply(pop3, "-ERR [SYS/TEMP] %s",
		session_take_refusal(pop3->session, "Too many failed logins; try again later"));
	return STEP_DONE;
}

static enum step hash_password(struct command *command)
{
	command->lane = LANE_AUTH;
	return STEP_MORE;
}

enum step pop3_user(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	struct sasl_terms terms = sasl_terms_of(pop3->service->auth, pop3->session);
	struct slice name = slice_trim(args);
	if (!terms.is_private) {
		pop3_reply(pop3, "-ERR [AUTH] Use STLS first");
		return STEP_DONE;
	}
	if (!name.len || name.len >= sizeof(pop3->user) ||
		slice_find_char(name, '\0') != name.len) {
		pop3_reply(pop3, "-ERR A user name is required");
		return STEP_DONE;
	}
	COPY_BYTES(pop3->user, sizeof(pop3->user), name);
	pop3->user[name.len] = '\0';
	pop3_reply(pop3, "+OK Send PASS");
	return STEP_DONE;
}

enum step pop3_pass(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	if (command->cursor)
		return open_maildrop(op, pop3);
	if (!pop3->user[0]) {
		pop3_reply(pop3, "-ERR Send USER first");
		return STEP_DONE;
	}
	struct sasl_terms terms = sasl_terms_of(pop3->service->auth, pop3->session);
	struct slice name = arena_dup(&op->arena, slice_from_cstr(pop3->user));
	terms.may_hash = command->lane == LANE_AUTH;
	struct account_id account;
	enum sasl_outcome outcome;
	struct error *err = sasl_login(op, &terms, name, args, &account, &outcome);
	if (!err && outcome == SASL_NEEDS_HASH)
		return hash_password(command);
	pop3->user[0] = '\0';
	if (err) {
		pop3_answer_error(op, pop3, err);
		return STEP_DONE;
	}
	if (outcome == SASL_LIMITED)
		return limited(pop3);
	return outcome == SASL_SIGNED_IN ? signed_in(pop3, command, account, name, SLICE("USER"))
					 : wrong(pop3, name);
}

static enum step auth_answer(struct op *op, struct session *session, struct command *command);

static enum step auth_over(struct op *op, struct pop3 *pop3, struct command *command,
	const struct error *err, enum sasl_outcome outcome)
{
	if (err)
		pop3_answer_error(op, pop3, err);
	else if (outcome == SASL_SIGNED_IN)
		return signed_in(pop3, command, sasl_account(pop3->exchange),
			sasl_user_name(pop3->exchange), sasl_mechanism(pop3->exchange));
	else if (outcome == SASL_LIMITED)
		return limited(pop3);
	else if (outcome == SASL_WRONG)
		return wrong(pop3, sasl_user_name(pop3->exchange));
	else
		pop3_reply(pop3, outcome == SASL_CANCELLED ? "-ERR Authentication cancelled"
							   : "-ERR Malformed authentication data");
	return STEP_DONE;
}

static enum step auth_step(
	struct op *op, struct pop3 *pop3, struct command *command, struct slice input)
{
	struct slice output;
	enum sasl_outcome outcome = SASL_MALFORMED;
	struct error *err = sasl_step(op, pop3->exchange, input, &output, &outcome);
	if (!err && outcome == SASL_NEEDS_HASH)
		return hash_password(command);
	if (!err && outcome == SASL_CONTINUE) {
		pop3_reply(pop3, "+ " SLICE_FMT, SLICE_ARG(output));
		session_expect(pop3->session, POP3_MODE_LINE, LANE_LOGIN, auth_answer);
		return STEP_DONE;
	}
	enum step step = auth_over(op, pop3, command, err, outcome);
	sasl_free(pop3->exchange);
	pop3->exchange = NULL;
	return step;
}

static enum step auth_answer(struct op *op, struct session *session, struct command *command)
{
	struct pop3 *pop3 = session_state(session);
	bool is_broken = command->flags & COMMAND_TOO_BIG;
	if (command->cursor)
		return open_maildrop(op, pop3);
	return auth_step(op, pop3, command, is_broken ? SLICE("!") : command->line);
}

static void list_mechanisms(struct pop3 *pop3)
{
	struct sasl_terms terms = sasl_terms_of(pop3->service->auth, pop3->session);
	pop3_reply(pop3, "+OK");
	for (const char *const *name = sasl_mechanisms(&terms); *name; name++)
		pop3_reply(pop3, "%s", *name);
	pop3_reply(pop3, ".");
}

enum step pop3_auth(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	struct slice rest = slice_trim(args), mechanism, initial = SLICE("");
	if (command->cursor)
		return open_maildrop(op, pop3);
	if (command->lane == LANE_AUTH)
		return auth_step(op, pop3, command, initial);
	if (!rest.len) {
		list_mechanisms(pop3);
		return STEP_DONE;
	}
	slice_split(&rest, ' ', &mechanism);
	if (rest.ptr)
		initial = slice_trim(rest);
	struct sasl_terms terms = sasl_terms_of(pop3->service->auth, pop3->session);
	struct error *err = sasl_begin(op, &terms, mechanism, &pop3->exchange);
	if (err) {
		pop3_answer_error(op, pop3, err);
		return STEP_DONE;
	}
	return auth_step(op, pop3, command, initial);
}
