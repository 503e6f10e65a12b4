/* What vacation replies, notifications and rejections have in common. They are composed in the
 * scratch arena. */

#include "base/digest.h"
#include "format/date.h"
#include "format/header.h"
#include "format/mime_field.h"
#include "format/text/encoded_word.h"
#include "format/compose.h"
#include "format/sieve/run.h"

#define REFERENCES_MAX 20
#define SUBJECT_CHARACTERS_MAX 256

struct buf outgoing_begin(struct run *run, struct mailbox from, const char *auto_submitted)
{
	const struct sieve_input *input = run->input;
	const char *when = arena_printf(&run->scratch, "%llu.%zu",
		(unsigned long long)input->now_us, run->outcome.action_count);
	const struct slice parts[] = {slice_from_cstr(when), input->user, input->recipient,
		input->sender, slice_range(input->content, 0, header_length(input->content))};
	char unique[SHA256_HEX_SIZE + 1];
	sha256_hex(
		(const uint8_t *)action_key(&run->scratch, parts, ARRAY_SIZE(parts)).ptr, unique);

	struct buf out = buf_in(&run->scratch);
	buf_append(&out, SLICE("Date: "));
	date_print_rfc5322(&out, (struct date){.seconds = (int64_t)(input->now_us / 1000000)});
	buf_printf(&out, "\r\nMessage-ID: <sieve.%.32s@" SLICE_FMT ">\r\n", unique,
		SLICE_ARG(input->server_name));
	compose_mailbox(&out, "From", from);
	buf_printf(&out, "Auto-Submitted: %s\r\n", auto_submitted);
	buf_append(&out, SLICE("Precedence: bulk\r\nX-Auto-Response-Suppress: All\r\nMIME-Version: "
			       "1.0\r\n"));
	return out;
}

struct mailbox outgoing_from(struct run *run, const struct node *node, struct slice otherwise)
{
	struct mailbox from;
	if (mailbox_parse(&run->scratch, run_string(run, node_value(node, TAG_FROM)), &from)) {
		from.name = encoded_words_decode(&run->scratch, from.name);
		return from;
	}
	if (!address_is_valid(otherwise))
		run_fail(run, "cannot send mail from %s; give an address with :from",
			shown(&run->scratch, otherwise));
	return (struct mailbox){.address = otherwise};
}

static struct slice raw_value(struct run *run, struct slice name)
{
	const struct view_field *field = run_find_field(run, name, NULL);
	return field ? field->value : SLICE_NONE;
}

/* RFC 5322 3.6.4. Of a long thread, the first message and the latest ones are kept. */
void outgoing_refer(struct run *run, struct buf *out)
{
	struct slice rest = raw_value(run, SLICE("Message-ID"));
	struct slice id = message_id_next(&rest);
	if (!id.len)
		return;
	buf_printf(out, "In-Reply-To: " SLICE_FMT "\r\nReferences:", SLICE_ARG(id));
	struct slice references = raw_value(run, SLICE("References"));
	if (!references.len)
		references = raw_value(run, SLICE("In-Reply-To"));
	size_t count = 0;
	for (rest = references; message_id_next(&rest).len;)
		count++;
	for (size_t i = 0; i < count; i++) {
		struct slice earlier = message_id_next(&references);
		if (i == 0 || count - i < REFERENCES_MAX)
			buf_printf(out, " " SLICE_FMT "\r\n", SLICE_ARG(earlier));
	}
	buf_printf(out, " " SLICE_FMT "\r\n", SLICE_ARG(id));
}

struct slice outgoing_subject(struct run *run)
{
	struct view_field *field = run_find_field(run, SLICE("Subject"), NULL);
	return field ? first_characters(view_text(&run->view, field), SUBJECT_CHARACTERS_MAX)
		     : SLICE_NONE;
}

void outgoing_end(struct run *run, struct sieve_action *action, const struct buf *message)
{
	if (run_use_memory(run, message->len))
		action->content = arena_dup(run->arena, buf_as_slice(message));
}

bool message_is_automatic(struct run *run)
{
	const struct view_field *field = NULL;
	while ((field = run_find_field(run, SLICE("Auto-Submitted"), field))) {
		struct slice value = field->value;
		if (!run_spend(run, value.len) ||
			!slice_equal_nocase(mime_token(&value), SLICE("no")))
			return true;
	}
	return false;
}
