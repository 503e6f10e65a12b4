/* The vacation command (RFC 5230, 6131): decides whether a reply is proper (RFC 3834), and composes
 * it. The caller keeps track of who has had one. */

#include "format/date.h"
#include "format/mime_field.h"
#include "format/compose.h"
#include "format/sieve/run.h"

#define DAYS_DEFAULT 7
#define DAYS_MAX 365

static bool is_system_address(struct arena *arena, struct slice address)
{
	struct slice local = view_envelope_address(arena, address).local;
	struct slice user = slice_range(local, 0, slice_find_char(local, '+'));
	if (slice_has_word(SLICE("mailer-daemon listserv majordomo noreply no-reply donotreply "
				 "do-not-reply"),
		    user) ||
		slice_starts_with_nocase(user, SLICE("owner-")))
		return true;
	const char *dash = user.len ? memrchr(user.ptr, '-', user.len) : NULL;
	return dash && slice_has_word(SLICE("-request -owner -bounces"),
			       slice_from(user, (size_t)(dash - user.ptr)));
}

/* Does a field of this name list one of these words? */
static bool field_lists(struct run *run, struct slice name, struct slice words)
{
	const struct view_field *field = NULL;
	while ((field = run_find_field(run, name, field))) {
		struct slice rest = field->value, item;
		while (slice_split(&rest, ',', &item))
			if (slice_has_word(words, mime_token(&item)))
				return true;
	}
	return false;
}

static bool has_list_field(struct run *run)
{
	const struct view_header *header = view_header(&run->view);
	for (size_t i = 0; i < header->count; i++)
		if (slice_has_word(
			    SLICE("List-Id List-Help List-Subscribe List-Unsubscribe List-Post "
				  "List-Owner List-Archive"),
			    header->fields[i].name))
			return true;
	return false;
}

/* The user's addresses: the account's, those of :addresses, and the envelope recipient unless that
 * is a group's or comes through a catch-all. */
struct own_addresses {
	struct slice *all;
	size_t count;
};

static struct own_addresses own_addresses(struct run *run, const struct node *node)
{
	const struct argument *list = node_value(node, TAG_ADDRESSES);
	struct own_addresses own = {
		ARENA_ARRAY(&run->scratch, struct slice, 2 + (list ? list->count : 0))};
	const struct sieve_host *host = run->input->host;
	bool owns_recipient = true;
	if (host && host->owns_recipient)
		run_check_host(run, host->owns_recipient(run->op, host->context, &owns_recipient));
	if (owns_recipient)
		own.all[own.count++] = run->input->recipient;
	own.all[own.count++] = run->input->user;
	for (const struct string *one = list ? list->strings : NULL; one; one = one->next) {
		struct mailbox mailbox;
		if (mailbox_parse(&run->scratch, run_expand(run, list, one), &mailbox))
			own.all[own.count++] = mailbox.address;
	}
	return own;
}

static struct slice find_own(struct run *run, struct own_addresses own, struct slice address)
{
	for (size_t i = 0; i < own.count && run_spend(run, 1 + address.len); i++)
		if (slice_equal_nocase(own.all[i], address))
			return own.all[i];
	return SLICE_NONE;
}

/* The user's address that the message is addressed to; empty if there is none. */
static struct slice addressee(struct run *run, struct own_addresses own)
{
	struct slice names = SLICE("To Cc Bcc Resent-To Resent-Cc Resent-Bcc"), name;
	while (slice_split(&names, ' ', &name)) {
		for (struct view_field *field = NULL; (field = run_find_field(run, name, field));) {
			const struct view_address *addresses;
			size_t count = view_addresses(&run->view, field, &addresses);
			for (size_t i = 0; i < count; i++) {
				struct slice found = find_own(run, own, addresses[i].all);
				if (found.len)
					return found;
			}
		}
	}
	return SLICE_NONE;
}

static const char *reason_for_silence(struct run *run, struct own_addresses own)
{
	struct slice sender = run->input->sender;
	if (!address_is_valid(sender))
		return "the envelope sender is empty or invalid";
	if (find_own(run, own, sender).len)
		return "the sender is the user";
	if (is_system_address(&run->scratch, sender))
		return "the sender is a program";
	if (message_is_automatic(run))
		return "the message was sent automatically";
	if (has_list_field(run))
		return "the message is from a mailing list";
	if (field_lists(run, SLICE("Precedence"), SLICE("bulk junk list")))
		return "the message is bulk mail";
	if (field_lists(run, SLICE("X-Auto-Response-Suppress"), SLICE("All OOF")))
		return "the message asks for no automatic replies";
	if (action_find(run, SIEVE_REJECT, 0))
		return "the message is rejected";
	if (action_find(run, SIEVE_VACATION, 0))
		return "an earlier script has replied";
	return addressee(run, own).len ? NULL : "the message is not addressed to the user";
}

static struct slice unexpanded(const struct argument *argument)
{
	return argument ? argument->strings->text : SLICE_NONE;
}

/* RFC 5230 4.2: without a handle, the arguments count as they are before variables are expanded. */
static struct slice reply_key(struct run *run, const struct node *node)
{
	char *sender = arena_cstr(&run->scratch, run->input->sender);
	for (char *c = sender; *c; c++)
		*c = ascii_lower(*c);
	const struct slice parts[] = {SLICE("vacation"), slice_from_cstr(sender),
		run_string(run, node_value(node, TAG_HANDLE)), unexpanded(node->at[0]),
		unexpanded(node_value(node, TAG_SUBJECT)), unexpanded(node_value(node, TAG_FROM)),
		node_has(node, TAG_MIME) ? SLICE("mime") : SLICE_NONE};
	return action_key(run->arena, parts, node_has(node, TAG_HANDLE) ? 3 : ARRAY_SIZE(parts));
}

static uint64_t reply_period(const struct node *node)
{
	uint64_t days = node_number(node, TAG_DAYS, DAYS_DEFAULT);
	days = days < 1 ? 1 : MIN_OF(days, DAYS_MAX);
	uint64_t seconds = node_number(node, TAG_SECONDS, days * DATE_DAY_SECONDS);
	return MIN_OF(seconds, DAYS_MAX * DATE_DAY_SECONDS);
}

/* A variable inside the header of a :mime reply must not begin another field. */
static void write_into_entity(struct buf *out, struct slice value)
{
	struct slice so_far = buf_as_slice(out);
	bool is_in_header = so_far.len && !slice_starts_with(so_far, SLICE("\r\n")) &&
			    slice_find(so_far, SLICE("\r\n\r\n")) == so_far.len;
	buf_append(out, value);
	for (size_t i = so_far.len; i < out->len && is_in_header; i++)
		if (AT(*out, i) == '\r' || AT(*out, i) == '\n')
			AT(*out, i) = ' ';
}

static void put_subject(struct run *run, const struct node *node, struct buf *out)
{
	struct slice given =
		slice_truncate_utf8(run_string(run, node_value(node, TAG_SUBJECT)), KIB(1));
	/* The subject of an out-of-office reply is plain text, not a script's. */
	if (given.len && !run->script.is_beside) {
		compose_script_field(out, SLICE("Subject"), given);
		return;
	}
	struct buf subject = buf_in(&run->scratch);
	buf_append(&subject, given);
	if (!subject.len) {
		bool has_subject = run_find_field(run, SLICE("Subject"), NULL) != NULL;
		buf_append(&subject, has_subject ? SLICE("Auto: ") : SLICE("Automated reply"));
		buf_append(&subject, outgoing_subject(run));
	}
	compose_field(out, SLICE("Subject"), buf_as_slice(&subject));
}

static void add_reply(struct run *run, const struct node *node, struct slice own_address)
{
	struct buf out = outgoing_begin(
		run, outgoing_from(run, node, own_address), "auto-replied (vacation)");
	compose_mailbox(&out, "To", (struct mailbox){.address = run->input->sender});
	put_subject(run, node, &out);
	outgoing_refer(run, &out);
	if (node_has(node, TAG_MIME)) {
		const char *problem = compose_entity(&out,
			run_expand_with(run, node->at[0], node->at[0]->strings, write_into_entity));
		if (problem)
			run_fail(run, "the text of vacation :mime is invalid: %s", problem);
	} else {
		compose_text(&out, "text/plain", run_string(run, node->at[0]));
	}
	struct sieve_action *action = action_add(run, SIEVE_VACATION);
	action_add_recipient(run, action, run->input->sender);
	action->key = reply_key(run, node);
	action->seconds = reply_period(node);
	outgoing_end(run, action, &out);
}

void do_vacation(struct run *run, const struct node *node)
{
	if (run->script.has_vacation || run->script.has_reject) {
		run_fail(run, "vacation cannot be combined with %s",
			run->script.has_reject ? "reject" : "another vacation");
		return;
	}
	run->script.has_vacation = true;
	struct own_addresses own = own_addresses(run, node);
	const char *reason = reason_for_silence(run, own);
	if (reason)
		run->result->note = arena_printf(run->arena, "no vacation reply: %s", reason);
	else
		add_reply(run, node, addressee(run, own));
}
