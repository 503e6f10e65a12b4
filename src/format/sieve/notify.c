/* The enotify extension (RFC 5435) with the mailto method (RFC 5436), and the draft notify. */

#include "base/escape.h"
#include "format/text/encoded_word.h"
#include "format/compose.h"
#include "format/sieve/mailto.h"
#include "format/sieve/run.h"

#define PARSE_COST 20 /* steps for each byte that is parsed */
#define OLD_BODY_MAX KIB(64)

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

/* Appends a variable's value to a URI. Unless it starts the URI, it is escaped even without
 * :encodeurl, so that it cannot begin another field. */
static void write_into_uri(struct buf *out, struct slice value)
{
	bool is_whole = out->len == 0;
	for (size_t i = 0; i < value.len; i++) {
		unsigned char c = (unsigned char)AT(value, i);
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
	struct slice subject = node->kind == DO_NOTIFY
				       ? run_string(run, node_value(node, TAG_MESSAGE))
				       : SLICE_NONE;
	if (!subject.ptr)
		subject = mailto->subject;
	subject =
		subject.ptr ? encoded_words_decode(&run->scratch, subject) : outgoing_subject(run);
	compose_field(&out, SLICE("Subject"),
		subject.len ? slice_truncate_utf8(subject, KIB(1))
			    : SLICE("Notification of new message"));
	if (mailto->keywords.len)
		compose_field(
			&out, SLICE("Keywords"), slice_truncate_utf8(mailto->keywords, KIB(1)));
	struct slice importance = run_string(run, node_value(node, TAG_IMPORTANCE));
	if (slice_equal(importance, SLICE("1")) || node_has(node, TAG_HIGH))
		buf_append(&out, SLICE("Importance: High\r\nX-Priority: 1 (Highest)\r\n"));
	if (slice_equal(importance, SLICE("3")) || node_has(node, TAG_LOW))
		buf_append(&out, SLICE("Importance: Low\r\nX-Priority: 5 (Lowest)\r\n"));
	compose_text(&out, "text/plain",
		mailto->body.ptr ? mailto->body : SLICE("Notification of new message."));
	return out;
}

static void notify(struct run *run, const struct node *node, const struct mailto *mailto)
{
	const struct sieve_input *input = run->input;
	if (message_is_automatic(run)) {
		run->result->note = "no notification: the message was sent automatically";
		return;
	}
	struct sieve_action *action = NULL;
	for (size_t i = 0; i < mailto->recipient_count; i++) {
		if (action_is_sent_to(run, SIEVE_NOTIFY, mailto->recipients[i].address))
			continue;
		action = action ? action : action_add(run, SIEVE_NOTIFY);
		action_add_recipient(run, action, mailto->recipients[i].address);
	}
	if (action_recipient_count(run, SIEVE_NOTIFY) > input->max_redirects)
		run_fail(run, "the script notifies more than %u addresses", input->max_redirects);
	if (!action || run->has_failed)
		return;
	/* A notification about mail from the null sender has the null sender too, so that it cannot
	 * bounce (RFC 5436 2.7). */
	action->sender = input->sender.len ? input->user : SLICE_NONE;
	struct buf message = compose_notification(run, node, mailto);
	outgoing_end(run, action, &message);
}

void do_notify(struct run *run, const struct node *node)
{
	struct mailto mailto;
	if (parse_method(run,
		    run_expand_with(run, node->at[0], node->at[0]->strings, write_into_uri),
		    &mailto))
		notify(run, node, &mailto);
}

/* ---- The draft ---- */

static struct slice first_text(struct run *run)
{
	struct view_part *parts;
	size_t count = view_parts(&run->view, &parts);
	for (size_t i = 0; i < count; i++)
		if (view_part_is_text(&parts[i]))
			return view_part_text(&run->view, &parts[i]);
	return SLICE_NONE;
}

/* `name` is what stands between two dollar signs. */
static bool find_placeholder(struct run *run, struct slice name, struct slice *ret_value)
{
	uint64_t length = UINT64_MAX;
	if (slice_equal_nocase(name, SLICE("from"))) {
		struct view_field *from = run_find_field(run, SLICE("From"), NULL);
		*ret_value = from ? view_text(&run->view, from) : SLICE_NONE;
	} else if (slice_equal_nocase(name, SLICE("env-from"))) {
		*ret_value = run->input->sender;
	} else if (slice_equal_nocase(name, SLICE("subject"))) {
		*ret_value = outgoing_subject(run);
	} else if (slice_equal_nocase(name, SLICE("text")) ||
		   (slice_starts_with_nocase(name, SLICE("text[")) &&
			   slice_ends_with(name, SLICE("]")) &&
			   slice_parse_u64(slice_range(name, 5, name.len - 1), &length))) {
		*ret_value = first_characters(
			slice_truncate_utf8(first_text(run), OLD_BODY_MAX), length);
	} else {
		return false;
	}
	return true;
}

static struct slice fill_placeholders(struct run *run, struct slice text)
{
	struct buf out = buf_in(&run->scratch);
	while (text.len && out.len < OLD_BODY_MAX && run_spend(run, PARSE_COST)) {
		size_t start = slice_find_char(text, '$');
		struct slice rest = slice_from(text, start + 1), value;
		size_t end = slice_find_char(rest, '$');
		bool is_found =
			end < rest.len && find_placeholder(run, slice_range(rest, 0, end), &value);
		buf_append(&out, slice_range(text, 0, start + !is_found));
		if (is_found)
			buf_append(&out, slice_truncate_utf8(value, OLD_BODY_MAX));
		text = is_found ? slice_from(rest, end + 1) : rest;
	}
	buf_append(&out, SLICE("\r\n"));
	return buf_as_slice(&out);
}

/* :options has the recipients, and :message the body. */
void do_old_notify(struct run *run, const struct node *node)
{
	const struct argument *options = node_value(node, TAG_OPTIONS);
	struct mailto mailto = {.subject = SLICE("[SIEVE] New mail notification")};
	for (const struct string *one = options ? options->strings : NULL; one; one = one->next) {
		struct slice text = run_expand(run, options, one);
		struct mailbox to;
		if (mailto.recipient_count == MAILTO_RECIPIENTS_MAX ||
			!run_spend(run, PARSE_COST * text.len) ||
			!mailbox_parse(&run->scratch, text, &to)) {
			run_fail(run, "cannot notify %s: :options takes up to %d addresses",
				shown(&run->scratch, text), MAILTO_RECIPIENTS_MAX);
			return;
		}
		mailto.recipients[mailto.recipient_count++].address = to.address;
	}
	struct slice message = run_string(run, node_value(node, TAG_MESSAGE));
	mailto.body = fill_placeholders(run, message.ptr ? message : SLICE("$from$: $subject$"));
	notify(run, node, &mailto);
}
