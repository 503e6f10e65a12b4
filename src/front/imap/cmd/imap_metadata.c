/* Most entries are stored with the account, but three kinds are kept elsewhere: a mailbox's special
 * use is in its row, and the server's /shared/admin and /shared/comment are settings. A read merges
 * them into the stored list, so that depth and size limits apply to all alike. Changes are reported
 * from the MODSEQ that the session has last reported. Such a report names the entries without their
 * values, and leaves out the session's own last change. */

#include "front/imap/cmd/imap_metadata.h"

#include "format/imap/imap_string.h"
#include "front/imap/cmd/imap_notify.h"
#include "front/imap/imap_private.h"
#include "mail/store/folders/special_use.h"

const char *imap_server_admin = "";
const char *imap_server_comment = "";

/* RFC 6154 4: this entry reads and sets a mailbox's special use. */
static const struct slice special_use_entry = SLICE_INIT("/private/specialuse");

/* ---- Reading ---- */

/* One mailbox's METADATA response, while it is being written. */
struct response {
	struct imap_session *session;
	const struct getmetadata *request;
	struct slice path;
	bool has_begun;
	uint64_t longest; /* the longest value omitted for MAXSIZE */
};

static void write_value(struct buf *out, struct slice value)
{
	if (memchr(value.ptr ? value.ptr : "", 0, value.len)) {
		buf_printf(out, "~{%zu}\r\n", value.len);
		buf_append(out, value);
		return;
	}
	imap_print_nstring(out, value);
}

/* Writes one entry. A `value` with a NULL pointer is NIL. */
static void write_entry(
	struct op *op, struct response *response, struct slice name, struct slice value)
{
	struct buf *out = response->session->out;
	if (response->request->has_max_size && value.len > response->request->max_size) {
		response->longest = MAX_OF(response->longest, value.len);
		return;
	}
	if (!response->has_begun) {
		buf_append(out, SLICE("* METADATA "));
		imap_write_name(op, response->session, response->path);
	}
	buf_append(out, response->has_begun ? SLICE(" ") : SLICE(" ("));
	response->has_begun = true;
	imap_print_string(out, name);
	buf_append_char(out, ' ');
	write_value(out, value);
}

static void end_response(struct response *response)
{
	if (response->has_begun)
		buf_append(response->session->out, SLICE(")\r\n"));
}

/* Is `name` the requested entry, or below it within the depth? */
static bool is_meant(struct slice asked, enum metadata_depth depth, struct slice name)
{
	if (slice_equal(name, asked))
		return true;
	if (depth == METADATA_DEPTH_0 || name.len <= asked.len || AT(name, asked.len) != '/' ||
		!slice_starts_with(name, asked))
		return false;
	struct slice below = slice_from(name, asked.len + 1);
	return depth == METADATA_DEPTH_INFINITY || slice_find_char(below, '/') == below.len;
}

static void write_requested(
	struct op *op, struct response *response, const struct metadata_list *entries)
{
	const struct getmetadata *request = response->request;
	for (size_t i = 0; i < request->names.count; i++) {
		bool is_there = false;
		for (size_t n = 0; n < entries->count; n++) {
			struct slice name = entries->items[n].name;
			if (!is_meant(request->names.items[i], request->depth, name))
				continue;
			is_there |= slice_equal(name, request->names.items[i]);
			struct slice value = entries->items[n].value;
			write_entry(op, response, name, value.ptr ? value : SLICE(""));
		}
		if (!is_there && request->depth == METADATA_DEPTH_0)
			write_entry(op, response, request->names.items[i], SLICE_NONE);
	}
}

static void add_entry(struct metadata_list *list, struct slice name, struct slice value)
{
	if (value.len)
		list->items[list->count++] = (struct metadata_entry){.name = name, .value = value};
}

/* Returns the stored entries together with those that are kept elsewhere. `status` and `mailbox`
 * are NULL for the server's entries. */
static struct metadata_list whole_list(struct op *op, const struct access_metadata *metadata,
	const struct access_mailbox *mailbox, const struct mailbox_status *status)
{
	struct metadata_list stored = access_metadata_of(&op->arena, metadata, mailbox);
	struct metadata_list whole = {
		ARENA_ARRAY(&op->arena, struct metadata_entry, stored.count + 2), stored.count};
	memcpy(whole.items, stored.items, stored.count * sizeof(*stored.items));
	if (status) {
		add_entry(&whole, special_use_entry,
			special_use_text(&op->arena, status->special_use));
		return whole;
	}
	add_entry(&whole, SLICE("/shared/admin"), slice_from_cstr(imap_server_admin));
	add_entry(&whole, SLICE("/shared/comment"), slice_from_cstr(imap_server_comment));
	return whole;
}

void imap_metadata_write(struct op *op, struct imap_session *session,
	const struct access_metadata *metadata, const struct access_mailbox *mailbox,
	const struct mailbox_status *status, const struct imap_words *names)
{
	struct getmetadata request = {.names = *names};
	struct response response = {.session = session, .request = &request, .path = status->path};
	struct metadata_list entries = whole_list(op, metadata, mailbox, status);
	write_requested(op, &response, &entries);
	end_response(&response);
}

/* Finds the mailbox; for the server's entries, *ret_status is NULL. RFC 5464 3.3: a user needs the
 * right to look up the mailbox, and some right to its messages. */
static struct error *find_subject(struct op *op, struct imap_session *session, struct slice name,
	struct imap_found *found, const struct mailbox_status **ret_status)
{
	*ret_status = NULL;
	found->place.account = session->account;
	if (!name.len)
		return NULL;
	TRY(imap_find(op, session, name, ACCESS_METADATA, found));
	*ret_status = &found->status;
	return NULL;
}

/* GETMETADATA (RFC 5464 4.2) */
IMAP_HANDLER(imap_getmetadata)
{
	struct getmetadata request;
	struct imap_found found;
	const struct mailbox_status *status;
	struct access_metadata metadata;
	TRY(imap_getmetadata_parse(op, args, &request));
	TRY(find_subject(op, session, request.path, &found, &status));
	TRY(access_metadata_read(op, imap_principal(session), &metadata));
	TRY(access_metadata_read_owner(
		op, imap_principal(session), found.place.account, &metadata));
	struct metadata_list entries =
		whole_list(op, &metadata, status ? &found.access : NULL, status);
	struct response response = {
		.session = session, .request = &request, .path = status ? status->path : SLICE("")};
	write_requested(op, &response, &entries);
	end_response(&response);
	if (response.longest)
		args->ok_code = slice_printf(&op->arena, "METADATA LONGENTRIES %llu",
			(unsigned long long)response.longest);
	return NULL;
}

/* ---- Changing ---- */

static struct error *read_special_use(
	struct op *op, struct slice text, struct metadata_change *change)
{
	struct slice word;
	change->sets_special_use = true;
	change->special_use = 0;
	while (text.len && slice_split(&text, ' ', &word)) {
		uint32_t use =
			word.len && AT(word, 0) == '\\' ? special_use_find(slice_from(word, 1)) : 0;
		if (!use)
			return op_fail(op, ERR_INVALID, "Unsupported special-use attribute");
		change->special_use |= use;
	}
	return NULL;
}

/* Moves the special-use entry out of the list, because it is stored in the mailbox's row. */
static struct error *set_apart(
	struct op *op, struct setmetadata *request, struct metadata_change *change)
{
	bool is_server = !request->path.len;
	size_t kept = 0;
	for (size_t i = 0; i < request->count; i++) {
		struct metadata_entry *entry = &request->entries[i];
		if (!is_server && slice_equal(entry->name, special_use_entry))
			TRY(read_special_use(
				op, entry->is_absent ? SLICE_NONE : entry->value, change));
		else
			request->entries[kept++] = *entry;
	}
	request->count = kept;
	return NULL;
}

static struct error *name_fault(
	struct op *op, struct imap_args *args, const struct metadata_change *change)
{
	if (change->fault == METADATA_TOO_MANY)
		args->no_code = SLICE("METADATA TOOMANY");
	if (change->fault == METADATA_TOO_LARGE)
		args->no_code = slice_printf(&op->arena, "METADATA MAXSIZE %llu",
			(unsigned long long)metadata_limits.value_bytes);
	return NULL;
}

/* SETMETADATA (RFC 5464 4.3). It sets all entries or none. */
IMAP_HANDLER(imap_setmetadata)
{
	struct setmetadata request;
	struct imap_found found;
	const struct mailbox_status *status;
	struct metadata_change change = {0};
	TRY(imap_setmetadata_parse(op, args, &request));
	TRY(find_subject(op, session, request.path, &found, &status));
	TRY(set_apart(op, &request, &change));
	change.entries = request.entries;
	change.count = request.count;
	struct error *err = access_change_metadata(
		op, imap_principal(session), status ? &found.access : NULL, &change);
	if (err)
		TRY(name_fault(op, args, &change));
	else
		session->metadata_own = change.modseq;
	return err;
}

/* ---- Change notifications ---- */

static void write_names(struct op *op, struct imap_session *session, struct slice path,
	const struct metadata_change_seen *change)
{
	struct reader reader = reader_of(change->names);
	buf_append(session->out, SLICE("* METADATA "));
	imap_write_name(op, session, path);
	while (reader.rest.len && !reader.failed) {
		buf_append_char(session->out, ' ');
		imap_print_string(session->out, reader_slice(&reader));
	}
	buf_append(session->out, SLICE("\r\n"));
}

static void tell_change(struct op *op, struct imap_session *session,
	const struct mailbox_list *list, const struct metadata_change_seen *change)
{
	bool is_server = uuid_is_nil(change->mailbox.uuid);
	const struct mailbox_status *status = mailbox_list_find(list, change->mailbox);
	if (!is_server && !status)
		return;
	if (session->has_metadata || imap_notify_means_metadata(session, status))
		write_names(op, session, is_server ? SLICE("") : status->path, change);
}

struct error *imap_metadata_report(struct op *op, struct imap_session *session)
{
	struct metadata_changes news;
	struct mailbox_list list;
	if (!session->has_metadata && !imap_notify_wants_metadata(session))
		return NULL;
	TRY(mailbox_metadata_since(
		op, session->store, session->account, session->metadata_reported, &news));
	session->metadata_reported = MAX_OF(session->metadata_reported, news.modseq);
	if (!news.count)
		return NULL;
	TRY(access_list(op, imap_principal(session), session->account, &list, NULL));
	for (size_t i = 0; i < news.count; i++)
		if (news.items[i].modseq != session->metadata_own)
			tell_change(op, session, &list, &news.items[i]);
	return NULL;
}
