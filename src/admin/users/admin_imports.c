/* Routes that import one user's mail from another server, export it to one, and list what was
 * copied. An IMAP import or export only validates the request and submits a task, whose input holds
 * the password until the task ends. The other routes serve imports from files: they apply flag
 * changes and moves, and keep the source's UIDs and POP3 UIDLs. */

#include "base/digest.h"
#include "base/hex.h"
#include "base/json_text.h"
#include "admin/users/admin_imports.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/imap/import.h"
#include "jobs/migrate/message_change.h"
#include "mail/store/store.h"
#include "jobs/task/import_domain_kind.h"
#include "jobs/task/runner.h"
#include "jobs/task/task.h"
#include "mail/store/folders/kept.h"
#include "mail/store/folders/uidls.h"
#include "wire/remote/parse.h"

#define ADDRESS(request) ((request)->parts[2])
#define PORT_TLS 993
#define PORT_CLEAR 143
#define POP3_PORT_TLS 995
#define POP3_PORT_CLEAR 110

const char *const admin_import_securities[] = {"tls", "starttls", "clear", NULL};

static const struct admin_field request_fields[] = {
	ADMIN_IMPORT_SERVER_FIELDS,
	{"user", ADMIN_TEXT, "The user name on the remote server", 0, 1, 320},
	{"act_as", ADMIN_TEXT, "The account to access, if the user may act for others",
		ADMIN_OPTIONAL, 1, 320},
	{"password", ADMIN_TEXT, "The user's password; stored until the task ends", ADMIN_OPTIONAL,
		1, 1000},
	{"access_token", ADMIN_TEXT, "An OAuth token for XOAUTH2, instead of the password",
		ADMIN_OPTIONAL, 1, 16384},
	ADMIN_IMPORT_MAILBOX_FIELDS,
	{"sync", ADMIN_BOOL, "Not needed, because every import applies flag changes and moves",
		ADMIN_OPTIONAL},
	{"keep_uids", ADMIN_BOOL,
		"Keep UIDVALIDITY, UIDs, UIDNEXT and POP3 UIDLs; for imports only", ADMIN_OPTIONAL},
	{"pop3_port", ADMIN_NUMBER,
		"With keep_uids, where the UIDLs come from; default 995, or 110 without implicit "
		"TLS; 0: nowhere",
		ADMIN_OPTIONAL, 0, UINT16_MAX},
	{"rate", ADMIN_NUMBER, "Maximum messages per second; 0 uses the configured rate",
		ADMIN_OPTIONAL, 0, UINT32_MAX},
	{0},
};
static const struct admin_field id_fields[] = {{"id", ADMIN_UUID, "The task"}, {0}};
static const struct admin_field record_fields[] = {
	{"source", ADMIN_TEXT, "The message's identity on the remote server"},
	{"mailbox", ADMIN_TEXT, "The local mailbox; empty if it was deleted"},
	{"uidvalidity", ADMIN_NUMBER, "That mailbox's UIDVALIDITY"},
	{"uid", ADMIN_NUMBER, "Its UID in that mailbox"},
	{"sha256", ADMIN_TEXT, "SHA-256 of the bytes transferred"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"flags", ADMIN_TEXTS, "Flags and keywords at the time of the transfer"},
	{"received_us", ADMIN_TIME, "The internal date on the source"},
	{0},
};
static const struct admin_field records_fields[] = {
	{"messages", ADMIN_LIST, "Sorted by source", .fields = record_fields}, {0}};

static const struct admin_field change_fields[] = {
	{"mailbox", ADMIN_TEXT, "The mailbox that the message was imported into", 0, 1, 1000},
	{"uid", ADMIN_NUMBER, "Its UID there; 0 if unknown", 0, 0, UINT32_MAX},
	{"sha256", ADMIN_TEXT, "SHA-256 of the stored bytes; no other message is changed", 0,
		SHA256_HEX_SIZE, SHA256_HEX_SIZE},
	{"bytes", ADMIN_NUMBER, "Size in bytes", 0, 0, UINT32_MAX},
	{"old_flags", ADMIN_TEXTS, "The source's flags and keywords at the last import",
		ADMIN_OPTIONAL, 1, KEYWORD_LENGTH_MAX},
	{"flags", ADMIN_TEXTS, "The source's flags and keywords now; the difference is applied",
		ADMIN_OPTIONAL, 1, KEYWORD_LENGTH_MAX},
	{"destination", ADMIN_TEXT, "The mailbox that it belongs in now", 0, 1, 1000},
	{0},
};
static const struct admin_field changed_fields[] = {
	{"uidvalidity", ADMIN_NUMBER, "The destination's UIDVALIDITY"},
	{"uid", ADMIN_NUMBER, "Its UID there; 0 if the user has deleted or moved the message"},
	{0},
};

static const struct admin_field uids_fields[] = {
	{"mailbox", ADMIN_TEXT, "The mailbox; unless it keeps these UIDs already, it must be empty",
		0, 1, 1000},
	{"uidvalidity", ADMIN_NUMBER, "The source's UIDVALIDITY", 0, 1, UINT32_MAX},
	{"uidnext", ADMIN_NUMBER, "The source's UIDNEXT; other mail gets UIDs from there on", 0, 1,
		UINT32_MAX},
	{"complete", ADMIN_BOOL, "Whether all of the source's messages have been imported",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field kept_fields[] = {
	{"uidvalidity", ADMIN_NUMBER,
		"The mailbox's UIDVALIDITY; the source's if its UIDs are kept"},
	{0}};
static const struct admin_field uidls_fields[] = {
	{"uidls", ADMIN_TEXTS, "Each is the UID of a message in INBOX, a space and a UIDL", 0, 3,
		300},
	{0}};

/* ---- Submitting a task ---- */

static enum imap_security security_of(struct admin_request *request)
{
	struct slice name = admin_text_field(request, "security");
	for (int i = IMAP_TLS; name.len && admin_import_securities[i]; i++)
		if (slice_equal(name, slice_from_cstr(admin_import_securities[i])))
			return (enum imap_security)i;
	return IMAP_TLS;
}

struct import_request admin_import_source(struct admin_request *request)
{
	json_t *list = json_object_get(request->body, "mailboxes");
	size_t count = json_array_size(list);
	struct import_request import = {.host = admin_text_field(request, "host"),
		.port = (uint16_t)admin_number_field(request, "port"),
		.security = security_of(request),
		.ca_pem = admin_text_field(request, "certificates"),
		.into = admin_text_field(request, "into"),
		.patterns = ARENA_ARRAY(&request->op.arena, struct slice, count + 1),
		.pattern_count = count};
	if (!import.port)
		import.port = import.security == IMAP_TLS ? PORT_TLS : PORT_CLEAR;
	for (size_t i = 0; i < count; i++) {
		json_t *item = json_array_get(list, i);
		import.patterns[i] = json_slice(item);
	}
	return import;
}

static struct error *read_request(struct admin_request *request, struct import_request *ret_import)
{
	struct import_request import = admin_import_source(request);
	import.user = admin_text_field(request, "user");
	import.act_as = admin_text_field(request, "act_as");
	import.password = admin_text_field(request, "password");
	struct slice token = admin_text_field(request, "access_token");
	if (!token.len == !import.password.len)
		return op_fail(&request->op, ERR_INVALID,
			"exactly one of \"password\" and \"access_token\" is required");
	import.is_oauth = token.len > 0;
	if (import.is_oauth)
		import.password = token;
	import.keeps_uids = json_is_true(json_object_get(request->body, "keep_uids"));
	if (json_object_get(request->body, "pop3_port"))
		import.pop3_port = (uint16_t)admin_number_field(request, "pop3_port");
	else if (import.keeps_uids && !import.is_oauth)
		import.pop3_port = import.security == IMAP_TLS ? POP3_PORT_TLS : POP3_PORT_CLEAR;
	*ret_import = import;
	return import_request_check(&request->op, ret_import);
}

static struct error *submit(struct admin_request *request, bool is_export)
{
	static const char *const kinds[2][2] = {
		{"import", "import-compare"}, {"export", "export-compare"}};
	struct op *op = &request->op;
	struct import_request import;
	struct user_info user;
	bool compares = json_is_true(json_object_get(request->body, "compare"));
	bool syncs = json_is_true(json_object_get(request->body, "sync"));
	if (syncs && (is_export || compares))
		return op_fail(
			op, ERR_INVALID, "\"sync\" cannot be used in an export or a comparison");
	TRY(admin_path_user(request, &user));
	TRY(read_request(request, &import));
	if (import.keeps_uids ? is_export : import.pop3_port != 0)
		return op_fail(op, ERR_INVALID,
			"\"keep_uids\" is for imports, and \"pop3_port\" requires it");
	TRY(task_import_domain_refuse_beside(
		op, mail_store_engine(request->context->store), user.address, user.account));
	import.account = user.account;
	const struct task_request task = {
		.kind = slice_from_cstr(syncs ? "import-sync" : kinds[is_export][compares]),
		.subject = user.address,
		.rate = (uint32_t)admin_number_field(request, "rate"),
		.source = import_request_source(&op->arena, &import),
		.input = import_request_encode(&op->arena, &import)};
	return admin_submit_task(request, &task);
}

static struct error *submit_import(struct admin_request *request)
{
	return submit(request, false);
}

static struct error *submit_export(struct admin_request *request)
{
	return submit(request, true);
}

/* ---- Records of copied messages ---- */

static json_t *source_json(struct op *op, const struct import_record *record)
{
	return admin_json_text(slice_printf(&op->arena,
		"imap://" SLICE_FMT "@" SLICE_FMT "/" SLICE_FMT ";UIDVALIDITY=%u/;UID=%u",
		SLICE_ARG(record->user), SLICE_ARG(record->host), SLICE_ARG(record->mailbox),
		record->source_uidvalidity, record->source_uid));
}

static json_t *flags_json(struct slice names)
{
	json_t *list = json_array();
	struct slice name;
	while (slice_split(&names, ' ', &name))
		if (name.len)
			json_array_append_new(list, admin_json_text(name));
	return list;
}

static struct slice path_of(const struct mailbox_list *list, struct mailbox_id id)
{
	for (size_t i = 0; i < list->count; i++)
		if (ID_EQUAL(list->items[i].id, id))
			return list->items[i].path;
	return SLICE("");
}

static json_t *record_json(
	struct op *op, const struct import_record *record, const struct mailbox_list *mailboxes)
{
	char hex[SHA256_HEX_SIZE + 1] = "";
	if (record->sha256.len == SHA256_SIZE)
		sha256_hex((const uint8_t *)record->sha256.ptr, hex);
	return json_pack("{s:o, s:o, s:I, s:I, s:s, s:I, s:o, s:I}", "source",
		source_json(op, record), "mailbox",
		admin_json_text(path_of(mailboxes, record->target)), "uidvalidity",
		(json_int_t)record->uidvalidity, "uid", (json_int_t)record->uid, "sha256", hex,
		"bytes", (json_int_t)record->size, "flags", flags_json(record->flags),
		"received_us", (json_int_t)record->received_us);
}

static int digit_of(char c)
{
	const char *digits = "0123456789abcdef";
	const char *at = c ? strchr(digits, c) : NULL;
	return at ? (int)(at - digits) : -1;
}

static bool read_hex(struct slice text, struct buf *bytes)
{
	for (size_t i = 0; i + 1 < text.len; i += 2) {
		int high = digit_of(AT(text, i));
		int low = digit_of(AT(text, i + 1));
		if (high < 0 || low < 0)
			return false;
		buf_u8(bytes, (uint8_t)(high * 16 + low));
	}
	return true;
}

static struct error *list_records(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct user_info user;
	struct mailbox_list mailboxes;
	struct import_record *records;
	struct buf after = buf_in(&op->arena);
	size_t count;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_list(op, store, user.account, &mailboxes));
	if (!read_hex(admin_argument(request, "after"), &after))
		return op_fail(
			op, ERR_INVALID, "\"after\" must be the \"next\" of the previous page");
	struct admin_page page = admin_page_begin(request);
	struct error *err = import_records(
		op, store, user.account, buf_as_slice(&after), page.limit, &records, &count);
	for (size_t i = 0; !err && i < count; i++)
		admin_page_add(&page, slice_from_cstr(hex_format(&op->arena, records[i].cursor)),
			record_json(op, &records[i], &mailboxes));
	page.has_more = !err && count == page.limit;
	admin_page_end(request, &page, "messages");
	return err;
}

static struct error *forget_records(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct user_info user;
	TRY(admin_path_user(request, &user));

	TRY(task_import_domain_refuse_beside(
		op, mail_store_engine(store), user.address, user.account));
	TRY(import_forget(op, store, user.account, false));
	return user_progress_forget(op, mail_store_engine(store), user.account);
}

/* ---- Changes to mail that was imported from files ---- */

static struct error *read_flags(
	struct admin_request *request, const char *field, struct slice *ret_flags)
{
	const json_t *list = json_object_get(request->body, field);
	struct buf flags = buf_in(&request->op.arena);
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct slice name = slice_from_cstr(json_string_value(json_array_get(list, i)));
		if (!message_flag_named(name) && !keyword_is_valid(name))
			return op_fail(&request->op, ERR_INVALID,
				"\"" SLICE_FMT "\" is not a valid flag or keyword",
				SLICE_ARG(name));
		flag_list_add(&flags, name);
	}
	*ret_flags = buf_as_slice(&flags);
	return NULL;
}

/* A mailbox that the user has deleted or renamed gets the nil id. */
static struct error *find_mailbox(struct admin_request *request, struct account_id account,
	const char *field, struct mailbox_id *ret_id)
{
	struct mailbox_status status;
	struct error *err = mailbox_find(&request->op, request->context->store, account,
		admin_text_field(request, field), &status);
	*ret_id = err ? (struct mailbox_id){0} : status.id;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *change_message(struct admin_request *request)
{
	struct op *op = &request->op;
	struct buf sha256 = buf_in(&op->arena);
	struct changed_message changed;
	struct user_info user;
	TRY(admin_path_user(request, &user));
	if (!read_hex(admin_text_field(request, "sha256"), &sha256))
		return op_fail(op, ERR_INVALID, "\"sha256\" must be lower-case hexadecimal");
	struct message_change change = {.account = user.account,
		.uid = (uint32_t)admin_number_field(request, "uid"),
		.sha256 = buf_as_slice(&sha256),
		.size = admin_number_field(request, "bytes")};
	TRY(read_flags(request, "old_flags", &change.old_flags));
	TRY(read_flags(request, "flags", &change.new_flags));
	TRY(find_mailbox(request, user.account, "mailbox", &change.mailbox));
	TRY(find_mailbox(request, user.account, "destination", &change.destination));
	TRY(message_change_apply(op, request->context->store, &change, &changed));
	request->answer = json_pack("{s:I, s:I}", "uidvalidity", (json_int_t)changed.uidvalidity,
		"uid", (json_int_t)changed.uid);
	return NULL;
}

/* ---- UIDs and UIDLs of mail that is imported from files ---- */

static struct error *keep_uids(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct user_info user;
	struct mailbox_status status;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_find(op, store, user.account, admin_text_field(request, "mailbox"), &status));
	struct uid_keeping keeping = {.mailbox = status.id,
		.source = {(uint32_t)admin_number_field(request, "uidvalidity"),
			(uint32_t)admin_number_field(request, "uidnext")},
		.is_complete = json_is_true(json_object_get(request->body, "complete"))};
	keeping.may_begin = !keeping.is_complete;
	TRY(folder_keep_uids(op, store, user.account, &keeping));
	TRY(mailbox_find(op, store, user.account, status.path, &status));
	request->answer = json_pack("{s:I}", "uidvalidity", (json_int_t)status.uidvalidity);
	return NULL;
}

static struct error *keep_uidls(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	const json_t *list = json_object_get(request->body, "uidls");
	struct user_info user;
	struct mailbox_status inbox;
	struct uidvalidity_history history;
	struct kept_uidls kept;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_find(op, store, user.account, SLICE("INBOX"), &inbox));
	TRY(uidvalidity_history_get(op, store, user.account, inbox.id, &history));
	TRY(kept_uidls_read(op, store, user.account, &kept));
	const struct kept_uidls before = kept;
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct kept_uidl one;
		uint32_t uid;
		if (!pop3_uidl_parse(slice_from_cstr(json_string_value(json_array_get(list, i))),
			    &uid, &one.uidl) ||
			uid >= inbox.uidnext)
			return op_fail(op, ERR_INVALID, "item %zu is not a UID of INBOX and a UIDL",
				i + 1);
		one.place = place_of_arrival(history, uid);
		if (!kept_uidls_find(&before, one.place))
			*ARENA_PUSH(&op->arena, kept.items, kept.count) = one;
	}
	return kept.count > before.count ? kept_uidls_write(op, store, user.account, &kept) : NULL;
}

/* Only a caller without a domain restriction may make this server connect to other hosts. */
/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/users/{address}/imports", ADMIN_ADMIN, ADMIN_SERVER, 201, submit_import, "Starts a task that imports mail from another IMAP server", NULL, request_fields, id_fields},
	{"POST", "v1/users/{address}/exports", ADMIN_ADMIN, ADMIN_SERVER, 201, submit_export, "Starts a task that exports mail to another IMAP server", NULL, request_fields, id_fields},
	{"GET", "v1/users/{address}/imports", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, list_records, "Lists the messages copied from and to other IMAP servers", NULL, NULL, records_fields, NULL, true},
	{"POST", "v1/users/{address}/imports/changes", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, change_message, "Applies a flag change or move at the source to an imported message", NULL, change_fields, changed_fields},
	{"POST", "v1/users/{address}/imports/uids", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, keep_uids, "Makes a mailbox keep a source's UIDVALIDITY and UIDs", NULL, uids_fields, kept_fields},
	{"POST", "v1/users/{address}/imports/uidls", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, keep_uidls, "Gives messages in INBOX the POP3 UIDLs that they had at a source", NULL, uidls_fields},
	{"DELETE", "v1/users/{address}/imports", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, forget_records, "Clears the record of copied messages; the mail is kept and may be copied again"},
};
/* clang-format on */
const struct admin_routes admin_import_routes = ADMIN_ROUTES(routes);
