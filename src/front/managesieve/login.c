/* AUTHENTICATE (RFC 5804 2.1). */

#include "front/managesieve/internal.h"
#include "net/session/proxy.h"

static enum step take_response(struct op *op, struct session *session, struct command *command);

static enum step conclude(struct op *op, struct managesieve *client, const struct error *err,
	enum sasl_outcome outcome)
{
	const struct sasl_exchange *exchange = client->exchange;
	if (err)
		return managesieve_reply_error(op, client, "NO", err);
	if (outcome == SASL_WRONG) {
		if (session_auth_failed(client->session, sasl_user_name(exchange)))
			return managesieve_reply(client, "NO",
				session_take_refusal(client->session, "Authentication failed"));
		managesieve_reply(client, "BYE", "Too many failed logins");
		return STEP_CLOSE;
	}
	if (outcome == SASL_LIMITED)
		return managesieve_reply(client, "NO (TRYLATER)",
			session_take_refusal(
				client->session, "Too many failed logins; try again later"));
	if (outcome != SASL_SIGNED_IN)
		return managesieve_reply(client, "NO",
			outcome == SASL_CANCELLED ? "Authentication cancelled"
						  : "Malformed authentication data");
	client->account = sasl_account(exchange);
	if (!session_sign_in(client->session, client->account.uuid, sasl_user_name(exchange),
		    sasl_mechanism(exchange))) {
		managesieve_reply(
			client, "BYE (TRYLATER)", "Too many connections for this account");
		return STEP_CLOSE;
	}
	session_auth_succeeded(client->session);
	return managesieve_reply(client, "OK", "Logged in");
}

static enum step advance(struct op *op, struct managesieve *client, struct slice input)
{
	struct slice output;
	enum sasl_outcome outcome = SASL_MALFORMED;
	struct error *err = sasl_step(op, client->exchange, input, &output, &outcome);
	if (!err && outcome == SASL_NEEDS_HASH)
		return STEP_MORE;
	if (!err && outcome == SASL_CONTINUE) {
		syntax_put_string(session_output(client->session), output);
		buf_append(session_output(client->session), SLICE("\r\n"));
		session_expect(client->session, SYNTAX_MODE_RESPONSE, LANE_LOGIN, take_response);
		return STEP_DONE;
	}
	enum step step = conclude(op, client, err, outcome);
	sasl_free(client->exchange);
	client->exchange = NULL;
	return step;
}

static enum step take_response(struct op *op, struct session *session, struct command *command)
{
	struct syntax_command response;
	bool is_broken = managesieve_parse(op, command, &response) || response.count > 1;
	/* A broken response is replaced by "!", which is not base64, so the exchange ends as
	 * malformed. */
	enum step step = advance(
		op, session_state(session), is_broken ? SLICE("!") : response.words[0].text);
	if (step == STEP_MORE)
		command->lane = LANE_AUTH;
	return step;
}

enum step managesieve_authenticate(
	struct op *op, struct managesieve *client, const struct syntax_command *command)
{
	/* If the exchange exists already, the command is being run again to hash the password. */
	if (client->exchange)
		return advance(op, client, SLICE_NONE);
	const struct sasl_terms terms = sasl_terms_of(client->service->auth, client->session);
	struct slice initial = command->words[2].text;
	struct error *err = sasl_begin(op, &terms, command->words[1].text, &client->exchange);
	if (err)
		return managesieve_reply_error(
			op, client, terms.is_private ? "NO" : "NO (ENCRYPT-NEEDED)", err);
	return advance(op, client, command->count > 2 && !initial.len ? SLICE("=") : initial);
}
