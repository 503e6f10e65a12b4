/* Plays a finished SMTP transaction to a milter, and collects its answers. */

#include "base/clock.h"
#include "mta/scan/internal.h"

#define VERSION 6
#define ALL_ACTIONS 0x1ff
#define BODY_CHUNK 65535
#define FIELD_VALUE_MAX 60000 /* libmilter drops the connection after a packet over 64 KiB */
#define FIELD_NAME_MAX 1000
#define MODIFICATIONS_MAX 10000
#define GROWTH_MAX MIB(16)

/* Protocol flags. We offer all but the flag that asks for recipients that were already rejected. */
#define WANTS_REJECTED (1U << 11)
#define LEADING_SPACE (1U << 20)
#define OFFERED (((1U << 21) - 1) & ~WANTS_REJECTED)

/* A command, the flag that omits it, and the flag that omits its answer. */
struct step {
	char command;
	uint32_t omit, no_reply;
};

static const struct step connect_step = {'C', 1U << 0, 1U << 12},
			 helo_step = {'H', 1U << 1, 1U << 13}, mail_step = {'M', 1U << 2, 1U << 14},
			 rcpt_step = {'R', 1U << 3, 1U << 15}, data_step = {'T', 1U << 9, 1U << 16},
			 header_step = {'L', 1U << 5, 1U << 7},
			 header_end_step = {'N', 1U << 6, 1U << 18},
			 body_step = {'B', 1U << 4, 1U << 19}, end_step = {'E', 0, 0};

struct macro {
	const char *name;
	struct slice value; /* empty: not defined */
};

struct replay {
	struct op *op;
	const struct scan *scan;
	struct milter_result *result;
	struct milter_link link;
	uint32_t protocol;
	bool is_decided;
	char skipped;   /* the command that the milter has answered with MILTER_SKIP */
	size_t changed; /* the bytes in the milter's modifications */
};

static void add_string(struct buf *out, struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		buf_append_char(out, AT(text, i) ? AT(text, i) : ' ');
	buf_append_char(out, '\0');
}

static struct slice string_of(struct arena *arena, struct slice text, bool is_path)
{
	struct buf out = buf_in(arena);
	add_string(&out, is_path ? slice_printf(arena, "<" SLICE_FMT ">", SLICE_ARG(text)) : text);
	return buf_as_slice(&out);
}

/* Converts a milter's reply into one SMTP line. The reply can have several lines, each with the
 * codes, and has each '%' doubled. 421 becomes 451, because 421 promises to close the
 * connection. */
static struct slice smtp_reply_of(struct arena *arena, struct slice text)
{
	struct buf out = buf_in(arena);
	struct slice line;
	char class = AT(text, 0);
	buf_append(&out,
		slice_starts_with(text, SLICE("421")) ? SLICE("451") : slice_range(text, 0, 3));
	for (bool is_first = true; slice_split(&text, '\n', &line); is_first = false) {
		line = slice_trim(slice_from(line, 4));
		bool has_status = line.len > 4 && ascii_is_digit(AT(line, 0)) && AT(line, 1) == '.';
		size_t status = has_status ? slice_find_char(line, ' ') : 0;
		if (is_first && has_status && AT(line, 0) == class)
			buf_printf(&out, " " SLICE_FMT, (int)status, line.ptr);
		else if (is_first)
			buf_printf(&out, " %c.7.1", class);
		line = slice_trim(slice_from(line, status));
		buf_append_char(&out, ' ');
		for (size_t i = 0; i < line.len; i++) {
			buf_append_char(&out, AT(line, i));
			i += slice_starts_with(slice_from(line, i), SLICE("%%"));
		}
	}
	return scan_printable(arena, buf_as_slice(&out));
}

static struct error *unexpected(struct replay *r, const struct milter_reply *reply, char command)
{
	return op_fail(r->op, ERR_UNAVAILABLE, "unexpected packet '%c' after command '%c'",
		(char)reply->code, command);
}

static struct error *take_answer(struct replay *r, const struct milter_reply *reply, char command)
{
	struct milter_result *result = r->result;
	int code = reply->code;
	if (code == MILTER_SKIP)
		r->skipped = command;
	if (code == MILTER_CONTINUE || code == MILTER_SKIP)
		return NULL;
	r->is_decided = true;
	switch (code) {
	case MILTER_ACCEPT:
		return NULL;
	case MILTER_DISCARD:
		result->action = SCAN_DISCARD;
		return NULL;
	case MILTER_REJECT:
		result->reply = SLICE("550 5.7.1 Rejected by the content filter");
		break;
	case MILTER_TEMPFAIL:
	case MILTER_CONNECTION_FAIL:
	case MILTER_SHUTDOWN:
		result->reply = SLICE("451 4.7.1 Deferred by the content filter; try again later");
		break;
	case MILTER_REPLY_CODE:
		result->reply = smtp_reply_of(&r->op->arena, reply->value);
		break;
	default:
		return unexpected(r, reply, command);
	}
	result->action = SCAN_REFUSE;
	return NULL;
}

static struct error *keep_modification(struct replay *r, const struct milter_reply *reply)
{
	struct buf *list = &r->result->modifications;
	r->changed += MAX_OF(reply->name.len + reply->value.len, 1);
	/* Some milters send the new body line by line, so only its first piece counts as a
	 * modification. */
	if (reply->code != MILTER_REPLACE_BODY || !r->result->has_body)
		buf_append(list, slice_of(reply, sizeof(*reply)));
	if (list->len > MODIFICATIONS_MAX * sizeof(*reply) ||
		r->changed > r->scan->request->content.len + GROWTH_MAX)
		return op_fail(r->op, ERR_UNAVAILABLE,
			"more than %d modifications, or over 16 MiB more than the message",
			MODIFICATIONS_MAX);
	if (reply->code == MILTER_REPLACE_BODY) {
		r->result->has_body = true;
		buf_append(&r->result->body, reply->value);
	}
	return NULL;
}

static struct error *run_step(struct replay *r, const struct step *step, struct slice data)
{
	struct milter_reply reply;
	if (r->is_decided || r->protocol & step->omit || r->skipped == step->command)
		return NULL;
	TRY(milter_link_send(r->op, &r->link, step->command, data));
	if (r->protocol & step->no_reply)
		return NULL;
	for (;;) {
		TRY(milter_link_read(r->op, &r->link, &reply));
		if (!reply.is_modification || step != &end_step)
			return take_answer(r, &reply, step->command);
		TRY(keep_modification(r, &reply));
	}
}

/* A milter that omits a command still gets its macros, because it can read them later. */
static struct error *run_with_macros(
	struct replay *r, const struct step *step, struct slice data, const struct macro *macros)
{
	struct buf out = buf_in(&r->op->arena);
	buf_append_char(&out, step->command);
	for (; macros->name; macros++) {
		if (!macros->value.len)
			continue;
		add_string(&out, slice_from_cstr(macros->name));
		add_string(&out, macros->value);
	}
	if (!r->is_decided && out.len > 1)
		TRY(milter_link_send(r->op, &r->link, 'D', buf_as_slice(&out)));
	return run_step(r, step, data);
}

static struct error *negotiate(struct replay *r)
{
	struct buf out = buf_in(&r->op->arena);
	struct milter_reply reply;
	buf_u32(&out, VERSION);
	buf_u32(&out, ALL_ACTIONS);
	buf_u32(&out, OFFERED);
	TRY(milter_link_send(r->op, &r->link, 'O', buf_as_slice(&out)));
	TRY(milter_link_read(r->op, &r->link, &reply));
	if (reply.code != MILTER_OPTIONS)
		return unexpected(r, &reply, 'O');
	if (reply.version < 2 || reply.version > VERSION)
		return op_fail(
			r->op, ERR_UNAVAILABLE, "unsupported protocol version %u", reply.version);
	r->protocol = reply.protocol | (reply.version < 4 ? data_step.omit : 0);
	r->result->has_leading_space = r->protocol & LEADING_SPACE;
	return NULL;
}

/* Without a confirmed reverse name, the host name is the address in brackets. */
static struct error *send_connect(struct replay *r)
{
	struct arena *arena = &r->op->arena;
	struct slice address = r->scan->request->client_address;
	struct slice hostname = slice_from_cstr(r->scan->hostname);
	struct slice name = address.len ? slice_printf(arena, "[" SLICE_FMT "]", SLICE_ARG(address))
					: SLICE("localhost");
	struct buf out = buf_in(arena);
	struct slice confirmed = r->scan->client_name;
	add_string(&out, confirmed.len ? confirmed : name);
	if (confirmed.len)
		name = slice_printf(
			arena, SLICE_FMT " " SLICE_FMT, SLICE_ARG(confirmed), SLICE_ARG(name));
	if (address.len) {
		buf_append_char(&out, slice_find_char(address, ':') < address.len ? '6' : '4');
		buf_u16(&out, 0);
		add_string(&out, address);
	} else {
		buf_append_char(&out, 'U');
	}
	return run_with_macros(r, &connect_step, buf_as_slice(&out),
		(const struct macro[]){{"j", hostname}, {"{daemon_name}", hostname},
			{"v", SLICE("Holdfast " HOLDFAST_VERSION)}, {"_", name},
			{"{client_addr}", address},
			{"{client_name}", confirmed.len ? confirmed : SLICE("unknown")}, {0}});
}

/* The client has had its 250 for each recipient, so a deferral of one defers the message. */
static struct error *send_recipients(struct replay *r)
{
	const struct scan *scan = r->scan;
	struct milter_result *result = r->result;
	size_t rejected = 0;
	for (size_t i = 0; i < scan->recipient_count && !r->is_decided; i++) {
		struct slice address = scan->recipients[i];
		TRY(run_with_macros(r, &rcpt_step, string_of(&r->op->arena, address, true),
			(const struct macro[]){
				{"i", scan->request->id}, {"{rcpt_addr}", address}, {0}}));
		if (result->action != SCAN_REFUSE || AT(result->reply, 0) != '5' ||
			++rejected == scan->recipient_count)
			continue;
		const struct scan_rejection rejection = {address, result->reply};
		buf_append(&result->rejections, slice_of(&rejection, sizeof(rejection)));
		result->action = SCAN_ACCEPT;
		r->is_decided = false;
	}
	return NULL;
}

static struct error *send_envelope(struct replay *r)
{
	const struct scan_request *request = r->scan->request;
	struct arena *arena = &r->op->arena;
	struct slice sender = r->scan->verdict.sender;
	TRY(send_connect(r));
	TRY(run_with_macros(r, &helo_step,
		string_of(arena, request->helo.len ? request->helo : SLICE("unknown"), false),
		(const struct macro[]){{"{tls_version}", request->tls_version}, {0}}));
	TRY(run_with_macros(r, &mail_step, string_of(arena, sender, true),
		(const struct macro[]){{"i", request->id}, {"{mail_addr}", sender},
			{"{auth_authen}", request->login},
			{"{auth_type}", request->login.len ? SLICE("SASL") : SLICE_NONE}, {0}}));
	return send_recipients(r);
}

/* Milters expect folds with a bare line feed. */
static struct error *send_field(struct replay *r, const struct header_field *field)
{
	struct buf out = buf_in(&r->op->arena);
	/* What follows the colon, with its white space. */
	struct slice value = slice_from(field->raw, slice_find_char(field->raw, ':') + 1);
	value.len -= slice_ends_with(value, SLICE("\n"));
	value.len -= slice_ends_with(value, SLICE("\r"));
	if (!(r->protocol & LEADING_SPACE) && slice_starts_with(value, SLICE(" ")))
		value = slice_from(value, 1);
	value = slice_range(value, 0, FIELD_VALUE_MAX);
	add_string(&out, slice_range(field->name, 0, FIELD_NAME_MAX));
	for (size_t i = 0; i < value.len; i++)
		if (!slice_starts_with(slice_from(value, i), SLICE("\r\n")))
			buf_append_char(&out, AT(value, i) ? AT(value, i) : ' ');
	buf_append_char(&out, '\0');
	return run_step(r, &header_step, buf_as_slice(&out));
}

static struct error *send_body(struct replay *r, struct slice body)
{
	for (; body.len; body = slice_from(body, BODY_CHUNK))
		TRY(run_step(r, &body_step, slice_range(body, 0, BODY_CHUNK)));
	return NULL;
}

/* Header lines that are no fields are sent as body, so that a virus scanner sees every byte. */
static struct error *send_message(struct replay *r)
{
	const struct draft *draft = &r->scan->draft;
	const struct macro id[] = {{"i", r->scan->request->id}, {0}};
	struct buf stray = buf_in(&r->op->arena);
	if (!(r->protocol & data_step.omit))
		TRY(run_with_macros(r, &data_step, SLICE_NONE, id));
	for (size_t i = 0; i < draft->count; i++) {
		const struct header_field *field = &draft->fields[i].field;
		if (field->name.len)
			TRY(send_field(r, field));
		else
			buf_append(&stray, field->raw);
	}
	TRY(run_step(r, &header_end_step, SLICE_NONE));
	TRY(send_body(r, buf_as_slice(&stray)));
	TRY(send_body(r, draft->body));
	return run_with_macros(r, &end_step, SLICE_NONE, id);
}

struct error *milter_replay(const struct scan *scan, struct milter_result *ret_result)
{
	struct op *op = scan->op;
	struct replay r = {.op = op, .scan = scan, .result = ret_result};
	*ret_result = (struct milter_result){.rejections = buf_in(&op->arena),
		.modifications = buf_in(&op->arena),
		.body = buf_in(&op->arena)};
	struct error *err = milter_link_open(
		op, &scan->filter->address, scan->filter->timeout_ms * NS_PER_MS, &r.link);
	if (err)
		return op_wrap(op, err, "connect");
	err = negotiate(&r);
	err = err ? err : send_envelope(&r);
	err = err ? err : send_message(&r);
	milter_link_close(&r.link);
	return err;
}

struct error *milter_greet(struct op *op, const struct filter *milter)
{
	struct replay r = {.op = op, .result = &(struct milter_result){0}};
	TRY(milter_link_open(op, &milter->address, milter->timeout_ms * NS_PER_MS, &r.link));
	struct error *err = negotiate(&r);
	milter_link_close(&r.link);
	return err;
}
