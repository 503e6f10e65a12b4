/* Reads one account out of a backup run, without restoring the run. The folders and the message
 * rows are loaded into memory. For content, only the location of each chunk is kept, and the bytes
 * are read when they are needed. A damaged chunk of the account's rows is recorded and skipped, so
 * that the rest can still be restored. Damage in the server's tables is an error, because the
 * missing row could be a legal hold. */

#include "jobs/backup/saved_account.h"

#include "mail/store/documents/document_annotations.h"
#include "storage/schema/account.h"
#include "storage/schema/message.h"
#include "storage/schema/retention.h"
#include "users/scripts/script_set.h"
#include "base/domain_set.h"
#include "storage/schema/tenant_ref.h"

/* Is `entry` a better match than `best`? An address may have had several accounts. A live one is
 * preferred, then the wanted one, then the newest. */
static bool is_better_match(
	const struct backup_entry *entry, const struct backup_entry *best, struct uuid wanted)
{
	if (!best->index_length || entry->is_removed != best->is_removed)
		return !best->index_length || best->is_removed;
	return uuid_equal(entry->id, wanted) ||
	       (!uuid_equal(best->id, wanted) && uuid_compare(entry->id, best->id) > 0);
}

struct error *run_find_account(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct uuid id, struct slice address,
	struct backup_entry *ret_entry)
{
	struct error *damage = NULL;
	*ret_entry = (struct backup_entry){0};
	for (size_t i = 0; i < manifest->segment_count; i++) {
		if (!manifest->segments[i].has_accounts)
			continue;
		AUTO_OP(read, "backup catalog");
		struct entry_list entries;
		struct error *err = op_error_copy(
			op, segment_entries(&read, store, manifest->segments[i].name, &entries));
		if (backup_error_is_damage(err))
			damage = err;
		else
			TRY(err);
		for (size_t k = 0; k < entries.count; k++) {
			const struct backup_entry *entry = &entries.items[k];
			if ((!uuid_equal(entry->id, id) &&
				    !(address.len && slice_equal(entry->address, address))) ||
				!is_better_match(entry, ret_entry, id))
				continue;
			*ret_entry = *entry;
			ret_entry->address = arena_dup(&op->arena, entry->address);
			ret_entry->packs = SLICE_NONE;
		}
	}
	return ret_entry->index_length ? NULL : damage;
}

/* ---- Its rows ---- */

void saved_account_init(struct saved_account *account)
{
	*account = (struct saved_account){0};
	op_init(&account->op, "saved account");
	hash_map_init(&account->folders);
	hash_map_init(&account->contents);
}

void saved_account_done(struct saved_account *account)
{
	hash_map_done(&account->folders);
	hash_map_done(&account->contents);
	op_done(&account->op);
}

static struct error *take_folder(
	struct op *op, struct saved_account *account, const struct backup_row *row)
{
	struct saved_folder *folder = ARENA_NEW(&account->op.arena, struct saved_folder);
	struct account_mailbox stored;
	TRY(row_decode(
		op, &account_mailbox_row, arena_dup(&account->op.arena, row->value), &stored));
	if (!uuid_from_slice(slice_from(row->key, 1), &folder->id.uuid) ||
		!keyword_names_decode(&account->op.arena, stored.keywords, &folder->slots))
		return op_fail(op, ERR_CORRUPT, "a folder of the backup cannot be decoded");
	folder->path = stored.path;
	folder->special_use = stored.special_use;
	if (!stored.deleted_modseq)
		hash_map_put(&account->folders, ID_SLICE(folder->id), folder);
	return NULL;
}

static struct error *take_message(
	struct op *op, struct saved_account *account, const struct backup_row *row)
{
	struct saved_message *saved =
		ARENA_PUSH(&account->op.arena, account->messages, account->message_count);
	struct reader key = reader_of(slice_from(row->key, 1));
	*saved = (struct saved_message){0};
	uuid_from_slice(slice_range(row->partition, 0, sizeof(struct uuid)), &saved->mailbox.uuid);
	return message_row_decode(op, reader_u32(&key), row->value, &saved->message);
}

bool backup_record_is_row_of(const struct backup_record *record, const struct table *table)
{
	return record->kind == RECORD_ROW &&
	       slice_equal(record->row.table, slice_from_cstr(table->name));
}

static struct error *take_head_row(
	struct op *op, struct saved_account *account, const struct backup_row *row)
{
	const struct slice name = slice_from(row->key, 1);
	struct account_annotation annotation;
	if (AT(row->key, 0) == ACCOUNT_MAILBOX)
		return take_folder(op, account, row);
	if (AT(row->key, 0) != ACCOUNT_ANNOTATION ||
		!slice_starts_with(name, ID_SLICE(document_namespace)) ||
		!slice_equal(slice_from(name, sizeof(document_namespace)), SCRIPT_SET_DOCUMENT))
		return NULL;
	TRY(row_decode(op, &account_annotation_row, row->value, &annotation));
	account->scripts = document_annotation_version(annotation.value);
	return NULL;
}

static struct error *take_rows(struct op *op, void *context, const struct backup_chunk *chunk,
	struct slice bytes, const struct error *damage)
{
	struct saved_account *account = context;
	struct backup_records records = backup_records_of(op, bytes);
	struct backup_record record;
	if (damage)
		account->damage = op_error_copy(&account->op, damage);
	while (backup_record_next(&records, &record))
		if (backup_record_is_row_of(&record, &mailbox_message_table))
			TRY(take_message(op, account, &record.row));
		else if (backup_record_is_row_of(&record, &account_table) && record.row.key.len)
			TRY(take_head_row(op, account, &record.row));
	return records.err;
}

static struct chunk_list rows_among(struct arena *arena, struct chunk_list chunks)
{
	struct chunk_list rows = {0};
	for (size_t i = 0; i < chunks.count; i++)
		if (chunks.items[i].kind == CHUNK_ROWS)
			*ARENA_PUSH(arena, rows.items, rows.count) = chunks.items[i];
	return rows;
}

struct error *saved_account_read(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, struct saved_account *account)
{
	struct chunk_list chunks;
	TRY(op_error_copy(op, chunks_of_entry(&account->op, store, entry, &chunks)));
	for (size_t i = 0; i < chunks.count; i++)
		if (chunks.items[i].kind == CHUNK_CONTENT)
			hash_map_put(&account->contents, uuid_as_slice(&chunks.items[i].key),
				&chunks.items[i]);
	TRY(chunks_visit(op, store, rows_among(&op->arena, chunks),
		&(struct chunk_visitor){take_rows, NULL, account}));
	for (size_t i = 0; i < account->message_count; i++)
		account->messages[i].folder =
			hash_map_find(&account->folders, ID_SLICE(account->messages[i].mailbox));
	/* If the head is damaged, no message has a folder, and the account cannot be restored. */
	return account->folders.count ? NULL : op_error_copy(op, account->damage);
}

struct error *saved_content_read(struct op *op, struct backup_store *store,
	const struct saved_account *account, struct uuid id, struct slice *ret_records)
{
	const struct backup_chunk *chunk = hash_map_find(&account->contents, uuid_as_slice(&id));
	return chunk ? pack_read_chunk(op, store, chunk, ret_records)
		     : op_fail(op, ERR_CORRUPT, "the run lacks its content");
}

/* ---- Its user ---- */

struct user_search {
	struct arena *arena;
	struct uuid account;
	struct slice scope; /* the scope of the user's legal hold */
	struct saved_user found;
};

/* Looks for the user's row and legal hold in one chunk. A damaged chunk is an error, because it may
 * have contained the hold. */
static struct error *take_user(struct op *op, void *context, const struct backup_chunk *chunk,
	struct slice bytes, const struct error *damage)
{
	struct user_search *search = context;
	struct backup_records records = backup_records_of(op, bytes);
	struct backup_record record;
	struct user user;
	TRY(op_error_copy(op, damage));
	while (backup_record_next(&records, &record))
		if (backup_record_is_row_of(&record, &retention_table))
			search->found.is_on_hold |=
				slice_equal(record.row.partition, search->scope) &&
				slice_equal(
					record.row.key, key_kind_row(&op->arena, RETENTION_HOLD));
		else if (backup_record_is_row_of(&record, &user_table) &&
			 !row_decode(op, &user_row, record.row.value, &user) &&
			 uuid_equal(user.account_id, search->account) && user.password.len)
			TRY(row_decode(op, &user_row, arena_dup(search->arena, record.row.value),
				&search->found.user));
	return records.err;
}

/* Visits the rows of the tables that belong to no account. */
static struct error *visit_tables(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct chunk_visitor *visitor)
{
	AUTO_OP(read, "saved tables");
	struct entry_list tables;
	struct chunk_list chunks = {0};
	TRY(segment_entries(op, store, manifest->segments[0].name, &tables));
	if (tables.count)
		TRY(chunks_of_entry(op, store, tables.items, &chunks));
	return op_error_copy(
		op, chunks_visit(&read, store, rows_among(&op->arena, chunks), visitor));
}

struct error *saved_user_read(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct uuid account, struct saved_user *ret_user)
{
	struct user_search search = {.arena = &op->arena,
		.account = account,
		.scope = slice_from_cstr(uuid_text(&op->arena, account))};
	TRY(visit_tables(op, store, manifest, &(struct chunk_visitor){take_user, NULL, &search}));
	*ret_user = search.found;
	return NULL;
}

struct tenant_search {
	struct arena *arena;
	const struct backup_entry *account;
	bool has_user, has_domain;
	struct slice name;
	struct tenant_ref *tenants; /* all tenants, since their rows may precede the domain's */
	size_t count;
};

static struct error *take_tenant_row(
	struct op *op, struct tenant_search *search, const struct backup_record *record)
{
	const struct backup_row *row = &record->row;
	const struct slice address = search->account->address;
	if (backup_record_is_row_of(record, &user_table) && slice_equal(row->partition, address)) {
		struct user user;
		TRY(row_decode(op, &user_row, row->value, &user));
		search->has_user = uuid_equal(user.account_id, search->account->id);
	} else if (backup_record_is_row_of(record, &domain_table) &&
		   slice_equal(row->partition, domain_of_name(address))) {
		struct domain domain;
		TRY(row_decode(op, &domain_row, row->value, &domain));
		search->has_domain = true;
		search->name = arena_dup(search->arena, domain.tenant);
	} else if (backup_record_is_row_of(record, &tenant_table)) {
		struct tenant tenant;
		TRY(row_decode(op, &tenant_row, row->value, &tenant));
		const struct tenant_ref ref = {tenant.id, arena_dup(search->arena, row->partition)};
		*ARENA_PUSH(search->arena, search->tenants, search->count) = ref;
	}
	return NULL;
}

static struct error *take_tenant(struct op *op, void *search, const struct backup_chunk *chunk,
	struct slice bytes, const struct error *damage)
{
	struct backup_records records = backup_records_of(op, bytes);
	TRY(op_error_copy(op, damage));
	for (struct backup_record record; backup_record_next(&records, &record);)
		TRY(take_tenant_row(op, search, &record));
	return records.err;
}

struct error *saved_tenant_read(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, const struct backup_entry *account,
	struct uuid *ret_tenant)
{
	struct tenant_search search = {&op->arena, account};
	TRY(visit_tables(op, store, manifest, &(struct chunk_visitor){take_tenant, NULL, &search}));

	/* The backup copies the directory tables and the account at different times. So the
	 * tenant is taken from the tables only if they have the account's user and domain. */
	*ret_tenant = (struct uuid){0};
	if (!search.has_user || !search.has_domain)
		return NULL;
	if (!search.name.len)
		*ret_tenant = OPERATOR_TENANT_ID;
	for (size_t i = 0; i < search.count; i++)
		if (slice_equal(search.tenants[i].name, search.name))
			*ret_tenant = search.tenants[i].id;
	return NULL;
}
