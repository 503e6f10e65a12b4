/* The commands that change a session's authentication. A SASL exchange spans several lines, so the
 * session keeps the exchange and the command's tag, and has the next line sent to auth_line. A
 * login starts in LANE_LOGIN. Only if a password must be hashed does the handler ask to be called
 * again in LANE_AUTH, so that other logins do not wait behind the hashes. LOGIN and AUTHENTICATE
 * end in the same code, which writes the tagged response. */

#include "users/auth/auth.h"
#include "front/imap/cmd/imap_notify.h"
#include "front/imap/imap_private.h"
#include "net/session/proxy.h"
#include "net/session/watch.h"

#include <stdlib.h>

static struct sasl_terms terms_of(struct imap_session *session)
{
	return sasl_terms_of(imap_context(session)->auth, session->session);
}

void imap_write_mechanisms(struct imap_session *session)
{
	struct sasl_terms terms = terms_of(session);
	for (const char *const *name = sasl_mechanisms(&terms); *name; name++)
		buf_printf(session->out, " AUTH=%s", *name);
	if (!terms.is_private)
		buf_append(session->out, SLICE(" LOGINDISABLED"));
}

IMAP_HANDLER(imap_starttls)
{
	TRY(imap_end(op, args));
	if (session_is_tls(session->session) || !session_can_start_tls(session->session))
		return imap_bad(op, args, "STARTTLS is not available");
	args->ok_text = SLICE("Begin TLS now");
	session->next_step = STEP_START_TLS;
	return NULL;
}

void imap_free_dialog(struct imap_session *session)
{
	sasl_free(session->dialog);
	session->dialog = NULL;
	free((char *)session->dialog_tag.ptr);
	session->dialog_tag = SLICE_NONE;
}

/* The tagged OK lists the capabilities of the authenticated state. */
static void write_signed_in(struct imap_session *session, struct slice tag)
{
	const struct proxy_terms *proxy = session_proxy(session->session);
	buf_append(session->out, tag);
	buf_append(session->out, SLICE(" OK [CAPABILITY "));
	if (proxy)
		buf_append(session->out, proxy->capabilities);
	else
		imap_write_capabilities(session);
	buf_append(session->out, SLICE("] Logged in\r\n"));
}

static void write_no(struct imap_session *session, struct slice tag, const char *text)
{
	buf_append(session->out, tag);
	buf_printf(session->out, " NO %s\r\n", text);
}

static void write_refusal(
	struct imap_session *session, struct slice tag, const char *code, const char *usual)
{
	buf_append(session->out, tag);
	buf_printf(session->out, " NO [%s] %s\r\n", code,
		session_take_refusal(session->session, usual));
}

bool imap_unauthenticate_is_offered;

/* UNAUTHENTICATE (RFC 8437) resets all of the session's state except TLS. */
IMAP_HANDLER(imap_unauthenticate)
{
	TRY(imap_end(op, args));
	if (!imap_unauthenticate_is_offered)
		return imap_bad(op, args, "UNAUTHENTICATE is disabled");
	imap_leave_mailbox(session);
	imap_notify_end(session);
	session_sign_out(session->session);
	session->state = IMAP_NOT_AUTHED;
	session->account = (struct account_id){0};
	session->has_condstore = session->has_qresync = false;
	session->has_rev2 = session->has_utf8 = session->has_uidonly = false;
	session->has_metadata = false;
	if (session_is_compressed(session->session))
		session->next_step = STEP_END_COMPRESSION;
	return NULL;
}

/* The result of a SASL exchange or of LOGIN. */
struct attempt {
	enum sasl_outcome outcome;
	struct account_id account; /* set for SASL_SIGNED_IN */
	struct slice mechanism;
	struct slice user_name;
};

static enum step sign_in(
	struct imap_session *session, struct slice tag, const struct attempt *attempt)
{
	if (!session_sign_in(session->session, attempt->account.uuid, attempt->user_name,
		    attempt->mechanism)) {
		write_no(session, tag, "[LIMIT] Too many connections for this account");
		return STEP_DONE;
	}
	session_auth_succeeded(session->session);
	session->account = attempt->account;
	session->state = IMAP_AUTHED;
	write_signed_in(session, tag);
	return STEP_DONE;
}

/* RFC 9051 3.4: the server sends BYE before it closes. */
static enum step note_failure(struct imap_session *session, const struct attempt *attempt)
{
	if (session_auth_failed(session->session, attempt->user_name))
		return STEP_DONE;
	buf_append(session->out, SLICE("* BYE Too many failed login attempts\r\n"));
	return STEP_CLOSE;
}

/* Responds to any outcome that ends an exchange. */
static enum step end_exchange(
	struct imap_session *session, struct slice tag, const struct attempt *attempt)
{
	switch (attempt->outcome) {
	case SASL_SIGNED_IN:
		return sign_in(session, tag, attempt);
	case SASL_WRONG:
		write_refusal(session, tag, "AUTHENTICATIONFAILED", "Authentication failed");
		return note_failure(session, attempt);
	case SASL_LIMITED:
		write_refusal(
			session, tag, "UNAVAILABLE", "Too many failed logins; try again later");
		return STEP_DONE;
	case SASL_CANCELLED:
		imap_write_bad(session, tag, "Cancelled");
		return STEP_DONE;
	case SASL_MALFORMED:
	case SASL_CONTINUE:
	case SASL_NEEDS_HASH:
	default:
		imap_write_bad(session, tag, "Malformed authentication exchange");
		return note_failure(session, attempt);
	}
}

static enum step auth_line(struct op *op, struct session *session, struct command *command);

/* Runs one SASL step. If the mechanism continues, the client's next line comes here too. */
static struct error *auth_step(
	struct op *op, struct imap_session *session, struct slice input, enum step *ret_step)
{
	struct slice output;
	enum sasl_outcome outcome;
	TRY(sasl_step(op, session->dialog, input, &output, &outcome));
	if (outcome == SASL_NEEDS_HASH) {
		*ret_step = STEP_MORE;
		return NULL;
	}
	if (outcome == SASL_CONTINUE) {
		buf_printf(session->out, "+ " SLICE_FMT "\r\n", SLICE_ARG(output));
		session_expect(session->session, IMAP_MODE_LINE, LANE_LOGIN, auth_line);
		*ret_step = STEP_DONE;
		return NULL;
	}
	struct attempt attempt = {.outcome = outcome,
		.mechanism = sasl_mechanism(session->dialog),
		.user_name = sasl_user_name(session->dialog)};
	if (outcome == SASL_SIGNED_IN)
		attempt.account = sasl_account(session->dialog);
	*ret_step = end_exchange(session, session->dialog_tag, &attempt);
	imap_free_dialog(session);
	return NULL;
}

static enum step auth_line(struct op *op, struct session *session, struct command *command)
{
	struct imap_session *imap = session_state(session);
	imap->out = session_output(session);
	struct imap_args args = {.tag = imap->dialog_tag};
	enum step step = STEP_DONE;
	struct slice input =
		command->flags & COMMAND_TOO_BIG ? SLICE("*") : slice_trim(command->line);
	op->name = "imap AUTHENTICATE";
	struct error *err = auth_step(op, imap, input, &step);
	if (err) {
		imap_write_error(op, imap, &args, err);
		imap_free_dialog(imap);
	}
	if (step == STEP_MORE)
		command->lane = LANE_AUTH;
	return step;
}

static struct error *begin_exchange(struct op *op, struct imap_session *session,
	struct imap_args *args, struct slice *ret_initial)
{
	struct slice mechanism;
	TRY(imap_space(op, args));
	TRY(imap_atom(op, args, &mechanism));
	if (imap_take_char(args, ' ')) {
		*ret_initial = args->rest;
		args->rest = SLICE_NONE;
	}
	TRY(imap_end(op, args));
	struct sasl_terms terms = terms_of(session);
	struct sasl_exchange *exchange;
	TRY(sasl_begin(op, &terms, mechanism, &exchange));
	imap_free_dialog(session);
	session->dialog = exchange;
	session->dialog_tag = slice_of(heap_cstr(args->tag), args->tag.len);
	return NULL;
}

/* AUTHENTICATE (RFC 9051 6.2.2), with an initial response (RFC 4959) */
IMAP_HANDLER(imap_authenticate)
{
	struct slice initial = SLICE_NONE;
	if (!args->cursor)
		TRY(begin_exchange(op, session, args, &initial));
	args->cursor = session->dialog;
	struct error *err = auth_step(op, session, initial, &session->next_step);
	if (err)
		imap_free_dialog(session);
	args->wants_more = session->next_step == STEP_MORE;
	return err;
}

struct login_arguments {
	struct slice user, password;
};

static struct error *parse_login(struct op *op, struct imap_args *args)
{
	struct login_arguments *given = ARENA_NEW(&op->arena, struct login_arguments);
	args->cursor = given;
	TRY(imap_space(op, args));
	TRY(imap_login_argument(op, args, &given->user));
	if (!imap_next_is(args, '"'))
		TRY(imap_space(op, args));
	TRY(imap_login_argument(op, args, &given->password));
	return imap_end(op, args);
}

/* LOGIN (RFC 9051 6.2.3). It runs again, in LANE_AUTH, if the password must be hashed. */
IMAP_HANDLER(imap_login)
{
	bool is_repeated = args->cursor != NULL;
	if (!is_repeated)
		TRY(parse_login(op, args));
	const struct login_arguments *given = args->cursor;
	struct sasl_terms terms = terms_of(session);
	if (!terms.is_private) {
		args->no_code = SLICE("PRIVACYREQUIRED");
		return op_fail(op, ERR_DENIED, "Use STARTTLS before sending a password");
	}
	terms.may_hash = is_repeated;
	struct attempt attempt = {.mechanism = SLICE("LOGIN"), .user_name = given->user};
	TRY(sasl_login(
		op, &terms, given->user, given->password, &attempt.account, &attempt.outcome));
	args->wants_more = attempt.outcome == SASL_NEEDS_HASH;
	if (!args->wants_more)
		session->next_step = end_exchange(session, args->tag, &attempt);
	return NULL;
}
