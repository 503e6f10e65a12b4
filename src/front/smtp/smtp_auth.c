/* AUTH (RFC 4954). */

#include <stdlib.h>

#include "front/smtp/smtp_private.h"
#include "net/session/proxy.h"

static enum step signed_in(struct op *op, struct smtp *smtp)
{
	smtp->account = sasl_account(smtp->exchange);
	struct slice refusal = smtp_ask_rules(op, smtp, STAGE_AUTH, NULL);
	if (refusal.len) {
		smtp->account = (struct account_id){0};
		free(smtp->login);
		smtp->login = NULL;
		/* A permanent refusal by a rule is counted and delayed like a wrong password, so
		 * that the client cannot tell them apart. */
		bool may_go_on = AT(refusal, 0) == '4' ||
				 session_auth_failed(smtp->session, sasl_user_name(smtp->exchange));
		smtp_reply(smtp, SLICE_FMT, SLICE_ARG(refusal));
		return may_go_on ? STEP_DONE : STEP_CLOSE;
	}
	if (!session_sign_in(smtp->session, smtp->account.uuid, sasl_user_name(smtp->exchange),
		    sasl_mechanism(smtp->exchange))) {
		smtp_reply(smtp, "421 4.7.0 Too many connections for this account");
		return STEP_CLOSE;
	}
	session_auth_succeeded(smtp->session);
	smtp_reply(smtp, "235 2.7.0 Authentication successful");
	return STEP_DONE;
}

static enum step auth_answer(struct op *op, struct session *session, struct command *command);

static enum step auth_step(
	struct op *op, struct smtp *smtp, struct command *command, struct slice input)
{
	struct slice output;
	enum sasl_outcome outcome = SASL_MALFORMED;
	struct error *err = sasl_step(op, smtp->exchange, input, &output, &outcome);
	if (!err && outcome == SASL_NEEDS_HASH) {
		command->lane = LANE_AUTH;
		return STEP_MORE;
	}
	if (!err && outcome == SASL_CONTINUE) {
		smtp_reply(smtp, "334 " SLICE_FMT, SLICE_ARG(output));
		session_expect(smtp->session, SMTP_MODE_LINE, LANE_LOGIN, auth_answer);
		return STEP_DONE;
	}
	enum step step = STEP_DONE;
	if (err) {
		smtp_answer_error(op, smtp, err, SLICE_NONE);
	} else if (outcome == SASL_SIGNED_IN) {
		step = signed_in(op, smtp);
	} else if (outcome == SASL_WRONG) {
		bool may_go_on = session_auth_failed(smtp->session, sasl_user_name(smtp->exchange));
		smtp_reply(smtp, "535 5.7.8 %s",
			session_take_refusal(smtp->session, "Authentication failed"));
		step = may_go_on ? STEP_DONE : STEP_CLOSE;
	} else if (outcome == SASL_LIMITED) {
		smtp_reply(smtp, "454 4.7.0 %s",
			session_take_refusal(
				smtp->session, "Too many failed logins; try again later"));
	} else {
		step = smtp_refuse(smtp, outcome == SASL_CANCELLED
						 ? "501 5.7.0 Authentication cancelled"
						 : "501 5.5.2 malformed");
	}
	sasl_free(smtp->exchange);
	smtp->exchange = NULL;
	return step;
}

static enum step auth_answer(struct op *op, struct session *session, struct command *command)
{
	struct smtp *smtp = session_state(session);
	bool is_broken = command->flags & (COMMAND_TOO_BIG | SMTP_BAD_LINE_END);
	return auth_step(op, smtp, command, is_broken ? SLICE("!") : command->line);
}

static bool is_offered_with_tls(struct sasl_terms terms, struct slice mechanism)
{
	terms.is_private = true;
	for (const char *const *name = sasl_mechanisms(&terms); *name; name++)
		if (slice_equal_nocase(mechanism, slice_from_cstr(*name)))
			return true;
	return false;
}

enum step smtp_auth(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (command->lane == LANE_AUTH)
		return auth_step(op, smtp, command, SLICE_NONE);
	if (!smtp->hello[0] && smtp->must_greet)
		return smtp_refuse(smtp, "503 5.5.1 Send EHLO first");
	if (session_is_signed_in(smtp->session))
		return smtp_refuse(smtp, "503 5.5.1 Already authenticated");
	if (smtp->envelope)
		return smtp_refuse(smtp, "503 5.5.1 AUTH is not allowed during a mail transaction");
	struct slice rest = slice_trim(args), mechanism, initial = SLICE("");
	slice_split(&rest, ' ', &mechanism);
	if (rest.ptr)
		initial = slice_trim(rest);
	struct sasl_terms terms = sasl_terms_of(smtp->service->auth, smtp->session);
	struct error *err = sasl_begin(op, &terms, mechanism, &smtp->exchange);
	if (err && err->kind == ERR_INVALID && is_offered_with_tls(terms, mechanism))
		return smtp_refuse(
			smtp, "504 5.5.4 This mechanism requires TLS; use STARTTLS first");
	if (err && err->kind == ERR_INVALID)
		return smtp_refuse(smtp, "504 5.5.4 %s", err->message);
	if (err) {
		smtp_answer_error(op, smtp, err, SLICE_NONE);
		return STEP_DONE;
	}
	return auth_step(op, smtp, command, initial);
}
