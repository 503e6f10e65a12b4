/* Sends a mail over an open session: MAIL, RCPT and the data. The envelope commands are pipelined
 * if the peer allows it, but the data is sent only after all their replies have been read.
 * Recipients beyond the peer's limit go into a further transaction. If the reply to the end of the
 * data is lost, the recipients are deferred and marked as possibly delivered. An unexpected reply
 * ends the session, so that it cannot be taken for a delivery. */

#include "mta/transport/transaction.h"

#include "base/buf.h"
#include "base/clock.h"
#include "mta/transport/settings.h"

/* Pipelined commands are sent in groups that fit into the socket buffers. Otherwise both sides
 * could block in a write (RFC 2920 3.1). */
#define GROUP_BYTES KIB(4)
#define PARAMETER_MAX 1000
#define CANCEL_GRACE_NS (5 * NS_PER_S)
#define EARLY_REPLY_NS (100 * NS_PER_MS)

struct command {
	enum { COMMAND_MAIL, COMMAND_RCPT, COMMAND_DATA } kind;
	struct slice line;
	struct job_recipient *recipient;
};

struct transaction {
	struct op *op;
	struct job *job;
	struct smtp_peer *peer;
	/* Only binary mail is sent with BDAT. The reply 354 to DATA shows that the peer's replies
	 * are in step. BDAT has no such reply, so after a surplus 250 a refused BDAT would be taken
	 * for a delivery. */
	bool is_binary;
	bool is_utf8;
	uint64_t size;

	bool is_open;     /* MAIL was accepted, and the transaction has not ended */
	bool awaits_data; /* DATA was accepted */
	size_t accepted;  /* the number of accepted recipients */
	bool is_refused;  /* the whole transaction is refused, by `setback` */
	struct host_failure setback;
};

static bool offers(const struct transaction *self, unsigned extensions)
{
	return (self->peer->offer.extensions & extensions) == extensions;
}

static bool has_8bit(const struct job *job)
{
	return job->header_traits.has_8bit || job->content_traits.has_8bit;
}

/* Refuses the transaction, and returns false for the caller to return. Only the first reason is
 * kept. */
static bool refuse(struct transaction *self, struct host_failure setback)
{
	if (!self->is_refused)
		self->setback = setback;
	self->is_refused = true;
	return false;
}

static bool lose(struct transaction *self, const char *what, const struct error *err)
{
	self->peer->is_broken = true;
	self->peer->is_lost = err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT;
	return refuse(self,
		setback_of(self->op, "4.4.2", "%s: %s", what, error_chain(&self->op->arena, err)));
}

static struct host_failure lacks(
	struct op *op, const char *status, const char *need, const char *name)
{
	return setback_of(
		op, status, "The mail has %s, but the server does not offer %s", need, name);
}

/* Chooses the extensions. The mail is never re-encoded, since that would break its signatures.
 * Servers that do not announce 8BITMIME take 8-bit text all the same. */
static bool plan(struct transaction *self)
{
	struct op *op = self->op;
	struct job *job = self->job;
	self->is_binary = job->attempt->is_binary &&
			  offers(self, SMTP_OFFERS_CHUNKING | SMTP_OFFERS_BINARYMIME);
	self->is_utf8 = job->needs_utf8;
	self->size = job->header_traits.text_size +
		     (self->is_binary ? job->attempt->content.len : job->content_traits.text_size);
	uint64_t max_size = self->peer->offer.max_size;
	if (job->attempt->is_binary && job->content_traits.is_binary && !self->is_binary)
		return refuse(self, lacks(op, "5.6.3", "binary content", "BINARYMIME"));
	if (job->needs_utf8 && !offers(self, SMTP_OFFERS_SMTPUTF8))
		return refuse(self, lacks(op, smtp_has_8bit(job->sender) ? "5.6.7" : "5.6.9",
					    "a non-ASCII sender or header", "SMTPUTF8"));
	if (max_size && self->size > max_size)
		return refuse(self,
			setback_of(op, "5.3.4",
				"The mail has %llu bytes, but the server takes only %llu",
				(unsigned long long)self->size, (unsigned long long)max_size));
	for (size_t i = 0; i < job->count; i++) {
		struct job_recipient *recipient = &job->recipients[i];
		if (recipient->state != RECIPIENT_WAITING || !smtp_has_8bit(recipient->path))
			continue;
		if (offers(self, SMTP_OFFERS_SMTPUTF8)) {
			self->is_utf8 = true;
		} else {
			struct host_failure setback =
				lacks(op, "5.6.7", "a non-ASCII recipient", "SMTPUTF8");
			job_record(job, recipient, &setback);
		}
	}
	return job_count(job, RECIPIENT_WAITING) > 0;
}

/* A value that cannot be written in this session is left out: it only affects reports. */
static void add_dsn_parameter(
	const struct transaction *self, struct buf *line, const char *name, struct slice value)
{
	if (!offers(self, SMTP_OFFERS_DSN) || !value.len || value.len > PARAMETER_MAX ||
		(!self->is_utf8 && smtp_has_8bit(value)))
		return;
	for (size_t i = 0; i < value.len; i++)
		if ((uint8_t)AT(value, i) <= ' ' || AT(value, i) == 0x7f)
			return;
	buf_printf(line, " %s=" SLICE_FMT, name, SLICE_ARG(value));
}

static struct slice mail_line(const struct transaction *self)
{
	const struct transport_attempt *attempt = self->job->attempt;
	struct buf line = buf_in(&self->op->arena);
	buf_printf(&line, "MAIL FROM:<" SLICE_FMT ">", SLICE_ARG(self->job->sender));
	if (offers(self, SMTP_OFFERS_SIZE))
		buf_printf(&line, " SIZE=%llu", (unsigned long long)self->size);
	if (self->is_binary)
		buf_append(&line, SLICE(" BODY=BINARYMIME"));
	else if (has_8bit(self->job) && offers(self, SMTP_OFFERS_8BITMIME))
		buf_append(&line, SLICE(" BODY=8BITMIME"));
	if (self->is_utf8)
		buf_append(&line, SLICE(" SMTPUTF8"));
	if (attempt->requires_tls && self->peer->is_verified &&
		offers(self, SMTP_OFFERS_REQUIRETLS))
		buf_append(&line, SLICE(" REQUIRETLS"));
	if (attempt->priority && offers(self, SMTP_OFFERS_MT_PRIORITY))
		buf_printf(&line, " MT-PRIORITY=%d", attempt->priority);
	add_dsn_parameter(self, &line, "RET", attempt->ret);
	add_dsn_parameter(self, &line, "ENVID", attempt->envid);
	buf_append(&line, SLICE("\r\n"));
	return buf_as_slice(&line);
}

static struct slice rcpt_line(const struct transaction *self, const struct job_recipient *recipient)
{
	struct buf line = buf_in(&self->op->arena);
	buf_printf(&line, "RCPT TO:<" SLICE_FMT ">", SLICE_ARG(recipient->path));
	add_dsn_parameter(self, &line, "NOTIFY", recipient->result->notify);
	add_dsn_parameter(self, &line, "ORCPT", recipient->result->orcpt);
	buf_append(&line, SLICE("\r\n"));
	return buf_as_slice(&line);
}

/* Returns true if the transaction is full, so that another transaction may take this recipient. */
static bool take_rcpt_reply(struct transaction *self, struct job_recipient *recipient,
	const struct smtp_response *response)
{
	if (response->code / 100 == 2) {
		recipient->state = RECIPIENT_ACCEPTED;
		self->accepted++;
		return false;
	}
	struct host_failure setback = setback_of_reply(self->op, response);
	/* RFC 5321 4.5.3.1.10: old servers say 552 for too many recipients. */
	bool is_limit = strcmp(setback.status + 1, ".5.3") == 0 ||
			(self->accepted && strcmp(setback.status + 1, ".0.0") == 0);
	bool is_full = (response->code == 452 || response->code == 552) && is_limit;
	if (is_full)
		setback.status[0] = '4';
	job_record(self->job, recipient, &setback);
	if (is_full && self->accepted)
		recipient->state = RECIPIENT_OVERFLOW;
	return recipient->state == RECIPIENT_OVERFLOW;
}

/* Refuses the transaction after an unexpected reply, which must not be taken for a delivery. */
static bool refuse_by(struct transaction *self, const struct smtp_response *response)
{
	struct host_failure setback = setback_of_reply(self->op, response);
	if (response->code < 400)
		memcpy(setback.status, "4.5.0", sizeof("4.5.0"));
	self->peer->is_broken |= response->code < 400 || response->code == 421;
	return refuse(self, setback);
}

/* Reads the reply to a command. Returns false if the session has ended. */
static bool take_reply(struct transaction *self, const struct command *command, bool *is_full)
{
	static const char *const silence[] = {
		"No reply to MAIL", "No reply to RCPT", "No reply to DATA"};
	struct smtp_response response;
	struct error *err = smtp_link_read(self->op, self->peer->link, &response);
	if (err)
		return lose(self, silence[command->kind], err);
	if (response.code == 421 || (response.code / 100 == 3 && command->kind != COMMAND_DATA))
		return refuse_by(self, &response);
	switch (command->kind) {
	case COMMAND_MAIL:
		self->is_open = response.code / 100 == 2;
		if (!self->is_open)
			refuse_by(self, &response);
		break;
	case COMMAND_RCPT:
		if (self->is_open)
			*is_full |= take_rcpt_reply(self, command->recipient, &response);
		break;
	case COMMAND_DATA:
		self->awaits_data = response.code == 354;
		if (!self->awaits_data)
			refuse_by(self, &response);
		break;
	}
	return !self->peer->is_broken;
}

static size_t list_commands(const struct transaction *self, struct command **ret_commands)
{
	struct job *job = self->job;
	struct command *commands = ARENA_ARRAY(&self->op->arena, struct command, job->count + 2);
	size_t count = 0;
	commands[count++] = (struct command){COMMAND_MAIL, mail_line(self)};
	for (size_t i = 0; i < job->count; i++)
		if (job->recipients[i].state == RECIPIENT_WAITING)
			commands[count++] = (struct command){COMMAND_RCPT,
				rcpt_line(self, &job->recipients[i]), &job->recipients[i]};
	if (!self->is_binary && !job->attempt->is_probe)
		commands[count++] = (struct command){COMMAND_DATA, SLICE("DATA\r\n")};
	*ret_commands = commands;
	return count;
}

/* Returns true if the data must be sent. The data is never pipelined with the envelope, so that a
 * dead connection is noticed before the mail can have arrived. */
static bool send_envelope(struct transaction *self)
{
	struct command *commands;
	size_t count = list_commands(self, &commands);
	size_t group_bytes = offers(self, SMTP_OFFERS_PIPELINING) ? GROUP_BYTES : 0;
	bool is_full = false;
	for (size_t next = 0; next < count && !self->is_refused;) {
		if (is_full && commands[next].kind == COMMAND_RCPT) {
			next++; /* the recipient waits for the next transaction */
			continue;
		}
		if (commands[next].kind == COMMAND_DATA && !self->accepted)
			return false;
		size_t end = next;
		size_t bytes = 0;
		do {
			struct error *err =
				smtp_link_write(self->op, self->peer->link, commands[end].line);
			if (err)
				return lose(self, "Cannot send the envelope", err);
			bytes += commands[end++].line.len;
		} while (end < count && bytes + commands[end].line.len <= group_bytes);
		for (; next < end; next++)
			if (!take_reply(self, &commands[next], &is_full))
				return false;
	}
	if (self->is_refused || !self->accepted)
		return false;
	/* A surplus reply would be taken for the reply to the data. */
	if (smtp_link_has_input(self->peer->link))
		return lose(self, "Protocol error",
			op_fail(self->op, ERR_UNAVAILABLE, "the peer sent a reply to no command"));
	return true;
}

/* Writes *held and then `bytes`, except for the last byte, which becomes the new *held. With BDAT
 * the last byte ends the data, so it must not be sent early. */
static struct error *write_holding(struct transaction *self, struct slice bytes, struct slice *held)
{
	if (!bytes.len)
		return NULL;
	TRY(smtp_link_write(self->op, self->peer->link, *held));
	*held = slice_from(bytes, bytes.len - 1);
	return smtp_link_write(self->op, self->peer->link, slice_range(bytes, 0, bytes.len - 1));
}

static struct error *write_text(struct transaction *self, struct slice text,
	const struct smtp_data_traits *traits, struct slice *held)
{
	if (self->is_binary && !traits->has_bare_ends)
		return write_holding(self, text, held);
	struct smtp_encoder encoder = smtp_encoder_of(text, !self->is_binary);
	struct slice piece;
	while (smtp_encoder_next(&encoder, &piece))
		TRY(write_holding(self, piece, held));
	return NULL;
}

/* ERR_CONFLICT: the caller has abandoned the attempt. */
static struct error *write_data(struct transaction *self)
{
	struct op *op = self->op;
	const struct job *job = self->job;
	const struct transport_attempt *attempt = job->attempt;
	struct smtp_link *link = self->peer->link;
	struct slice held = SLICE("");
	if (self->is_binary)
		TRY(write_holding(self,
			slice_printf(
				&op->arena, "BDAT %llu LAST\r\n", (unsigned long long)self->size),
			&held));
	TRY(write_text(self, attempt->added_header, &job->header_traits, &held));
	TRY(self->is_binary ? write_holding(self, attempt->content, &held)
			    : write_text(self, attempt->content, &job->content_traits, &held));
	if (attempt->may_finish && !attempt->may_finish(attempt->context))
		return op_fail(op, ERR_CONFLICT, "the attempt was abandoned");
	TRY(smtp_link_write(op, link, held));
	if (!self->is_binary)
		TRY(smtp_link_write(op, link, SLICE(".\r\n")));
	return smtp_link_flush(op, link);
}

static void settle(struct transaction *self, struct job_recipient *recipient,
	const struct host_failure *result, bool is_unsure)
{
	job_record(self->job, recipient, result);
	recipient->state = RECIPIENT_SETTLED;
	recipient->result->may_have_arrived |= is_unsure;
	recipient->result->peer_takes_dsn = !is_unsure && offers(self, SMTP_OFFERS_DSN);
}

static void settle_accepted(
	struct transaction *self, const struct host_failure *result, bool is_unsure)
{
	struct job *job = self->job;
	for (size_t i = 0; i < job->count; i++)
		if (job->recipients[i].state == RECIPIENT_ACCEPTED)
			settle(self, &job->recipients[i], result, is_unsure);
}

/* Reads a reply to the end of the data. It is for `only`, or for all recipients if that is NULL. */
static void take_data_reply(struct transaction *self, struct job_recipient *only)
{
	struct op *op = self->op;
	struct smtp_response response;
	struct error *err = smtp_link_read_within(op, self->peer->link,
		transport_config.data_timeout_ms * NS_PER_MS, CANCEL_GRACE_NS, &response);
	if (err) {
		lose(self, "No reply to the end of the data", err);
		settle_accepted(self, &self->setback, true);
		return;
	}
	const struct host_failure result = setback_of_reply(op, &response);
	/* 21x is information and 22x concerns the connection (RFC 5321 4.2.1), so neither accepts a
	 * mail. */
	const bool is_taken =
		response.code / 100 == 2 && response.code / 10 != 21 && response.code / 10 != 22;
	if (is_taken && only) {
		settle(self, only, &result, false);
	} else if (is_taken) {
		settle_accepted(self, &result, false);
	} else if (only && response.code >= 400 && response.code != 421) {
		job_record(self->job, only, &result);
	} else {
		refuse_by(self, &response);
		if (response.code < 400)
			settle_accepted(self, &self->setback, true);
	}
	/* RFC 3030 2: after a failed BDAT, the client must send RSET. */
	self->is_open |= self->is_binary && !is_taken;
}

static void send_data(struct transaction *self)
{
	struct op *op = self->op;
	struct smtp_link *link = self->peer->link;
	struct smtp_response response;
	struct error *err = write_data(self);
	if (err) {
		/* A peer may refuse the data before its end, and close the connection. */
		if (err->kind == ERR_UNAVAILABLE &&
			!smtp_link_read_within(op, link, EARLY_REPLY_NS, 0, &response) &&
			response.code >= 400)
			refuse_by(self, &response);
		self->job->is_abandoned = err->kind == ERR_CONFLICT;
		lose(self, "The data was not sent", err);
		return;
	}
	self->is_open = self->awaits_data = false;
	struct job *job = self->job;
	if (job->route->protocol != ROUTE_LMTP) {
		take_data_reply(self, NULL);
		return;
	}
	/* RFC 2033 4.2: each accepted recipient gets a reply, in the order of RCPT. */
	for (size_t i = 0; i < job->count && !self->is_refused; i++)
		if (job->recipients[i].state == RECIPIENT_ACCEPTED)
			take_data_reply(self, &job->recipients[i]);
}

static void reset(struct transaction *self)
{
	struct smtp_peer *peer = self->peer;
	struct smtp_response response;
	/* Once DATA is accepted, only closing the connection ends the transaction without
	 * submitting a mail. */
	peer->is_broken |= self->awaits_data;
	if (!peer->is_broken && self->is_open)
		peer->is_broken = smtp_link_write(self->op, peer->link, SLICE("RSET\r\n")) ||
				  smtp_link_read(self->op, peer->link, &response) ||
				  response.code / 100 != 2;
}

bool transaction_run(struct job *job, struct smtp_peer *peer)
{
	for (;;) {
		struct transaction self = {.op = job->op, .job = job, .peer = peer};
		bool is_planned = plan(&self);
		if (is_planned && send_envelope(&self)) {
			if (job->attempt->is_probe)
				settle_accepted(
					&self, &(struct host_failure){"2.1.5", SLICE("")}, false);
			else
				send_data(&self);
		} else if (is_planned && peer->is_reused && (peer->is_broken || !self.is_open)) {
			/* The reused session has timed out at the peer, or has reached the peer's
			 * limit of mails. */
			peer->is_broken = true;
			job_move(job, RECIPIENT_ACCEPTED, RECIPIENT_WAITING);
			job_move(job, RECIPIENT_OVERFLOW, RECIPIENT_WAITING);
			return false;
		}
		/* The connection is closed after a refused probe, because servers slow a client
		 * down after some refusals, and the probes for valid addresses would then wait too.
		 */
		peer->is_broken |= job->attempt->is_probe && !self.accepted;
		reset(&self);
		job_move(job, RECIPIENT_OVERFLOW, RECIPIENT_WAITING);
		/* A probe learns about a recipient only from the reply to RCPT, so any other
		 * refusal is temporary. */
		if (self.is_refused && job->attempt->is_probe)
			self.setback.status[0] = '4';
		if (self.is_refused)
			job_record_all(job, RECIPIENT_ACCEPTED, &self.setback);
		if (!job_count(job, RECIPIENT_WAITING))
			return true;
		/* Another transaction follows only if this one has taken some recipients. */
		if (self.is_refused && (!self.accepted || peer->is_broken)) {
			if (self.accepted)
				self.setback.status[0] = '4';
			job_record_all(job, RECIPIENT_WAITING, &self.setback);
			return true;
		}
		peer->is_reused = true;
	}
}
