/* The remote account of an IMAP import or export; it is called the source in both directions.
 * Opening the source logs in and lists the mailboxes, sorted by the key at which a task resumes.
 * Messages are addressed by UID, and their flags and sizes are fetched apart from their content. A
 * mailbox that is only read is opened with EXAMINE and fetched with BODY.PEEK, so that reading
 * changes no flags. The client reports a NO or BAD response as ERR_NOT_FOUND. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/text_file.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "jobs/migrate/imap/import_private.h"
#include "jobs/migrate/imap/nul_bytes.h"
#include "jobs/migrate/flag_list.h"

/* This limit bounds the memory for a listing, and is far above any real user's account. */
#define SOURCE_MAILBOXES_MAX 10000

struct error *source_sent_malformed(struct op *op, const struct source *source, const char *what)
{
	return op_fail(op, ERR_INVALID, SLICE_FMT " sent a malformed %s",
		SLICE_ARG(source->request->host), what);
}

/* ---- Mailboxes ---- */

struct listing {
	struct source *source;
	struct arena scratch; /* for one response */
	struct imap_namespaces namespaces;
	bool has_namespaces;
	struct slice capabilities;
	bool is_extended; /* LIST-EXTENDED returns the subscriptions too */
};

static struct error *note_capability(
	struct op *op, void *context, const struct imap_response *response)
{
	struct listing *listing = context;
	if (slice_equal_nocase(response->name, SLICE("CAPABILITY")) && !listing->capabilities.len)
		listing->capabilities = arena_dup(&op->arena, response->rest);
	return NULL;
}

static struct error *note_namespaces(
	struct op *op, void *context, const struct imap_response *response)
{
	struct listing *listing = context;
	if (!slice_equal_nocase(response->name, SLICE("NAMESPACE")) || listing->has_namespaces)
		return NULL;
	listing->has_namespaces = true;
	struct slice rest = arena_dup(&listing->source->arena, response->rest);
	if (!imap_namespaces_parse(&listing->source->arena, rest, &listing->namespaces))
		return source_sent_malformed(op, listing->source, "NAMESPACE");
	return NULL;
}

static bool has_attribute(const struct imap_listed *listed, struct slice name)
{
	for (size_t i = 0; i < listed->attribute_count; i++)
		if (slice_equal_nocase(listed->attributes[i], name))
			return true;
	return false;
}

/* Returns the mailbox's special use. \All and \Flagged are left out, because the imported copy of
 * such a folder is an ordinary folder. */
static uint32_t special_use_of(const struct imap_listed *listed)
{
	static const struct {
		struct slice name;
		uint32_t use;
	} uses[] = {{SLICE_INIT("\\Archive"), SPECIAL_ARCHIVE},
		{SLICE_INIT("\\Drafts"), SPECIAL_DRAFTS}, {SLICE_INIT("\\Junk"), SPECIAL_JUNK},
		{SLICE_INIT("\\Sent"), SPECIAL_SENT}, {SLICE_INIT("\\Trash"), SPECIAL_TRASH}};
	for (size_t i = 0; i < ARRAY_SIZE(uses); i++)
		if (has_attribute(listed, uses[i].name))
			return uses[i].use;
	return 0;
}

struct source_mailbox *source_find(const struct source *source, struct slice raw)
{
	for (size_t i = 0; i < source->count; i++)
		if (slice_equal(source->mailboxes[i].raw, raw))
			return &source->mailboxes[i];
	return NULL;
}

static struct source_mailbox *add_mailbox(struct listing *listing)
{
	struct source *source = listing->source;
	struct source_mailbox *mailbox =
		ARENA_PUSH(&source->arena, source->mailboxes, source->count);
	*mailbox = (struct source_mailbox){0};
	return mailbox;
}

static bool parse_listed(struct listing *listing, const struct imap_response *response,
	struct imap_listed *ret_listed)
{
	arena_release(&listing->scratch, (struct arena_mark){0});
	return imap_listed_parse(&listing->scratch, response->rest, ret_listed);
}

static struct source_mailbox describe(
	struct listing *listing, struct arena *arena, const struct imap_listed *listed)
{
	const struct import_request *request = listing->source->request;
	struct source_mailbox mailbox = {.raw = arena_dup(arena, listed->name),
		.is_subscribed = has_attribute(listed, SLICE("\\Subscribed")),
		.is_selectable = !has_attribute(listed, SLICE("\\Noselect")) &&
				 !has_attribute(listed, SLICE("\\NonExistent"))};
	mailbox.key = mailbox.raw;
	source_name(arena, request, &listing->namespaces, listed->delimiter, &mailbox);
	if (mailbox.space != SPACE_OWN) {
		mailbox.is_chosen = mailbox.own.len && source_is_chosen(request, &mailbox);
		return mailbox;
	}
	/* A name that cannot be decoded matches no pattern. It counts as chosen, so that its fault
	 * is reported. */
	mailbox.is_chosen = !mailbox.own.len || source_is_chosen(request, &mailbox);
	mailbox.special_use = special_use_of(listed);
	mailbox.has_all = has_attribute(listed, SLICE("\\All"));
	if (slice_equal(mailbox.own, SLICE("INBOX")) || source_is_named(request, &mailbox))
		return mailbox;
	if (mailbox.has_all)
		mailbox.view = VIEW_ALL;
	else if (has_attribute(listed, SLICE("\\Flagged")) ||
		 has_attribute(listed, SLICE("\\Important")))
		mailbox.view = VIEW_MARKED;

	/* Views sort last, so that they can supply what the other folders turn out to lack. */
	if (mailbox.view && !request->keeps_uids)
		mailbox.key = slice_printf(
			arena, "\xff%d" SLICE_FMT, (int)mailbox.view, SLICE_ARG(mailbox.raw));
	return mailbox;
}

static struct error *keep_listed(
	struct op *op, struct listing *listing, const struct imap_listed *listed)
{
	if (listing->source->count == SOURCE_MAILBOXES_MAX)
		return op_fail(op, ERR_INVALID, "the source has more than %d mailboxes",
			SOURCE_MAILBOXES_MAX);
	const struct source_mailbox mailbox = describe(listing, &listing->source->arena, listed);
	*add_mailbox(listing) = mailbox;
	return NULL;
}

/* An administrator may see the folders of all users, so a foreign folder is kept only if it is
 * chosen or subscribed. */
static struct error *note_listed(struct op *op, void *context, const struct imap_response *response)
{
	struct listing *listing = context;
	struct source *source = listing->source;
	struct imap_listed listed;
	if (!slice_equal_nocase(response->name, SLICE("LIST")))
		return NULL;
	if (!parse_listed(listing, response, &listed))
		return source_sent_malformed(op, source, "LIST");
	if (source_is_foreign(&listing->namespaces, listed.name)) {
		const struct source_mailbox foreign = describe(listing, &listing->scratch, &listed);
		source->foreign_count += foreign.is_selectable && !foreign.is_chosen;
		if (!foreign.is_selectable || (!foreign.is_chosen && !foreign.is_subscribed))
			return NULL;
	} else if (listed.delimiter) {
		source->own.delimiter = listed.delimiter;
	}
	return keep_listed(op, listing, &listed);
}

static struct error *note_subscribed(
	struct op *op, void *context, const struct imap_response *response)
{
	struct listing *listing = context;
	struct imap_listed listed;
	if (!slice_equal_nocase(response->name, SLICE("LSUB")))
		return NULL;
	if (!parse_listed(listing, response, &listed))
		return source_sent_malformed(op, listing->source, "LSUB");
	if (has_attribute(&listed, SLICE("\\Noselect")))
		return NULL;
	if (source_is_foreign(&listing->namespaces, listed.name) &&
		!source_find(listing->source, listed.name))
		TRY(keep_listed(op, listing, &listed));
	struct source_mailbox *mailbox = source_find(listing->source, listed.name);
	if (mailbox)
		mailbox->is_subscribed = true;
	return NULL;
}

int source_compare_keys(const void *left, const void *right)
{
	const struct source_mailbox *a = left;
	const struct source_mailbox *b = right;
	return slice_compare(a->key, b->key);
}

/* Ignores the source's refusal of an optional command. */
static struct error *may_refuse(struct error *err)
{
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* The largest literal that is sent without waiting for a continuation (RFC 7888). A larger one
 * waits, so that the server can refuse it first. */
static size_t at_once(struct slice capabilities)
{
	if (imap_has_word(capabilities, SLICE("LITERAL+")))
		return KIB(64);
	return imap_has_word(capabilities, SLICE("LITERAL-")) ? KIB(4) : 0;
}

/* Without UIDONLY (RFC 9586), Yahoo shows only a folder's newest messages, and counts no others. So
 * a refusal is an error. */
static struct error *see_all_messages(struct op *op, const struct source *source)
{
	if (!source_offers(source, "UIDONLY"))
		return NULL;
	return imap_client_command(op, source->client, SLICE("ENABLE UIDONLY"), NULL, NULL);
}

static struct error *ask_for_mailboxes(
	struct op *op, struct imap_client *client, struct listing *listing)
{
	TRY(imap_client_command(op, client, SLICE("CAPABILITY"), note_capability, listing));
	if (imap_has_word(listing->capabilities, SLICE("NAMESPACE")))
		TRY(may_refuse(imap_client_command(
			op, client, SLICE("NAMESPACE"), note_namespaces, listing)));
	listing->source->capabilities = arena_dup(&listing->source->arena, listing->capabilities);
	TRY(see_all_messages(op, listing->source));
	listing->source->at_once = at_once(listing->capabilities);
	listing->source->has_binary = imap_has_word(listing->capabilities, SLICE("BINARY")) ||
				      imap_has_word(listing->capabilities, SLICE("IMAP4rev2"));
	listing->source->namespaces = listing->namespaces;
	if (listing->namespaces.counts[0])
		listing->source->own = listing->namespaces.items[0][0];
	listing->is_extended = imap_has_word(listing->capabilities, SLICE("LIST-EXTENDED")) &&
			       imap_has_word(listing->capabilities, SLICE("SPECIAL-USE"));
	TRY(imap_client_command(op, client,
		listing->is_extended ? SLICE("LIST \"\" \"*\" RETURN (SUBSCRIBED SPECIAL-USE)")
				     : SLICE("LIST \"\" \"*\""),
		note_listed, listing));
	return listing->is_extended ? NULL
				    : may_refuse(imap_client_command(op, client,
					      SLICE("LSUB \"\" \"*\""), note_subscribed, listing));
}

/* Adds INBOX if the source has not listed it. A master user without rights is shown no INBOX, and
 * the import must then fail instead of finding an empty account. */
static void require_inbox(struct listing *listing)
{
	struct source *source = listing->source;
	for (size_t i = 0; i < source->count; i++)
		if (slice_equal_nocase(source->mailboxes[i].raw, SLICE("INBOX"))) {
			source->mailboxes[i].is_selectable = true;
			return;
		}
	const struct source_mailbox inbox =
		describe(listing, &source->arena, &(struct imap_listed){.name = SLICE("INBOX")});
	*add_mailbox(listing) = inbox;
}

bool source_offers(const struct source *source, const char *capability)
{
	return imap_has_word(source->capabilities, slice_from_cstr(capability));
}

static struct error *list_mailboxes(struct op *op, struct source *source)
{
	struct listing listing = {.source = source};
	struct error *err = ask_for_mailboxes(op, source->client, &listing);
	arena_done(&listing.scratch);
	TRY(err);
	require_inbox(&listing);
	qsort(source->mailboxes, source->count, sizeof(*source->mailboxes), source_compare_keys);
	if (imap_client_is_at_exchange(source->client))
		exchange_mark_folders(source->request, source->mailboxes, source->count);
	source_settle_paths(op, &source->arena, source->mailboxes, source->count);
	return NULL;
}

/* ---- Opening ---- */

static void configure(struct source *source)
{
	const struct import_request *request = source->request;
	struct imap_client_config *config = &source->config;
	struct arena *arena = &source->arena;
	config->host = arena_cstr(arena, request->host);
	config->port = request->port;
	config->security = request->security;
	config->ca_pem = request->ca_pem.len ? arena_cstr(arena, request->ca_pem) : NULL;
	config->user = arena_cstr(arena, request->user);
	config->act_as = request->act_as.len ? arena_cstr(arena, request->act_as) : NULL;
	config->password = arena_cstr(arena, request->password);
	config->is_oauth = request->is_oauth;
	config->throttle = &source->throttle;
	config->connect_ms = import_limits.connect_ms;
	config->idle_ms = import_limits.idle_ms;
	config->literal_bytes = (size_t)import_limits.message_bytes;
}

void source_forget_password(struct source *source)
{
	char *password = (char *)(uintptr_t)source->config.password;
	if (password)
		explicit_bzero(password, strlen(password));
	source->config.password = NULL;
}

static struct error *log_in_with_token(
	struct op *op, struct source *source, bool is_refused, struct imap_client **ret_client)
{
	struct slice token;
	TRY(source->get_token(op, source->config.context, is_refused, &token));
	source_forget_password(source);
	source->config.password = arena_cstr(&source->arena, token);
	text_wipe(token);
	return imap_client_open(op, &source->config, ret_client);
}

/* A token can be revoked before it expires, so a refused login is retried with a new token. */
static struct error *log_in(struct op *op, struct source *source, struct imap_client **ret_client)
{
	if (!source->get_token)
		return imap_client_open(op, &source->config, ret_client);
	struct error *err = log_in_with_token(op, source, false, ret_client);
	return err && err->kind == ERR_DENIED ? log_in_with_token(op, source, true, ret_client)
					      : err;
}

struct error *source_open(struct op *op, struct source *source)
{
	if (source->client)
		return NULL;
	source_forget_password(source);
	arena_done(&source->arena);
	arena_init(&source->arena);
	source->mailboxes = NULL;
	source->count = source->foreign_count = 0;
	source->capabilities = SLICE_NONE;
	source->own = (struct imap_namespace){0};
	source->namespaces = (struct imap_namespaces){0};
	source->has_refused_list = false;
	configure(source);
	TRY(log_in(op, source, &source->client));
	struct error *err = list_mailboxes(op, source);
	source->has_logged_in |= !err;
	source->has_refused_list = err && err->kind == ERR_NOT_FOUND;
	if (source->has_refused_list)
		err = op_fail(op, ERR_INVALID, "%s", err->message);
	if (err)
		source_close(source);
	return err;
}

void source_close(struct source *source)
{
	imap_client_close(source->client);
	source->client = NULL;
	source->selected = NULL;
	hash_map_done(&source->ahead.answered);
	source->ahead = (struct asking_ahead){0};
}

static struct error *replace_connection(struct op *op, struct source *source)
{
	struct imap_client *client;
	TRY(log_in(op, source, &client));
	imap_client_close(source->client);
	source->client = client;
	return see_all_messages(op, source);
}

struct error *source_reconnect(struct op *op, struct source *source)
{
	const struct source before = *source;
	struct error *err = replace_connection(op, source);
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_UNAVAILABLE, "%s", err->message);
	return err ? err : source_reselect(op, source, &before);
}

struct error *source_reselect(struct op *op, struct source *source, const struct source *before)
{
	uint32_t uidvalidity;
	struct error *err = source_select(op, source, before->selected, NULL, &uidvalidity);
	TRY(may_refuse(err));
	if (err || uidvalidity != before->numbers.uidvalidity)
		return op_fail(op, ERR_UNAVAILABLE,
			SLICE_FMT " has changed while the connection was lost",
			SLICE_ARG(before->selected->name));
	/* Restore the earlier numbers, because the caller's list of UIDs corresponds to them. */
	source->numbers = before->numbers;
	source->exists = before->exists;
	source->recent = before->recent;
	return NULL;
}

/* ---- One mailbox ---- */

static struct slice about(struct op *op, const char *command, const struct source_mailbox *mailbox)
{
	return slice_printf(&op->arena, "%s %s", command, remote_quote(&op->arena, mailbox->raw));
}

struct opening {
	struct source_numbers numbers;
	uint32_t exists, recent;
	struct kept_flags *kept;
};

static struct error *note_opened(struct op *op, void *context, const struct imap_response *response)
{
	struct opening *opening = context;
	struct kept_flags *kept = opening->kept;
	if (response->has_number && slice_equal_nocase(response->name, SLICE("EXISTS")))
		opening->exists = response->number;
	if (response->has_number && slice_equal_nocase(response->name, SLICE("RECENT")))
		opening->recent = response->number;
	if (response->status != IMAP_STATUS_OK)
		return NULL;
	(void)imap_code_number(response->code, SLICE("UIDVALIDITY"), &opening->numbers.uidvalidity);
	(void)imap_code_number(response->code, SLICE("UIDNEXT"), &opening->numbers.uidnext);
	(void)imap_code_u64(
		response->code, SLICE("HIGHESTMODSEQ"), &opening->numbers.highest_modseq);
	if (kept)
		(void)imap_code_words(kept->arena, arena_dup(kept->arena, response->code),
			SLICE("PERMANENTFLAGS"), &kept->names, &kept->count);
	return NULL;
}

/* Returns another selectable mailbox, preferably INBOX, or NULL. */
static const struct source_mailbox *other_than(
	const struct source *source, const struct source_mailbox *mailbox)
{
	const struct source_mailbox *other = NULL;
	for (const struct source_mailbox *one = source->mailboxes;
		one < source->mailboxes + source->count; one++)
		if (one->is_selectable && !slice_equal(one->raw, mailbox->raw) &&
			(!other || slice_equal_nocase(one->raw, SLICE("INBOX"))))
			other = one;
	return other;
}

/* Returns the error for a mailbox that could not be opened. A mailbox that keeps breaking the
 * connection counts as refused if the source opens another mailbox. */
static struct error *not_opened(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct error *err)
{
	if (!source->gives_up || err->kind != ERR_UNAVAILABLE ||
		!(imap_client_was_ended(source->client) ||
			imap_client_has_timed_out(source->client)))
		return err;

	const struct source_mailbox *other = other_than(source, mailbox);
	if (other)
		TRY(replace_connection(op, source));
	if (!other ||
		imap_client_command(op, source->client, about(op, "EXAMINE", other), NULL, NULL))
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT ": %s", SLICE_ARG(mailbox->name),
			err->message);
	source->has_given_up = true;
	return op_fail(op, ERR_NOT_FOUND, "it cannot be opened: %s", err->message);
}

struct error *source_select(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct kept_flags *kept, uint32_t *ret_uidvalidity)
{
	struct opening opening = {.kept = kept};
	struct buf command = buf_in(&op->arena);
	buf_append(&command, about(op, kept ? "SELECT" : "EXAMINE", mailbox));
	if (!kept && (source_offers(source, "CONDSTORE") || source_offers(source, "QRESYNC")))
		buf_append(&command, SLICE(" (CONDSTORE)"));
	struct error *err = source_command(
		op, source, REFUSED_MAILBOX, buf_as_slice(&command), note_opened, &opening);
	if (err)
		return not_opened(op, source, mailbox, err);
	if (!opening.numbers.uidvalidity)
		return op_fail(op, ERR_NOT_FOUND, "it has no UIDVALIDITY");
	source->numbers = opening.numbers;
	source->exists = opening.exists;
	source->recent = opening.recent;
	source->selected = mailbox;
	source->is_writable = kept != NULL;
	*ret_uidvalidity = opening.numbers.uidvalidity;
	return NULL;
}

struct strings {
	const struct source *source;
	const char *response;
	struct slice *items;
	size_t count;
};

static struct error *note_strings(
	struct op *op, void *context, const struct imap_response *response)
{
	struct strings *strings = context;
	struct slice *items;
	size_t count;
	if (!slice_equal_nocase(response->name, slice_from_cstr(strings->response)))
		return NULL;
	if (!imap_strings_parse(
		    &op->arena, arena_dup(&op->arena, response->rest), &items, &count) ||
		strings->count > IMAP_STRINGS_MAX)
		return source_sent_malformed(op, strings->source, strings->response);
	for (size_t i = 1; i < count; i++)
		*ARENA_PUSH(&op->arena, strings->items, strings->count) = items[i];
	return NULL;
}

struct error *source_ask_strings(struct op *op, struct source *source, const char *command,
	const char *response, struct slice **ret_strings, size_t *ret_count)
{
	struct strings strings = {.source = source, .response = response};
	if (source_knows_answer(source, command, response, ret_strings, ret_count))
		return NULL;
	TRY(source_command(
		op, source, REFUSED_COMMAND, slice_from_cstr(command), note_strings, &strings));
	*ret_strings = strings.items;
	*ret_count = strings.count;
	return NULL;
}

struct error *source_make(struct op *op, struct source *source, struct source_mailbox *mailbox,
	struct kept_flags *kept, uint32_t *ret_uidvalidity)
{
	struct error *refused = NULL;
	if (!mailbox->is_there)
		refused = imap_client_command(
			op, source->client, about(op, "CREATE", mailbox), NULL, NULL);
	TRY(refused && refused->kind != ERR_NOT_FOUND ? refused : NULL);
	struct error *err = source_select(op, source, mailbox, kept, ret_uidvalidity);
	/* CREATE may fail because the mailbox was created as a parent. If SELECT fails too,
	 * CREATE's error is the reason. */
	if (err && err->kind == ERR_NOT_FOUND && refused)
		return refused;
	TRY(err);
	mailbox->is_there = true;
	if (!mailbox->is_subscribed || mailbox->is_paired)
		return NULL;
	return may_refuse(imap_client_command(
		op, source->client, about(op, "SUBSCRIBE", mailbox), NULL, NULL));
}

/* ---- Messages ---- */

struct reading {
	struct source *source;
	struct arena scratch; /* for one response */
	struct source_message *messages;
	size_t count;
	size_t left; /* bytes of content still accepted */
};

static struct source_message *find_message(const struct reading *reading, uint32_t uid)
{
	for (size_t i = 0; i < reading->count; i++)
		if (reading->messages[i].uid == uid)
			return &reading->messages[i];
	return NULL;
}

static struct error *parse_fetch(struct op *op, struct reading *reading,
	const struct imap_response *response, struct imap_fetched *ret_fetched,
	struct source_message **ret_message)
{
	*ret_message = NULL;
	const bool is_by_uid = slice_equal_nocase(response->name, SLICE("UIDFETCH"));
	if (!response->has_number ||
		!(is_by_uid || slice_equal_nocase(response->name, SLICE("FETCH"))))
		return NULL;
	arena_release(&reading->scratch, (struct arena_mark){0});
	if (!imap_fetched_parse(&reading->scratch, response->rest, ret_fetched))
		return source_sent_malformed(op, reading->source, "FETCH");
	if (is_by_uid)
		ret_fetched->uid = response->number;
	*ret_message = find_message(reading, ret_fetched->uid);
	return NULL;
}

/* Gmail allows brackets in keywords, which IMAP does not. They are replaced as in an mbox. */
static struct slice flag_of(struct arena *arena, const struct source *source, struct slice name)
{
	struct buf flag = buf_in(arena);
	if (slice_starts_with(name, SLICE("\\")) || keyword_is_valid(name) ||
		!source_is_gmail(source))
		return arena_dup(arena, name);
	flag_list_add_label(arena, &flag, name);
	return buf_as_slice(&flag);
}

static struct error *note_facts(struct op *op, void *context, const struct imap_response *response)
{
	struct reading *reading = context;
	struct imap_fetched fetched;
	struct source_message *message;
	TRY(parse_fetch(op, reading, response, &fetched, &message));
	/* A concurrent flag change causes an unsolicited FETCH response, which lacks the size. */
	if (!message || message->has_facts || !fetched.has_flags || !fetched.has_size)
		return NULL;
	message->has_facts = true;
	message->flag_count = fetched.flag_count;
	message->flags = ARENA_ARRAY(&op->arena, struct slice, fetched.flag_count + 2);
	for (size_t i = 0; i < fetched.flag_count; i++)
		message->flags[i] = flag_of(&op->arena, reading->source, fetched.flags[i]);
	if (fetched.is_important)
		message->flags[message->flag_count++] = SLICE("$Important");
	if (fetched.is_starred)
		message->flags[message->flag_count++] = SLICE("\\Flagged");
	message->gmail_id = fetched.gmail_id;
	message->date = arena_dup(&op->arena, fetched.internal_date);
	message->size = fetched.size;
	return NULL;
}

static struct error *note_content(
	struct op *op, void *context, const struct imap_response *response)
{
	struct reading *reading = context;
	struct imap_fetched fetched;
	struct source_message *message;
	TRY(parse_fetch(op, reading, response, &fetched, &message));
	if (!message || !fetched.has_body || message->has_content)
		return NULL;
	if (fetched.body.len > reading->left)
		return op_fail(op, ERR_LIMIT, "messages are larger than the source reported");
	reading->left -= fetched.body.len;
	message->has_content = true;
	message->content = fetched.body.ptr ? arena_dup(&op->arena, fetched.body) : SLICE_NONE;
	return NULL;
}

static struct slice fetch_command(
	struct op *op, const struct source_message *messages, size_t count, const char *items)
{
	struct uid_set uids;
	struct buf command = buf_in(&op->arena);
	uid_set_init(&uids, &op->arena);
	for (size_t i = 0; i < count; i++)
		uid_set_add(&uids, messages[i].uid);
	buf_append(&command, SLICE("UID FETCH "));
	uid_set_print(&uids, &command);
	buf_printf(&command, " (%s)", items);
	return buf_as_slice(&command);
}

static struct error *read_messages(
	struct op *op, struct reading *reading, const char *items, imap_visitor note)
{
	arena_init(&reading->scratch);
	struct error *err = imap_client_command(op, reading->source->client,
		fetch_command(op, reading->messages, reading->count, items), note, reading);
	arena_done(&reading->scratch);
	return err;
}

struct error *source_read_facts(
	struct op *op, struct source *source, struct source_message *messages, size_t count)
{
	struct reading reading = {.source = source, .messages = messages, .count = count};
	const bool is_gmail = source_is_gmail(source);
	return read_messages(op, &reading,
		arena_printf(&op->arena, "UID FLAGS INTERNALDATE RFC822.SIZE%s%s",
			is_gmail ? " X-GM-MSGID" : "",
			is_gmail && source->reads_labels ? " X-GM-LABELS" : ""),
		note_facts);
}

#define FLAGS_AT_ONCE 100000

/* The most messages that one command may name (RFC 9738). */
static size_t flags_at_once(const struct source *source)
{
	const struct slice name = SLICE("MESSAGELIMIT=");
	struct slice rest = source->capabilities, word;
	uint32_t limit;
	while (slice_split(&rest, ' ', &word))
		if (slice_starts_with_nocase(word, name) &&
			slice_parse_u32(slice_from(word, name.len), &limit) && limit)
			return MIN_OF(limit, FLAGS_AT_ONCE);
	return FLAGS_AT_ONCE;
}

struct flag_reading {
	struct reading reading;
	flags_taker take;
	void *context;
};

static struct error *note_flags(struct op *op, void *context, const struct imap_response *response)
{
	struct flag_reading *flags = context;
	struct imap_fetched fetched = {0};
	struct source_message *none;
	TRY(parse_fetch(op, &flags->reading, response, &fetched, &none));
	if (fetched.uid && fetched.has_flags)
		flags->take(flags->context, &fetched);
	return NULL;
}

struct error *source_read_flags(struct op *op, struct source *source, const uint32_t *uids,
	size_t count, flags_taker take, void *context)
{
	struct flag_reading flags = {{.source = source}, take, context};
	struct error *err = NULL;
	const size_t most = flags_at_once(source);
	arena_init(&flags.reading.scratch);
	for (size_t at = 0; at < count && !err; at += most)
		err = imap_client_command(op, source->client,
			slice_printf(&op->arena, "UID FETCH %u:%u (UID FLAGS)", uids[at],
				uids[MIN_OF(at + most, count) - 1]),
			note_flags, &flags);
	arena_done(&flags.reading.scratch);
	return err;
}

static struct error *note_binary(struct op *op, void *context, const struct imap_response *response)
{
	struct imap_fetched fetched;
	struct source_message *message;
	TRY(parse_fetch(op, context, response, &fetched, &message));
	if (message && fetched.binary.ptr)
		message->may_lack_nul = !nul_bytes_restore((char *)(uintptr_t)message->content.ptr,
			message->content.len, fetched.binary);
	return NULL;
}

/* A plain literal cannot contain NUL, so Dovecot and Holdfast send 0x80 instead. A server refuses
 * BINARY for a message that it cannot decode; 0x80 in valid UTF-8 is then taken to be text. */
static struct error *restore_nul(
	struct op *op, struct source *source, struct source_message *message)
{
	struct reading reading = {.source = source, .messages = message, .count = 1};
	if (slice_find_char(message->content, '\x80') == message->content.len)
		return NULL;
	message->may_lack_nul = !utf8_is_valid(message->content);
	return may_refuse(read_messages(op, &reading, "UID BINARY.PEEK[]", note_binary));
}

struct error *source_read_content(struct op *op, struct source *source,
	struct source_message *messages, size_t count, size_t most)
{
	struct reading reading = {.source = source,
		.messages = messages,
		.count = count,
		.left = most + source->config.literal_bytes};
	TRY(read_messages(op, &reading, "UID BODY.PEEK[]", note_content));
	if (source->is_import)
		*source->has_served = true;
	for (size_t i = 0; source->has_binary && i < count; i++)
		if (messages[i].has_content)
			TRY(restore_nul(op, source, &messages[i]));
	return NULL;
}

bool source_date(const struct source_message *message, uint64_t *ret_us)
{
	struct date date;
	if (!date_parse_imap(message->date, &date))
		return false;
	/* We store no date before 1970, and 0 would mean "now". */
	*ret_us = date.seconds > 0 ? (uint64_t)date.seconds * US_PER_S : 1;
	return true;
}

/* ---- APPEND ---- */

struct place {
	uint32_t uidvalidity, uid;
};

static struct error *note_place(struct op *op, void *context, const struct imap_response *response)
{
	struct place place;
	if (response->status == IMAP_STATUS_OK &&
		imap_code_appenduid(response->code, &place.uidvalidity, &place.uid))
		*(struct place *)context = place;
	return NULL;
}

struct error *source_append(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, const struct outgoing *message,
	uint32_t *ret_uidvalidity, uint32_t *ret_uid)
{
	struct buf command = buf_in(&op->arena);
	struct place place = {0};
	buf_append(&command, about(op, "APPEND", mailbox));
	buf_printf(&command, " (" SLICE_FMT ") \"", SLICE_ARG(message->flags));
	date_print_imap(&command, (struct date){(int64_t)(message->date_us / US_PER_S), 0});
	buf_append_char(&command, '"');
	TRY(imap_client_append(op, source->client, buf_as_slice(&command), message->content,
		source->at_once, note_place, &place));
	*ret_uidvalidity = place.uidvalidity;
	*ret_uid = place.uid;
	return NULL;
}
