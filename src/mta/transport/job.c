/* Prepares a mail for the wire, and records the results of its recipients. */

#include "mta/transport/job.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/lexer.h"
#include "format/address.h"
#include "format/header.h"

#define LOCAL_PART_MAX 900

struct host_failure setback_of(struct op *op, const char *status, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	const char *text = arena_vprintf(&op->arena, format, arguments);
	va_end(arguments);
	struct host_failure setback = {.text = smtp_printable(&op->arena, slice_from_cstr(text))};
	(void)snprintf(setback.status, sizeof(setback.status), "%s", status);
	return setback;
}

struct host_failure setback_of_reply(struct op *op, const struct smtp_response *response)
{
	struct host_failure setback = {
		.text = smtp_response_text(&op->arena, response), .is_peer_reply = true};
	smtp_response_status(response, setback.status);
	if (setback.status[0] == '3')
		(void)snprintf(setback.status, sizeof(setback.status), "4.5.0");
	return setback;
}

/* Might the mail still pass over the other address family, where it was only deferred? IPv4 and
 * IPv6 have different source addresses, and a receiver may refuse only one of them, for example for
 * its lack of a PTR record. Refusals of the recipient (RFC 3463) apply to both. */
static bool may_pass_over_other_family(const struct job *job, const struct job_recipient *recipient,
	const struct host_failure *result)
{
	return result->is_peer_reply && recipient->was_deferred[!job->is_ipv6] &&
	       result->status[0] == '5' && !strchr("123", result->status[2]);
}

void job_record(struct job *job, struct job_recipient *recipient, const struct host_failure *result)
{
	struct transport_recipient *to = recipient->result;
	if (may_pass_over_other_family(job, recipient, result)) {
		recipient->state = RECIPIENT_POSTPONED;
		return;
	}

	/* Many machines can never connect over IPv6, so over IPv6 only a reply counts as a
	 * deferral. */
	if (result->status[0] == '4' && (result->is_peer_reply || !job->is_ipv6))
		recipient->was_deferred[job->is_ipv6] = true;
	to->outcome = result->status[0] == '2'   ? TRANSPORT_DELIVERED
		      : result->status[0] == '5' ? TRANSPORT_FAILED
						 : TRANSPORT_DEFERRED;
	memcpy(to->status, result->status, sizeof(to->status));
	to->reply = result->text;
	to->is_peer_reply = result->is_peer_reply;
	to->peer = job->peer;
	recipient->state =
		to->outcome == TRANSPORT_DEFERRED ? RECIPIENT_POSTPONED : RECIPIENT_SETTLED;
}

void job_record_all(struct job *job, enum recipient_state state, const struct host_failure *result)
{
	for (size_t i = 0; i < job->count; i++)
		if (job->recipients[i].state == state)
			job_record(job, &job->recipients[i], result);
}

size_t job_move(struct job *job, enum recipient_state from, enum recipient_state to)
{
	size_t count = 0;
	for (size_t i = 0; i < job->count; i++)
		if (job->recipients[i].state == from) {
			job->recipients[i].state = to;
			count++;
		}
	return count;
}

struct slice job_domain_of(struct arena *arena, struct slice address)
{
	struct slice domain = address_domain(address);
	struct slice other;
	if (ip_parse_literal(domain, &other))
		return domain;
	return name_to_ascii(arena, domain, &other) ? other : SLICE("");
}

static bool make_path(struct arena *arena, struct slice address, struct slice *ret_path)
{
	struct slice domain = job_domain_of(arena, address);
	if (!domain.len)
		return false;
	struct slice local = slice_range(address, 0, address.len - address_domain(address).len - 1);
	bool has_specials = false;
	for (size_t i = 0; i < local.len; i++) {
		if ((uint8_t)AT(local, i) < ' ' || AT(local, i) == 0x7f)
			return false;
		has_specials |= strchr(" \"(),:;<>@[\\]", AT(local, i)) != NULL;
	}
	struct buf path = buf_in(arena);
	if (has_specials && !lex_is_quoted_string(local))
		lex_append_quoted(&path, local);
	else
		buf_append(&path, local);
	buf_append_char(&path, '@');
	buf_append(&path, domain);
	*ret_path = buf_as_slice(&path);
	return local.len && local.len <= LOCAL_PART_MAX;
}

/* Does the local part route the mail to another host? An inner server trusts us, and would relay
 * user%example.net@inner to example.net. */
static bool names_another_host(struct slice address)
{
	struct slice local = slice_range(address, 0, address.len - address_domain(address).len - 1);
	for (const char *c = "%!@"; *c; c++)
		if (slice_find_char(local, *c) < local.len)
			return true;
	return false;
}

static void examine(struct job *job)
{
	const struct transport_attempt *attempt = job->attempt;
	struct slice header = slice_range(attempt->content, 0, header_length(attempt->content));
	job->header_traits = smtp_data_examine(attempt->added_header);
	job->content_traits = smtp_data_examine(attempt->content);
	job->needs_utf8 =
		smtp_has_8bit(job->sender) ||
		(attempt->is_utf8 && (job->header_traits.has_8bit || smtp_has_8bit(header)));
	/* RFC 8689 5: a bounce is not discarded for the lack of REQUIRETLS. */
	job->requires_tls = attempt->requires_tls && attempt->sender.len;
	struct header_field field;
	job->waives_tls = !attempt->requires_tls &&
			  header_find(header, SLICE("TLS-Required"), &field) &&
			  slice_equal_nocase(slice_trim(field.value), SLICE("No"));
}

/* Responders do not answer MAILER-DAEMON (RFC 3834 2), and NOTIFY=NEVER asks for no bounce, so the
 * mail starts no loop. */
static void replace_empty_sender(struct job *job)
{
	job->sender = slice_printf(&job->op->arena, "MAILER-DAEMON@%s", job->route->bounce_domain);
	for (size_t i = 0; i < job->count; i++)
		job->recipients[i].result->notify = SLICE("NEVER");
}

void job_prepare(struct job *job)
{
	struct arena *arena = &job->op->arena;
	job->sender = SLICE("");
	if (!job->attempt->sender.len && job->route->relay_count && job->route->bounce_domain)
		replace_empty_sender(job);
	if (job->attempt->sender.len && !make_path(arena, job->attempt->sender, &job->sender)) {
		struct host_failure bad =
			setback_of(job->op, "5.1.7", "The sender address is not valid");
		job_record_all(job, RECIPIENT_WAITING, &bad);
		return;
	}
	for (size_t i = 0; i < job->count; i++) {
		struct job_recipient *recipient = &job->recipients[i];
		if (!make_path(arena, recipient->result->address, &recipient->path) ||
			(job->route->is_inbound &&
				names_another_host(recipient->result->address))) {
			struct host_failure bad =
				setback_of(job->op, "5.1.3", "The recipient address is not valid");
			job_record(job, recipient, &bad);
		}
	}
	examine(job);
}
