/* Fuzzes the parsers for mbox state fields, Gmail labels, Courier keywords, dovecot-uidlist and
 * folder names, and the restoration of NUL bytes. */

#include <assert.h>
#include <limits.h>

#include "mail/model/flags.h"
#include "jobs/migrate/files/courier_keywords.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/folder_names.h"
#include "jobs/migrate/files/gmail_labels.h"
#include "jobs/migrate/files/mbox_flags.h"
#include "jobs/migrate/imap/nul_bytes.h"
#include "jobs/migrate/files/dovecot_uidlist.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_flags(struct slice flags)
{
	struct slice name;
	while (flag_list_next(&flags, &name))
		assert(message_flag_named(name) || keyword_is_valid(name));
}

static void check_fields(struct arena *arena, struct slice bytes)
{
	struct gmail_labels labels;
	uint8_t digest[SHA256_SIZE];
	struct slice flags = mbox_state_read(arena, SLICE("From - "), bytes).flags;
	check_flags(flags);
	mbox_with_flags(arena, bytes, flags, SLICE_NONE);
	mbox_is_pseudo_message(bytes);
	mbox_identity(bytes, digest);
	if (gmail_labels_read(arena, SLICE("From 1@xxx "), bytes, &labels)) {
		assert(labels.folder_count);
		check_flags(labels.flags);
	}
}

static void check_names(struct arena *arena, struct slice bytes)
{
	struct slice path;
	struct slice back;
	bool is_shortened;
	if (bytes.len > 1000)
		return;
	folder_name_decode(arena, bytes, true, &path);
	if (!folder_path_check(arena, bytes, &path))
		return;
	struct slice name = folder_name_encode(arena, path, &is_shortened);
	assert(name.len <= NAME_MAX && slice_find_char(name, '/') == name.len);
	assert(is_shortened || (folder_name_decode(arena, slice_from(name, 1), true, &back) &&
				       slice_equal(back, path)));
}

static void check_nul_bytes(struct arena *arena, struct slice bytes)
{
	struct slice half = slice_range(bytes, 0, bytes.len / 2);
	char *body = arena_cstr(arena, half);
	nul_bytes_restore(body, half.len, slice_from(bytes, half.len));
	for (size_t i = 0; i < half.len; i++)
		assert(body[i] == half.ptr[i] || (!body[i] && half.ptr[i] == '\x80'));
}

static void check_uidlist(struct slice bytes)
{
	AUTO_OP(op, "fuzz");
	struct uidlist list;
	struct slice uidl;
	hash_map_init(&list.entries);
	assert(uidlist_parse(&op, bytes, &list) || (list.uidvalidity && list.uidnext));
	hash_map_done(&list.entries);
	(void)uidl_expand(&op.arena, bytes, 1, 2, SLICE("name"), &uidl);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct arena arena = {0};
	struct hash_map keywords = {0};
	struct slice bytes = slice_of(data, size);
	check_fields(&arena, bytes);
	check_names(&arena, bytes);
	check_uidlist(bytes);
	check_nul_bytes(&arena, bytes);
	courier_keywords_parse(&arena, bytes, &keywords);
	hash_map_done(&keywords);
	arena_done(&arena);
	return 0;
}
