/* Imports and exports users in bulk with their password hashes, for a move between servers. */

#include "base/json_text.h"
#include "users/auth/foreign_hash.h"
#include "users/auth/ldap_backend.h"
#include "users/auth/password.h"
#include "base/sync.h"
#include "mail/store/store.h"
#include "admin/admin_private.h"

/* This many users are added concurrently. Each user takes several writes in sequence, and
 * concurrent writes share the disk's sync or overlap their round trips. */
#define AT_ONCE 32
/* Only this many plaintext passwords are hashed concurrently, because each hash needs much
 * memory. */
#define HASHED_AT_ONCE 4
#define NAMED_MAX 10

static const struct admin_field record_fields[] = {
	{"address", ADMIN_TEXT, "The address", 0, 1, 320},
	{"password_hash", ADMIN_TEXT,
		"The password hash in crypt(3) or Dovecot format, or {PLAIN} followed by the "
		"password. Without it, the user has no password yet",
		ADMIN_OPTIONAL, 1, 1000},
	{"quota", ADMIN_OBJECT, "The account's own quota", ADMIN_OPTIONAL,
		.fields = admin_quota_fields},
	{"enabled", ADMIN_BOOL, "Whether the user may log in; default true", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field records_fields[] = {
	{"users", ADMIN_LIST, "Sorted by address in responses", .fields = record_fields}, {0}};
static const struct admin_field failed_fields[] = {
	{"index", ADMIN_NUMBER, "Index in the request's list, from 0"},
	{"error", ADMIN_TEXT, "The error"},
	{0},
};
static const struct admin_field taken_fields[] = {
	{"added", ADMIN_NUMBER, "Users created"},
	{"there_already", ADMIN_NUMBER, "Users that already existed and were not changed"},
	{"failed", ADMIN_LIST, "Users that could not be created", .fields = failed_fields},
	{0},
};

/* ---- Import ---- */

struct batch {
	struct admin_request *request;
	const json_t *users;
	size_t count;
	struct mutex hashing[HASHED_AT_ONCE];
	struct mutex lock;
	/* `lock` protects the remaining fields. */
	size_t next;
	json_int_t added, there;
	bool *keeps_password;  /* per user: exists already, and may have another password */
	const char **errors;   /* per user; NULL: none */
	struct error *failure; /* a failure of the store, which stops the batch */
};

static struct quota_limits quota_of(const json_t *record)
{
	struct quota_limits quota = {0};
	const json_t *given = json_object_get(record, "quota");
	if (given) {
		admin_whole_number(json_object_get(given, "bytes"), &quota.bytes);
		admin_whole_number(json_object_get(given, "count"), &quota.count);
	}
	return quota;
}

/* Refuses a user whose address is an alias here. The usual case is abuse@, which `init` creates as
 * an alias, and which many old servers have as a mailbox. */
static struct error *refuse_alias(struct op *op, struct accounts *accounts, struct slice name)
{
	struct alias_info alias;
	struct error *err = alias_get(op, accounts, name, &alias);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return op_fail(op, ERR_EXISTS,
		"an alias with this address already exists, so this mailbox would be left behind; "
		"run `alias remove " SLICE_FMT "` and import again",
		SLICE_ARG(alias.address));
}

static struct error *take_password(struct op *op, struct mutex *hashing, const json_t *record,
	struct password_record *ret_password)
{
	*ret_password = (struct password_record){.password = SLICE("")};
	if (!json_object_get(record, "password_hash"))
		return NULL;
	AUTO_LOCK(hashing);
	return password_import_or_ldap(
		op, json_member_slice(record, "password_hash"), ret_password);
}

/* user_get also finds the user for an address with a +detail, but that address is not an existing
 * user. */
static struct error *look_for_user(struct op *op, struct accounts *accounts, struct slice name,
	bool *ret_is_there, struct slice *ret_hash)
{
	struct address address;
	struct user_info there;
	TRY(address_normalise(op, accounts, name, &address));
	struct error *err = user_get(op, accounts, name, &there);
	*ret_is_there = !err && !address.detail.len;
	*ret_hash = err ? SLICE_NONE : there.password;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* A plaintext password is not compared, because that would cost a hash for each user of a repeated
 * import. */
static bool may_differ(struct op *op, struct slice given, struct slice stored)
{
	struct slice text;
	bool is_clear;
	return !foreign_hash_parse(op, given, &text, &is_clear) && !slice_equal(text, stored);
}

static struct error *add_user(struct op *op, struct batch *batch, size_t index, bool *ret_is_there)
{
	struct accounts *accounts = batch->request->context->accounts;
	const json_t *record = json_array_get(batch->users, index);
	struct password_record password;
	const struct new_user user = {.address = json_member_slice(record, "address"),
		.password = &password,
		.quota = quota_of(record),
		.is_disabled = json_is_false(json_object_get(record, "enabled"))};
	/* Check first, because hashing the password is the most expensive step. */
	TRY(look_for_user(op, accounts, user.address, ret_is_there, &password.password));
	if (*ret_is_there) {
		batch->keeps_password[index] = may_differ(
			op, json_member_slice(record, "password_hash"), password.password);
		return NULL;
	}
	TRY(take_password(op, &batch->hashing[index % HASHED_AT_ONCE], record, &password));
	struct error *err = user_add(op, accounts, &user, NULL);
	if (err && err->kind == ERR_EXISTS)
		TRY(refuse_alias(op, accounts, user.address));
	return err;
}

static bool is_of_the_user(const struct error *err)
{
	return err->kind == ERR_INVALID || err->kind == ERR_NOT_FOUND || err->kind == ERR_EXISTS;
}

/* Returns false if no user is left, or the batch has failed. */
static bool next_user(struct batch *batch, size_t *ret_index)
{
	AUTO_LOCK(&batch->lock);
	if (!batch->failure && http_work_is_ending(batch->request->work))
		batch->failure =
			op_fail(&batch->request->op, ERR_CANCELLED, "the server is stopping");
	*ret_index = batch->next++;
	return *ret_index < batch->count && !batch->failure;
}

static void note(struct batch *batch, size_t index, const struct error *err, bool is_there)
{
	AUTO_LOCK(&batch->lock);
	struct op *op = &batch->request->op;
	/* Passes this thread's possible writes on to the request. engine_possible_writes() counts
	 * per thread, and is 0 at first in a thread that was started for this batch. */
	op->may_have_written |= engine_possible_writes() != 0;
	batch->there += !err && is_there;
	batch->added += !err && !is_there;
	if (err && is_of_the_user(err))
		batch->errors[index] = arena_printf(&op->arena, "%s", err->message);
	else if (err && !batch->failure)
		batch->failure = op_error_copy(op, err);
}

static void *add_users(void *context)
{
	struct batch *batch = context;
	size_t index;
	while (next_user(batch, &index)) {
		AUTO_OP(op, "add a user");
		bool is_there = false;
		struct error *err = add_user(&op, batch, index, &is_there);
		note(batch, index, err, is_there);
	}
	return NULL;
}

static json_t *errors_json(const struct batch *batch)
{
	json_t *list = json_array();
	for (size_t i = 0; i < batch->count; i++)
		if (batch->errors[i])
			json_array_append_new(
				list, json_pack("{s:I, s:o}", "index", (json_int_t)i, "error",
					      admin_json_text(slice_from_cstr(batch->errors[i]))));
	return list;
}

/* Short passwords are imported with a warning, because their users log in with them at the old
 * server. */
static void warn_of_short_passwords(struct admin_request *request, const json_t *users)
{
	struct op *op = &request->op;
	struct buf names = buf_in(&op->arena);
	size_t count = 0;
	for (size_t i = 0; i < json_array_size(users); i++) {
		const json_t *user = json_array_get(users, i);
		struct slice password;
		struct address address;
		bool is_clear;
		if (foreign_hash_parse(
			    op, json_member_slice(user, "password_hash"), &password, &is_clear) ||
			!is_clear || !password_check_length(op, password) ||
			address_normalise(op, request->context->accounts,
				json_member_slice(user, "address"), &address))
			continue;
		if (++count <= NAMED_MAX && slice_is_ascii(address.text))
			buf_printf(&names, "%s" SLICE_FMT,
				names.len ? ", " : ", including those of ",
				SLICE_ARG(address.text));
	}
	if (count)
		request->warning = arena_printf(&op->arena,
			"%zu of the passwords are shorter than password.min_length%s", count,
			arena_cstr(&op->arena, buf_as_slice(&names)));
}

/* Warns of existing users who keep their password here, such as the postmaster, whom `init` has
 * created and who has a mailbox on the old server too. */
static void warn_of_kept_passwords(struct admin_request *request, const struct batch *batch)
{
	struct op *op = &request->op;
	struct buf names = buf_in(&op->arena);
	size_t count = 0;
	for (size_t i = 0; i < batch->count; i++) {
		struct address address;
		if (!batch->keeps_password[i] || ++count > NAMED_MAX ||
			address_normalise(op, request->context->accounts,
				json_member_slice(json_array_get(batch->users, i), "address"),
				&address) ||
			!slice_is_ascii(address.text))
			continue;
		buf_printf(&names, "%s" SLICE_FMT, names.len ? ", " : ", including ",
			SLICE_ARG(address.text));
	}
	if (count)
		request->warning = arena_printf(&op->arena,
			"%s%s%zu of the users exist and keep the password that they have here%s; "
			"change it with user password",
			request->warning ? request->warning : "", request->warning ? "; " : "",
			count, arena_cstr(&op->arena, buf_as_slice(&names)));
}

static struct error *post_records(struct admin_request *request)
{
	const json_t *users = json_object_get(request->body, "users");
	struct batch batch = {.request = request, .users = users, .count = json_array_size(users)};
	batch.errors = ARENA_ARRAY(&request->op.arena, const char *, batch.count + 1);
	batch.keeps_password = ARENA_ARRAY(&request->op.arena, bool, batch.count + 1);
	mutex_init(&batch.lock);
	for (size_t i = 0; i < HASHED_AT_ONCE; i++)
		mutex_init(&batch.hashing[i]);
	thread_share_work(MIN_OF(batch.count, AT_ONCE), "add-users", add_users, &batch);
	for (size_t i = 0; i < HASHED_AT_ONCE; i++)
		mutex_done(&batch.hashing[i]);
	mutex_done(&batch.lock);
	if (batch.failure)
		return op_fail(&request->op, ERR_UNCERTAIN,
			"some of the users may have been added: %s",
			error_chain(&request->op.arena, batch.failure));
	warn_of_short_passwords(request, users);
	warn_of_kept_passwords(request, &batch);
	request->answer = json_pack("{s:I, s:I, s:o}", "added", batch.added, "there_already",
		batch.there, "failed", errors_json(&batch));
	return NULL;
}

/* ---- Export ---- */

static json_t *record_json(struct op *op, const struct user_info *user)
{
	struct slice hash = user->password;
	if (!hash_is_foreign(hash))
		hash = slice_printf(&op->arena, "{ARGON2ID}" SLICE_FMT, SLICE_ARG(hash));
	return json_pack("{s:o, s:o, s:o, s:b}", "address", admin_json_text(user->address),
		"password_hash", admin_json_text(hash), "quota", admin_quota_json(user->quota),
		"enabled", user->is_enabled);
}

static struct error *list_records(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info *users;
	size_t count;
	struct admin_page page = admin_page_begin(request);
	struct list_part part = admin_list_part(request, &page);
	struct error *err = user_list(op, request->context->accounts, &part, &users, &count);
	for (size_t i = 0; !err && i < count; i++)
		if (!users[i].is_leaving)
			admin_page_add(&page, users[i].address, record_json(op, &users[i]));
	page.has_more = part.has_more;
	page.last = part.last;
	admin_page_end(request, &page, "users");
	return err;
}

static const struct admin_field list_query[] = {
	{"domain", ADMIN_TEXT, "Only this domain", ADMIN_OPTIONAL, 1, 255}, {0}};

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/user-records", ADMIN_ADMIN, ADMIN_SERVER, 200, list_records, "Exports users with their password hashes", list_query, NULL, records_fields, NULL, true, .is_audited = true},
	{"POST", "v1/user-records", ADMIN_ADMIN, ADMIN_SERVER, 200, post_records, "Imports users with password hashes from another server", NULL, records_fields, taken_fields},
};
/* clang-format on */
const struct admin_routes admin_user_record_routes = ADMIN_ROUTES(routes);
