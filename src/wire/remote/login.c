/* Logs in to an IMAP, POP3 or ManageSieve server, from its greeting to its reply to the
 * credentials. */

#include "wire/remote/remote_private.h"

#include "format/text/encoding.h"
#include "format/login_reason.h"

/* One reply may have at most this many lines. */
#define LINES_MAX 1000

struct dialogue {
	struct op *op;
	struct remote *remote;
	const struct remote_login *login;
};

static struct error *unexpected(const struct dialogue *d, const char *what)
{
	return op_fail(d->op, ERR_UNAVAILABLE, "unexpected reply to %s", what);
}

static bool is_one_of(struct slice code, const char *const *codes)
{
	for (; *codes; codes++)
		if (slice_starts_with_nocase(code, slice_from_cstr(*codes)))
			return true;
	return false;
}

static struct error *refusal(const struct dialogue *d, struct slice code, struct slice text)
{
	static const char *const outages[] = {"UNAVAILABLE", "SERVERBUG", "SYS/", "TRYLATER", NULL};
	static const char *const limits[] = {"INUSE", "LIMIT", "IN-USE", "LOGIN-DELAY", NULL};
	const struct remote_refusal said = {
		login_reason(&d->op->arena, text, d->login->password), is_one_of(code, outages)};
	if (d->login->refusal)
		*d->login->refusal = said;
	if (said.is_outage || is_one_of(code, limits))
		return op_fail(d->op, ERR_UNAVAILABLE, "it refuses for now: %s", said.reason);
	return op_fail(d->op, ERR_DENIED, "it rejects the credentials: %s", said.reason);
}

/* `rest` follows the status word, and may begin with a code between these two brackets. */
static struct error *refusal_in(const struct dialogue *d, struct slice rest, const char *brackets)
{
	struct slice code = SLICE("");
	rest = slice_trim(rest);
	if (rest.len && AT(rest, 0) == brackets[0]) {
		code = slice_range(rest, 1, slice_find_char(rest, brackets[1]));
		rest = slice_trim(slice_from(rest, code.len + 2));
	}
	if (rest.len > 1 && AT(rest, 0) == '"' && slice_ends_with(rest, SLICE("\"")))
		rest = slice_range(rest, 1, rest.len - 1);
	return refusal(d, code, rest);
}

/* Returns the SASL PLAIN response (RFC 4616) in base64. */
static const char *plain_response(const struct dialogue *d)
{
	struct arena *arena = &d->op->arena;
	struct buf plain = buf_in(arena), encoded = buf_in(arena);
	buf_append(&plain, d->login->act_as);
	buf_u8(&plain, 0);
	buf_append(&plain, d->login->user);
	buf_u8(&plain, 0);
	buf_append(&plain, d->login->password);
	base64_encode(&encoded, buf_as_slice(&plain));
	return arena_cstr(arena, buf_as_slice(&encoded));
}

/* ---- IMAP ---- */

static void note_capabilities(const struct dialogue *d, const struct imap_response *response)
{
	const struct slice word = SLICE("CAPABILITY ");
	struct slice list = slice_starts_with_nocase(response->code, word)
				    ? slice_from(response->code, word.len)
				    : SLICE_NONE;
	if (slice_equal_nocase(response->name, SLICE("CAPABILITY")))
		list = response->rest;
	if (!list.len)
		return;
	d->remote->capabilities.len = 0;
	buf_append(&d->remote->capabilities, list);
}

/* Reads up to the tagged reply or a continuation request. */
static struct error *imap_ask(
	const struct dialogue *d, const char *line, struct imap_response *ret_response)
{
	TRY(remote_send(d->op, d->remote, "%s", line));
	for (size_t i = 0; i < LINES_MAX; i++) {
		struct slice text;
		TRY(remote_read_line(d->op, d->remote, &text));
		/* This skips the rest of a line with a literal, which ID may send. */
		if (!imap_response_parse(text, ret_response))
			continue;
		note_capabilities(d, ret_response);
		if (!slice_equal(ret_response->tag, SLICE("*")))
			return NULL;
	}
	return op_fail(d->op, ERR_UNAVAILABLE, "it sent too many lines");
}

static struct error *imap_require(const struct dialogue *d, const char *command)
{
	struct imap_response response;
	TRY(imap_ask(d, arena_printf(&d->op->arena, "h %s", command), &response));
	return response.status == IMAP_STATUS_OK ? NULL : unexpected(d, command);
}

static struct error *imap_send_credentials(
	const struct dialogue *d, struct imap_response *ret_response)
{
	struct arena *arena = &d->op->arena;
	const struct remote_login *login = d->login;
	if (!login->act_as.len &&
		!imap_has_word(remote_capabilities(d->remote), SLICE("AUTH=PLAIN"))) {
		d->remote->capabilities.len = 0;
		return imap_ask(d,
			arena_printf(arena, "h LOGIN %s %s", remote_quote(arena, login->user),
				remote_quote(arena, login->password)),
			ret_response);
	}
	d->remote->capabilities.len = 0;
	TRY(imap_ask(d, "h AUTHENTICATE PLAIN", ret_response));
	if (!slice_equal(ret_response->tag, SLICE("+")))
		return unexpected(d, "AUTHENTICATE PLAIN");
	return imap_ask(d, plain_response(d), ret_response);
}

static struct error *imap_log_in(const struct dialogue *d)
{
	struct arena *arena = &d->op->arena;
	struct imap_response response;
	struct slice greeting;
	TRY(remote_read_line(d->op, d->remote, &greeting));
	if (!slice_starts_with_nocase(greeting, SLICE("* OK")))
		return unexpected(d, "the connection");
	if (d->login->address.security == IMAP_STARTTLS) {
		TRY(imap_require(d, "STARTTLS"));
		TRY(remote_start_tls(d->op, d->remote, d->login));
	}
	TRY(imap_require(d, "CAPABILITY"));
	/* The ID command makes Dovecot apply its limits to the client's address instead of ours. */
	if (d->login->client_address && imap_has_word(remote_capabilities(d->remote), SLICE("ID")))
		TRY(imap_ask(d,
			arena_printf(arena, "h ID (\"x-originating-ip\" %s)",
				remote_quote(arena, slice_from_cstr(d->login->client_address))),
			&response));
	TRY(imap_send_credentials(d, &response));
	if (response.status != IMAP_STATUS_OK)
		return refusal(d, response.code, response.rest);
	return d->remote->capabilities.len ? NULL : imap_require(d, "CAPABILITY");
}

/* ---- POP3 ---- */

static struct error *pop3_ask(const struct dialogue *d, const char *line, struct slice *ret_reply)
{
	TRY(remote_send(d->op, d->remote, "%s", line));
	return remote_read_line(d->op, d->remote, ret_reply);
}

static bool is_positive(struct slice reply)
{
	return slice_starts_with(reply, SLICE("+"));
}

static struct error *pop3_log_in(const struct dialogue *d)
{
	struct arena *arena = &d->op->arena;
	const struct remote_login *login = d->login;
	struct slice reply;
	TRY(remote_read_line(d->op, d->remote, &reply));
	if (!is_positive(reply))
		return unexpected(d, "the connection");
	bool takes_address = slice_find(reply, SLICE("[XCLIENT]")) < reply.len;
	if (login->address.security == IMAP_STARTTLS) {
		TRY(pop3_ask(d, "STLS", &reply));
		TRY(is_positive(reply) ? remote_start_tls(d->op, d->remote, login)
				       : unexpected(d, "STLS"));
	}
	if (takes_address && login->client_address)
		TRY(pop3_ask(
			d, arena_printf(arena, "XCLIENT ADDR=%s", login->client_address), &reply));
	TRY(pop3_ask(d,
		login->act_as.len ? "AUTH PLAIN"
				  : arena_printf(arena, "USER " SLICE_FMT, SLICE_ARG(login->user)),
		&reply));
	if (is_positive(reply))
		TRY(pop3_ask(d,
			login->act_as.len ? plain_response(d)
					  : arena_printf(arena, "PASS " SLICE_FMT,
						    SLICE_ARG(login->password)),
			&reply));
	return slice_starts_with(reply, SLICE("+OK"))
		       ? NULL
		       : refusal_in(d, slice_from(reply, strlen("-ERR")), "[]");
}

/* ---- ManageSieve ---- */

static struct error *sieve_read_status(const struct dialogue *d, struct sieve_line *ret_line)
{
	for (size_t i = 0; i < LINES_MAX; i++) {
		TRY(remote_read_sieve(d->op, d->remote, ret_line));
		if (ret_line->status != SIEVE_LINE_DATA)
			return NULL;
	}
	return op_fail(d->op, ERR_UNAVAILABLE, "it sent too many lines");
}

static struct error *sieve_require(const struct dialogue *d, const char *what)
{
	struct sieve_line line;
	TRY(sieve_read_status(d, &line));
	return line.status == SIEVE_LINE_OK ? NULL : unexpected(d, what);
}

static struct error *sieve_read_greeting(const struct dialogue *d, bool *ret_is_james)
{
	struct sieve_line line = {.status = SIEVE_LINE_DATA};
	*ret_is_james = false;
	for (size_t i = 0; i < LINES_MAX && line.status == SIEVE_LINE_DATA; i++) {
		TRY(remote_read_sieve(d->op, d->remote, &line));
		*ret_is_james |= slice_equal_nocase(line.string, SLICE("IMPLEMENTATION")) &&
				 slice_starts_with(line.rest, SLICE("\"Apache ManageSieve"));
	}
	return line.status == SIEVE_LINE_OK ? NULL : unexpected(d, "the connection");
}

static struct error *sieve_log_in(const struct dialogue *d)
{
	struct sieve_line line;
	bool is_james;
	TRY(sieve_read_greeting(d, &is_james));
	/* James 3.8 sends no capabilities after STARTTLS, and answers no command either. It has no
	 * login for another user anyway, so a move need not wait for the timeout. */
	if (is_james && d->login->act_as.len)
		return op_fail(
			d->op, ERR_DENIED, "James has no ManageSieve login for another user");
	TRY(remote_send(d->op, d->remote, "STARTTLS"));
	TRY(sieve_require(d, "STARTTLS"));
	TRY(remote_start_tls(d->op, d->remote, d->login));
	TRY(sieve_require(d, "the handshake"));
	TRY(remote_send(d->op, d->remote, "AUTHENTICATE \"PLAIN\" \"%s\"", plain_response(d)));
	TRY(sieve_read_status(d, &line));
	if (line.status == SIEVE_LINE_BYE)
		return unexpected(d, "AUTHENTICATE");
	return line.status == SIEVE_LINE_OK ? NULL : refusal_in(d, line.rest, "()");
}

static bool fits_in_line(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if (!AT(text, i) || AT(text, i) == '\r' || AT(text, i) == '\n')
			return false;
	return true;
}

struct error *remote_log_in(struct op *op, struct remote *remote, const struct remote_login *login)
{
	static struct error *(*const dialogues[])(const struct dialogue *) = {
		[REMOTE_IMAP] = imap_log_in,
		[REMOTE_POP3] = pop3_log_in,
		[REMOTE_SIEVE] = sieve_log_in};
	if (!login->password.len || !fits_in_line(login->password) || !fits_in_line(login->user) ||
		!fits_in_line(login->act_as))
		return op_fail(op, ERR_DENIED, "the credentials are empty or contain a line end");
	return dialogues[login->address.protocol](&(struct dialogue){op, remote, login});
}
