/* Tests the parts of the Maildir and mbox readers that need no files. */

#include "testing/test.h"

#include <bzlib.h>
#include <limits.h>
#include <lz4.h>
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

#include "jobs/migrate/files/courier_keywords.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/folder_names.h"
#include "jobs/migrate/files/gmail_labels.h"
#include "jobs/migrate/files/mbox_flags.h"
#include "jobs/migrate/imap/nul_bytes.h"
#include "jobs/migrate/files/unpack.h"

#define ASSERT_TEXT(found, expected) assert_string_equal(arena_cstr(&op.arena, found), expected)
#define PACKED_MAX KIB(64)

enum packing { GZIP, BZIP2, XZ, ZSTD, LZ4, PACKINGS };

static struct buf pack(struct arena *arena, enum packing packing, struct slice plain)
{
	struct buf out = buf_in(arena);
	char *to = buf_reserve(&out, PACKED_MAX);
	char *from = arena_cstr(arena, plain);
	unsigned length = PACKED_MAX;
	if (packing == GZIP) {
		z_stream stream = {.next_in = (Bytef *)from,
			.avail_in = (unsigned)plain.len,
			.next_out = (Bytef *)to,
			.avail_out = length};
		assert_int_equal(deflateInit2(&stream, 6, Z_DEFLATED, MAX_WBITS + 16, 8, 0), Z_OK);
		assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
		out.len = stream.total_out;
		deflateEnd(&stream);
	} else if (packing == BZIP2) {
		assert_int_equal(
			BZ2_bzBuffToBuffCompress(to, &length, from, (unsigned)plain.len, 1, 0, 0),
			BZ_OK);
		out.len = length;
	} else if (packing == XZ) {
		assert_int_equal(lzma_easy_buffer_encode(0, LZMA_CHECK_CRC64, NULL, (uint8_t *)from,
					 plain.len, (uint8_t *)to, &out.len, length),
			LZMA_OK);
	} else if (packing == ZSTD) {
		out.len = ZSTD_compress(to, length, from, plain.len, 1);
	} else {
		char *block = arena_alloc(arena, length);
		int size = LZ4_compress_default(from, block, (int)plain.len, (int)length);
		buf_append(&out, SLICE("Dovecot-LZ4\x0d\x2a\x9b\xc5"));
		buf_u32(&out, (uint32_t)plain.len);
		buf_u32(&out, (uint32_t)size);
		buf_append(&out, slice_of(block, (size_t)size));
	}
	return out;
}

static void compressed_files_are_unpacked_whole_or_rejected(void **state)
{
	AUTO_OP(op, "test");
	struct buf text = buf_in(&op.arena);
	struct buf scratch = buf_heap();
	struct slice plain;
	while (text.len < KIB(200))
		buf_append(&text, SLICE("A line of text.\n"));
	for (enum packing packing = GZIP; packing < PACKINGS; packing++) {
		struct buf packed = pack(&op.arena, packing, buf_as_slice(&text));
		assert_null(unpack(&op, buf_as_slice(&packed), text.len, &scratch, &plain));
		assert_true(slice_equal(plain, buf_as_slice(&text)));
		struct error *err =
			unpack(&op, buf_as_slice(&packed), text.len - 1, &scratch, &plain);
		assert_true(err && err->kind == ERR_LIMIT);
		for (size_t cut = 1; cut < 20; cut++) {
			err = unpack(&op, slice_of(packed.ptr, packed.len - cut), MIB(1), &scratch,
				&plain);
			assert_true(err && err->kind == ERR_INVALID);
		}
		struct buf twice = pack(&op.arena, GZIP, buf_as_slice(&packed));
		assert_non_null(unpack(&op, buf_as_slice(&twice), MIB(1), &scratch, &plain));
		if (packing != LZ4) {
			buf_append(&packed, arena_dup(&op.arena, buf_as_slice(&packed)));
			assert_null(unpack(&op, buf_as_slice(&packed), MIB(1), &scratch, &plain));
			assert_int_equal(plain.len, 2 * text.len);
		}
		buf_append(&packed, SLICE("x"));
		assert_non_null(unpack(&op, buf_as_slice(&packed), MIB(1), &scratch, &plain));
	}
	assert_null(unpack(&op, SLICE("BZh: x\n"), 1, &scratch, &plain));
	ASSERT_TEXT(plain, "BZh: x\n");
	assert_non_null(unpack(&op, SLICE("CRYPTED\x03\x07\x02"), MIB(1), &scratch, &plain));
	buf_done(&scratch);
}

static void folder_names_are_decoded(void **state)
{
	static const struct {
		const char *name, *path;
	} cases[] = {{"Archive.2024", "Archive/2024"}, {"Entw&APw-rfe", "Entwürfe"},
		{"Entwürfe", "Entwürfe"}, {"Entwu\xcc\x88rfe", "Entwürfe"}, {"R&D", "R&D"},
		{"v1\\2e2", "v1.2"}, {"v1\\0562", "v1.2"}, {"a\\2fb", "a\u2215b"}, {"a\\b", "a\\b"},
		{"Entw\xfcrfe", NULL}, {".", NULL}, {"..x", NULL}, {"x.", NULL}, {"", NULL},
		{"a\nb", NULL}};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct slice path;
		assert_int_equal(
			folder_name_decode(&op.arena, slice_from_cstr(cases[i].name), true, &path),
			cases[i].path != NULL);
		if (cases[i].path)
			ASSERT_TEXT(path, cases[i].path);
	}
}

static void folder_names_survive_encoding(void **state)
{
	static const char *const paths[] = {"VAT 19%/*", "..", "../.x.", "a\\2eb", "\\.", "ü.&"};
	AUTO_OP(op, "test");
	struct buf long_path = buf_in(&op.arena);
	struct slice path;
	bool is_shortened;
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		struct slice name =
			folder_name_encode(&op.arena, slice_from_cstr(paths[i]), &is_shortened);
		assert_false(is_shortened || slice_starts_with(name, SLICE("..")));
		assert_true(folder_name_decode(&op.arena, slice_from(name, 1), true, &path));
		ASSERT_TEXT(path, paths[i]);
	}
	for (int i = 0; i < 300; i++)
		buf_append(&long_path, SLICE("ü"));
	struct slice first = folder_name_encode(&op.arena, buf_as_slice(&long_path), &is_shortened);
	assert_true(is_shortened && first.len <= NAME_MAX);
	buf_append_char(&long_path, 'x');
	assert_false(slice_equal(
		first, folder_name_encode(&op.arena, buf_as_slice(&long_path), &is_shortened)));
}

static void state_fields_become_flags(void **state)
{
	static const struct {
		const char *from, *header, *flags;
		bool is_expunged;
	} cases[] = {
		{"From a", "Status: RO\r\nx-status: AF\r\n\r\nStatus: D\r\n",
			"\\Seen \\Answered \\Flagged"},
		{"From a", "X-Status: D$$T\r\n", "\\Draft \\Deleted"},
		{"From a", "Status: DELAYED\r\nStatus: DRAFT\r\nX-Status: DATA\r\n", ""},
		{"From a", "Status: 5.0.0 D\r\nX-Status: FAILED\r\nStatus: RO\r\n", "\\Seen"},
		{"From a", "X-Status: Delivered\r\nStatus", ""},
		{"From a", "X-Keywords: Work $Junk\r\n work    \r\n", "Work $Junk"},
		{"From a", "X-Keywords: to do, \\Seen\r\nX-Label: grün 1\r\n",
			"to_do _Seen gr&APw-n_1"},
		{"From - x", "X-Mozilla-Status: 1007\r\nStatus: D\r\n",
			"\\Seen \\Answered \\Flagged $Forwarded"},
		{"From - x",
			"X-Mozilla-Status: 0000\r\nX-Mozilla-Status2: 04a00000\r\nX-Mozilla-Keys: "
			"a b  \r\n",
			"\\Deleted $MDNSent $label2 a b"},
		{"From - x", "X-Mozilla-Status: 0008\r\n", "\\Deleted", true},
		{"From a", "X-Mozilla-Status: 0008\r\n", "\\Deleted"},
		{"From a", "X-Mozilla-Status: 0009\r\nStatus: O\r\n", ""},
		{"From - x", "X-Mozilla-Status: 8x\r\n", ""},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mbox_state found = mbox_state_read(&op.arena, slice_from_cstr(cases[i].from),
			slice_from_cstr(cases[i].header));
		ASSERT_TEXT(found.flags, cases[i].flags);
		assert_int_equal(found.is_expunged, cases[i].is_expunged);
	}
}

static void written_flags_replace_old_ones_and_keep_the_identity(void **state)
{
	AUTO_OP(op, "test");
	uint8_t before[SHA256_SIZE];
	uint8_t after[SHA256_SIZE];
	struct slice content =
		SLICE("X-Mozilla-Status: 0001\r\nA: 1\r\nStatus: RO\r\n\r\nStatus: x\r\n");
	struct slice written =
		mbox_with_flags(&op.arena, content, SLICE("\\Flagged Work"), SLICE_NONE);
	ASSERT_TEXT(written,
		"A: 1\r\nStatus: O\r\nX-Status: F\r\nX-Keywords: Work\r\n\r\nStatus: x\r\n");
	mbox_identity(content, before);
	mbox_identity(written, after);
	assert_memory_equal(before, after, SHA256_SIZE);
	mbox_identity(SLICE("A: 1\r\n\r\nStatus: y\r\n"), after);
	assert_memory_not_equal(before, after, SHA256_SIZE);
}

static void gmail_labels_become_folders_and_flags(void **state)
{
	static const struct {
		const char *labels, *folders, *flags;
	} cases[] = {
		{"Inbox,Important,Opened,Category Personal", "INBOX|", "\\Seen $Important"},
		{"Archived,Opened,Unread", "Archive|", ""},
		{"Archived,Work/2019,\r\n \"a, \"\"b\"\"\",IMAP_$Forwarded", "Work/2019|a, \"b\"|",
			"$Forwarded \\Seen"},
		{"Trash,Sent,Work", "Trash|", "\\Seen"},
		{"Drafts", "Drafts|", "\\Seen \\Draft"},
		{"=?UTF-8?Q?Posteingang,Ge=C3=B6ffnet,Markiert?=", "INBOX|", "\\Seen \\Flagged"},
		{"Category Theory,Opened", "Category Theory|", "\\Seen"},
		{"Wichtig,Opened", "Wichtig|", "\\Seen"},
		{"", "Archive|", "\\Seen"},
	};
	AUTO_OP(op, "test");
	struct gmail_labels labels;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct buf folders = buf_in(&op.arena);
		const char *header =
			arena_printf(&op.arena, "X-Gmail-Labels: %s\r\n", cases[i].labels);
		assert_false(gmail_labels_read(
			&op.arena, SLICE("From a@b x"), slice_from_cstr(header), &labels));
		assert_true(gmail_labels_read(
			&op.arena, SLICE("From 16@xxx x"), slice_from_cstr(header), &labels));
		for (size_t n = 0; n < labels.folder_count; n++)
			buf_printf(&folders, "%s|", labels.folders[n]);
		ASSERT_TEXT(buf_as_slice(&folders), cases[i].folders);
		ASSERT_TEXT(labels.flags, cases[i].flags);
		assert_false(labels.is_incomplete);
	}
	assert_true(gmail_labels_read(
		&op.arena, SLICE("From 16@xxx x"), SLICE("X-Gmail-Labels: a//b\r\n"), &labels));
	assert_true(labels.is_incomplete);
}

static void courier_keyword_lists_are_parsed(void **state)
{
	AUTO_OP(op, "test");
	struct hash_map keywords = {0};
	assert_true(courier_keywords_parse(
		&op.arena, SLICE("Work\n$Junk\n\n1.a,S=5:1 0\n"), &keywords));
	const struct slice *flags = hash_map_find(&keywords, SLICE("1.a,S=5"));
	ASSERT_TEXT(flags ? *flags : SLICE_NONE, "$Junk Work");
	assert_false(courier_keywords_parse(&op.arena, SLICE("Work\n\n1.a:1\n"), &keywords));
	assert_false(courier_keywords_parse(&op.arena, SLICE("Work\n\n1.a\n"), &keywords));
	hash_map_done(&keywords);
}

static void nul_bytes_are_restored_only_where_certain(void **state)
{
	char whole[] = "x\x80\r\nx\x80\r\n";
	char decoded[] = "AAAA\r\nx\x80\x80\r\ny\x80\r\n";
	char ambiguous[] = "eIA=\r\nx\x80\r\n";
	assert_true(nul_bytes_restore(whole, strlen(whole), SLICE("x\0\r\nx\x80\r\n")));
	assert_memory_equal(whole, "x\0\r\nx\x80\r\n", sizeof(whole));
	assert_true(nul_bytes_restore(
		decoded, strlen(decoded), SLICE("\0\0\0\r\nx\x80\0\r\ny\x80\r\n")));
	assert_memory_equal(decoded, "AAAA\r\nx\x80\0\r\ny\x80\r\n", sizeof(decoded));
	assert_false(nul_bytes_restore(ambiguous, strlen(ambiguous), SLICE("x\x80\r\nx\0\r\n")));
	assert_string_equal(ambiguous, "eIA=\r\nx\x80\r\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(compressed_files_are_unpacked_whole_or_rejected),
		cmocka_unit_test(folder_names_are_decoded),
		cmocka_unit_test(folder_names_survive_encoding),
		cmocka_unit_test(state_fields_become_flags),
		cmocka_unit_test(written_flags_replace_old_ones_and_keep_the_identity),
		cmocka_unit_test(gmail_labels_become_folders_and_flags),
		cmocka_unit_test(courier_keyword_lists_are_parsed),
		cmocka_unit_test(nul_bytes_are_restored_only_where_certain),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
