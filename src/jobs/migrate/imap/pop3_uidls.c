/* Copies POP3 UIDLs. A server may number its POP3 messages in another order than IMAP does, so each
 * is recognised by its header and the start of its body. TOP, unlike RETR, sets no \Seen flag. */

#include "base/digest.h"
#include "mail/store/folders/uidls.h"
#include "jobs/migrate/imap/import_private.h"

#define BODY_LINES 20
#define BODY_BYTES KIB(4)
#define UIDLS_MAX 4000000
/* Commands that are sent before their replies are read. */
#define WINDOW 100
#define PAGE 500

struct source_uidl {
	uint32_t number;
	struct slice uidl;
	bool has_digest;
	uint8_t digest[SHA256_SIZE];
	struct source_uidl *next; /* the next UIDL with the same digest */
};

/* ---- Recognising a message ---- */

struct fingerprint {
	struct sha256 *hash;
	bool is_in_body;
	size_t body_lines, body_bytes;
};

/* Servers differ in line ends, in empty lines at the end, and in what they send for NUL. */
static void add_line(struct fingerprint *print, struct slice line)
{
	line.len -= slice_ends_with(line, SLICE("\r"));
	if (print->is_in_body) {
		if (print->body_lines++ >= BODY_LINES)
			return;
		line = slice_range(line, 0, BODY_BYTES - print->body_bytes);
		print->body_bytes += line.len;
	}
	print->is_in_body |= !line.len;
	for (size_t from = 0, i = 0; i <= line.len; i++)
		if (i == line.len || !AT(line, i) || AT(line, i) == '\x80' || AT(line, i) == '\r') {
			sha256_add(print->hash, slice_range(line, from, i));
			from = i + 1;
		}
}

static struct error *digest_of_stored(struct op *op, struct mail_store *store,
	const struct message *message, uint8_t ret_digest[static SHA256_SIZE])
{
	struct slice start, line;
	TRY(message_content(
		op, store, message, 0, message->header_length + 2 * BODY_BYTES, &start));
	struct fingerprint print = {.hash = sha256_new()};
	while (slice_split(&start, '\n', &line))
		add_line(&print, line);
	sha256_end(print.hash, ret_digest);
	return NULL;
}

/* ---- The source ---- */

/* Reads the next line of a multi-line reply. ret_line->ptr is NULL at the end. */
static struct error *next_line(struct op *op, struct remote *pop3, struct slice *ret_line)
{
	TRY(remote_read_line(op, pop3, ret_line));
	*ret_line = slice_equal(*ret_line, SLICE("."))
			    ? SLICE_NONE
			    : slice_from(*ret_line, slice_starts_with(*ret_line, SLICE(".")));
	return NULL;
}

static struct error *list_uidls(struct op *op, struct remote *pop3, struct source_uidls *uidls)
{
	struct slice line;
	TRY(remote_send(op, pop3, "UIDL"));
	TRY(remote_read_line(op, pop3, &line));
	if (!slice_starts_with(line, SLICE("+OK")))
		return op_fail(op, ERR_INVALID, "the POP3 server refuses UIDL");
	for (;;) {
		struct source_uidl one = {0};
		TRY(next_line(op, pop3, &line));
		if (!line.ptr)
			return NULL;
		if (!pop3_uidl_parse(line, &one.number, &one.uidl) || uidls->count == UIDLS_MAX)
			return op_fail(
				op, ERR_INVALID, "the POP3 server sent an invalid list of UIDLs");
		one.uidl = arena_dup(&op->arena, one.uidl);
		*ARENA_PUSH(&op->arena, uidls->items, uidls->count) = one;
	}
}

static struct error *read_top(struct op *op, struct remote *pop3, struct source_uidl *one)
{
	struct slice line;
	struct error *err;
	TRY(remote_read_line(op, pop3, &line));
	if (!slice_starts_with(line, SLICE("+OK")))
		return NULL;
	struct fingerprint print = {.hash = sha256_new()};
	while (!(err = next_line(op, pop3, &line)) && line.ptr)
		add_line(&print, line);
	sha256_end(print.hash, one->digest);
	one->has_digest = !err;
	return err;
}

static struct error *read_tops(struct op *op, const struct import_config *config,
	struct remote *pop3, struct source_uidl **wanted, size_t count)
{
	for (size_t at = 0; at < count; at += WINDOW) {
		size_t end = MIN_OF(at + WINDOW, count);
		if (!config->goes_on(config->context))
			return op_fail(op, ERR_CANCELLED, "cancelled while reading");
		for (size_t i = at; i < end; i++)
			TRY(remote_send(op, pop3, "TOP %u %d", wanted[i]->number, BODY_LINES));
		for (size_t i = at; i < end; i++)
			TRY(read_top(op, pop3, wanted[i]));
	}
	return NULL;
}

/* Returns the source's UIDLs that `kept` lacks, without duplicates. */
static size_t find_wanted(struct op *op, const struct kept_uidls *kept,
	const struct source_uidls *uidls, struct source_uidl ***ret_wanted)
{
	struct hash_map known = {0};
	size_t count = 0;
	*ret_wanted = ARENA_ARRAY(&op->arena, struct source_uidl *, uidls->count + 1);
	for (size_t i = 0; i < kept->count; i++)
		hash_map_put(&known, kept->items[i].uidl, &known);
	for (size_t i = 0; i < uidls->count; i++)
		if (!hash_map_put(&known, uidls->items[i].uidl, &known))
			(*ret_wanted)[count++] = &uidls->items[i];
	hash_map_done(&known);
	return count;
}

struct error *uidls_fetch(struct op *op, const struct import_config *config, struct remote *pop3,
	struct source_uidls *ret_uidls)
{
	struct kept_uidls kept;
	struct source_uidl **wanted;
	*ret_uidls = (struct source_uidls){0};
	TRY(kept_uidls_read(op, config->store, config->account, &kept));
	TRY(list_uidls(op, pop3, ret_uidls));
	size_t count = find_wanted(op, &kept, ret_uidls, &wanted);
	return read_tops(op, config, pop3, wanted, count);
}

/* ---- Matching ---- */

struct matching {
	const struct import_config *config;
	struct snapshot *inbox;
	struct uidvalidity_history history;
	struct kept_uidls kept;
	struct hash_map unmatched; /* by digest: lists of struct source_uidl, in their order */
	struct kept_uidl *found;   /* has room for every wanted UIDL */
	size_t found_count;
};

/* Empties the UIDLs that the source or INBOX no longer has, and returns whether there were any. */
static bool forget_stale(struct op *op, struct matching *m, const struct source_uidls *uidls)
{
	bool *is_live = ARENA_ARRAY(&op->arena, bool, m->kept.count + 1);
	bool has_changed = false;
	struct hash_map listed = {0};
	for (size_t i = 0; i < uidls->count; i++)
		hash_map_put(&listed, uidls->items[i].uidl, &listed);
	for (uint32_t i = 0; i < snapshot_count(m->inbox); i++) {
		const struct kept_uidl *one = kept_uidls_find(
			&m->kept, place_of_arrival(m->history, snapshot_at(m->inbox, i).uid));
		if (one)
			is_live[one - m->kept.items] = hash_map_find(&listed, one->uidl) != NULL;
	}
	hash_map_done(&listed);
	for (size_t i = 0; i < m->kept.count; i++)
		if (!is_live[i]) {
			m->kept.items[i].uidl = SLICE("");
			has_changed = true;
		}
	return has_changed;
}

static bool has_uidl(const struct matching *m, uint64_t place)
{
	const struct kept_uidl *one = kept_uidls_find(&m->kept, place);
	return one && one->uidl.len;
}

static struct error *match_page(struct op *op, struct matching *m, uint32_t from)
{
	const struct import_config *config = m->config;
	struct uid_set uids;
	struct message *messages;
	size_t count = 0;
	uid_set_init(&uids, &op->arena);
	for (uint32_t i = from; i < MIN_OF(from + PAGE, snapshot_count(m->inbox)); i++)
		if (!has_uidl(m, place_of_arrival(m->history, snapshot_at(m->inbox, i).uid)))
			uid_set_add(&uids, snapshot_at(m->inbox, i).uid);
	if (!uid_set_is_empty(&uids))
		TRY(mailbox_messages(op, config->store, config->account, snapshot_mailbox(m->inbox),
			&uids, &messages, &count));
	for (size_t i = 0; i < count; i++) {
		uint8_t digest[SHA256_SIZE];
		uint64_t place = first_place(m->history, &messages[i]);
		if (has_uidl(m, place))
			continue;
		TRY(digest_of_stored(op, config->store, &messages[i], digest));
		struct source_uidl *one =
			hash_map_remove(&m->unmatched, slice_of(digest, SHA256_SIZE));
		if (!one)
			continue;
		if (one->next)
			hash_map_put(&m->unmatched, slice_of(digest, SHA256_SIZE), one->next);
		m->found[m->found_count++] = (struct kept_uidl){place, one->uidl};
		one->number = 0;
	}
	return NULL;
}

static struct error *match_all(struct op *op, struct matching *m, const struct source_uidls *uidls,
	bool mirrors, struct import_report *report)
{
	struct source_uidl **wanted;
	bool has_changed = mirrors && forget_stale(op, m, uidls);
	size_t count = find_wanted(op, &m->kept, uidls, &wanted);
	m->found = ARENA_ARRAY(&op->arena, struct kept_uidl, count + 1);
	for (size_t i = count; i-- > 0;)
		if (wanted[i]->has_digest)
			wanted[i]->next = hash_map_put(
				&m->unmatched, slice_of(wanted[i]->digest, SHA256_SIZE), wanted[i]);
	for (uint32_t from = 0; m->unmatched.count && from < snapshot_count(m->inbox);
		from += PAGE) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, match_page(op, m, from)));
	}
	for (size_t i = 0; i < count; i++)
		if (wanted[i]->number)
			import_note(op, report, IMPORT_FAILED,
				"INBOX: no message has the content of the POP3 UIDL " SLICE_FMT,
				SLICE_ARG(wanted[i]->uidl));
	for (size_t i = 0; i < m->found_count; i++)
		*ARENA_PUSH(&op->arena, m->kept.items, m->kept.count) = m->found[i];
	if (!has_changed && !m->found_count)
		return NULL;
	return kept_uidls_write(op, m->config->store, m->config->account, &m->kept);
}

struct error *uidls_match(struct op *op, const struct import_config *config,
	const struct source_uidls *uidls, bool mirrors, struct import_report *report)
{
	struct matching m = {.config = config};
	struct mailbox_status inbox;
	op_require_fresh_reads(op);
	TRY(mailbox_find(op, config->store, config->account, SLICE("INBOX"), &inbox));
	TRY(uidvalidity_history_get(op, config->store, config->account, inbox.id, &m.history));
	TRY(kept_uidls_read(op, config->store, config->account, &m.kept));
	TRY(mailbox_snapshot(op, config->store, config->account, inbox.id, &m.inbox));
	struct error *err = match_all(op, &m, uidls, mirrors, report);
	hash_map_done(&m.unmatched);
	snapshot_unref(m.inbox);
	return err;
}
