/* The enotify extension (RFC 5435) with the mailto method (RFC 5436). */

#include "base/escape.h"
#include "format/text/encoded_word.h"
#include "sieve/language/compose.h"
#include "sieve/language/mailto.h"
#include "sieve/language/run.h"

#define PARSE_COST 20 /* for each byte */

static bool parse_method(struct run *run, struct slice uri, struct mailto *ret_mailto)
{
	return run_use_scratch(run, uri.len) && run_spend(run, PARSE_COST * uri.len) &&
	       !mailto_parse(&run->scratch, uri, ret_mailto);
}

bool test_valid_notify_method(struct run *run, const struct node *node)
{
	struct mailto mailto;
	for (const struct string *uri = node->at[0]->strings; uri; uri = uri->next)
		if (!parse_method(run, run_expand(run, node->at[0], uri), &mailto))
			return false;
	return true;
}

bool test_notify_method_capability(struct run *run, const struct node *node)
{
	struct mailto mailto;
	return parse_method(run, run_string(run, node->at[0]), &mailto) &&
	       slice_equal_nocase(run_string(run, node->at[1]), SLICE("online")) &&
	       match_single(run, node, SLICE("maybe"), true);
}

/* A variable inside the URI must not begin another field, even without :encodeurl. */
static void write_into_uri(struct buf *out, struct slice value)
{
	bool is_whole = out->len == 0;
	for (size_t i = 0; i < value.len; i++) {
		unsigned char c = (unsigned char)value.ptr[i];
		if (!is_whole && (c <= ' ' || c == '&' || c == '?'))
			buf_printf(out, "%%%02X", c);
		else
			buf_append_char(out, (char)c);
	}
}

static void put_recipients(
	struct buf *out, const char *name, const struct mailto *mailto, enum mailto_role role)
{
	size_t count = 0;
	for (size_t i = 0; i < mailto->recipient_count; i++)
		if (mailto->recipients[i].role == role)
			buf_printf(out, "%s <" SLICE_FMT ">", count++ ? ",\r\n" : name,
				SLICE_ARG(mailto->recipients[i].address));
	if (count)
		buf_append(out, SLICE("\r\n"));
}

static const char *auto_submitted(struct run *run)
{
	struct buf out = buf_in(&run->scratch);
	buf_append(&out, SLICE("auto-notified; owner-email=\""));
	escape_text(&out, run->input->user, "\"\\");
	buf_append_char(&out, '"');
	return arena_cstr(&run->scratch, buf_as_slice(&out));
}

static struct buf compose_notification(
	struct run *run, const struct node *node, const struct mailto *mailto)
{
	struct buf out = outgoing_begin(
		run, outgoing_from(run, node, run->input->user), auto_submitted(run));
	put_recipients(&out, "To:", mailto, MAILTO_TO);
	put_recipients(&out, "Cc:", mailto, MAILTO_CC);
	struct slice subject = run_string(run, node_value(node, TAG_MESSAGE));
	if (!subject.ptr)
		subject = mailto->subject;
	subject =
		subject.ptr ? encoded_words_decode(&run->scratch, subject) : outgoing_subject(run);
	compose_field(&out, SLICE("Subject"),
		subject.len ? first_bytes(subject, KIB(1)) : SLICE("Notification of new message"));
	if (mailto->keywords.len)
		compose_field(&out, SLICE("Keywords"), first_bytes(mailto->keywords, KIB(1)));
	struct slice importance = run_string(run, node_value(node, TAG_IMPORTANCE));
	if (slice_equal(importance, SLICE("1")))
		buf_append(&out, SLICE("Importance: High\r\nX-Priority: 1 (Highest)\r\n"));
	if (slice_equal(importance, SLICE("3")))
		buf_append(&out, SLICE("Importance: Low\r\nX-Priority: 5 (Lowest)\r\n"));
	compose_text(&out, "text/plain",
		mailto->body.ptr ? mailto->body : SLICE("Notification of new message."));
	return out;
}

void do_notify(struct run *run, const struct node *node)
{
	const struct sieve_input *input = run->input;
	struct mailto mailto;
	if (!parse_method(run,
		    run_expand_with(run, node->at[0], node->at[0]->strings, write_into_uri),
		    &mailto))
		return;
	if (message_is_automatic(run)) {
		run->result->note = "no notification: the message was sent automatically";
		return;
	}
	struct sieve_action *action = NULL;
	for (size_t i = 0; i < mailto.recipient_count; i++) {
		if (action_is_sent_to(run, SIEVE_NOTIFY, mailto.recipients[i].address))
			continue;
		action = action ? action : action_add(run, SIEVE_NOTIFY);
		action_add_recipient(run, action, mailto.recipients[i].address);
	}
	if (action_recipient_count(run, SIEVE_NOTIFY) > input->max_redirects)
		run_fail(run, "the script notifies more than %u addresses", input->max_redirects);
	if (!action || run->has_failed)
		return;
	/* RFC 5436 2.7: what came from the null sender must not cause a bounce. */
	action->sender = input->sender.len ? input->user : SLICE_NONE;
	struct buf message = compose_notification(run, node, &mailto);
	outgoing_end(run, action, &message);
}
