/* Shows each right through the operations of access/, without a protocol front end. Alice owns the
 * mailboxes and grants rights to Bob. */

#include "testing/test.h"

#include "mail/store/account/mover.h"
#include "users/access/folders.h"
#include "users/access/messages.h"
#include "users/access/metadata.h"
#include "users/access/quota.h"
#include "users/access/sharing.h"
#include "users/directory/accounts.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define ALICE SLICE("alice@example.org")
#define BOB SLICE("bob@example.org")
#define LR (RIGHT_LOOKUP | RIGHT_READ)

#define assert_kind(call, expected)                        \
	do {                                               \
		const struct error *failure = (call);      \
		assert_non_null(failure);                  \
		assert_int_equal(failure->kind, expected); \
	} while (0)
#define assert_denied(call) assert_kind(call, ERR_DENIED)

static struct mail_world mail;
static struct op *const op = &mail.op;
static struct principal alice, bob;
static struct uid_set first;
static struct mailbox_status status;

static struct access_name name_in(struct principal owner, const char *path)
{
	return (struct access_name){owner.account, slice_from_cstr(path), slice_from_cstr(path)};
}

static struct access_mailbox find(struct principal who, struct principal owner, const char *path)
{
	struct access_mailbox mailbox;
	assert_null(access_find(op, who, name_in(owner, path), ACCESS_LIST, &mailbox, &status));
	return mailbox;
}

static void grant(const char *path, unsigned rights)
{
	struct access_mailbox mailbox = find(alice, alice, path);
	assert_null(access_change_acl(op, alice, &mailbox, &status,
		(struct access_grantee){.name = BOB}, ACL_REPLACE, rights));
}

/* Bob's access to Alice's mailbox once he has these rights, and the right to list it. */
static struct access_mailbox with(const char *path, unsigned rights)
{
	grant(path, rights | RIGHT_LOOKUP);
	return find(bob, alice, path);
}

static struct error *append(struct principal who, const char *path, uint16_t flags,
	const struct access_mailbox *replaced_in)
{
	struct access_target target;
	struct append_result result;
	struct append_request request = {
		.content = SLICE("Subject: x\r\n\r\nx\r\n"), .flags = flags};
	struct access_append batch = {.target = &target,
		.requests = &request,
		.count = 1,
		.replaced_in = replaced_in,
		.replaced_uid = 1};
	TRY(access_find_target(op, who, name_in(alice, path), &target));
	return access_append(op, who, &batch, &result);
}

static uint16_t flags_of_last(const char *path)
{
	struct snapshot *snapshot;
	assert_null(mailbox_snapshot(
		op, mail.store, alice.account, find(alice, alice, path).id, &snapshot));
	uint16_t flags = snapshot_at(snapshot, snapshot_count(snapshot) - 1).flags;
	snapshot_unref(snapshot);
	return flags;
}

static uint32_t count_of(struct principal owner, const char *path)
{
	find(owner, owner, path);
	return status.messages;
}

static int set_up(void **state)
{
	const struct password_record password = {0};
	mail_world_open(&mail, memory_engine_new(true), NULL, 0);
	alice = bob = (struct principal){.store = mail.store, .accounts = accounts_new(mail.store)};
	assert_null(domain_create(op, alice.accounts, SLICE("example.org")));
	assert_null(user_create(op, alice.accounts, ALICE, &password, &alice.account));
	assert_null(user_create(op, alice.accounts, BOB, &password, &bob.account));
	assert_null(append(alice, "INBOX", 0, NULL));
	uid_set_init(&first, &op->arena);
	uid_set_add(&first, 1);
	return 0;
}

static int tear_down(void **state)
{
	account_config.quota_admin = NULL;
	accounts_free(alice.accounts);
	mail_world_close(&mail);
	mail = (struct mail_world){0};
	return 0;
}

static void lookup_reveals_a_mailbox(void **state)
{
	struct access_mailbox mailbox;
	struct mailbox_list list;
	assert_kind(access_open(op, bob, name_in(alice, "Sent"), false, &mailbox, &status),
		ERR_NOT_FOUND);
	grant("Sent", RIGHT_INSERT);
	assert_kind(access_open(op, bob, name_in(alice, "Sent"), false, &mailbox, &status),
		ERR_NOT_FOUND);
	assert_null(access_list(op, bob, alice.account, &list, NULL));
	assert_int_equal(list.count, 0);
	grant("Sent", RIGHT_LOOKUP);
	assert_denied(access_open(op, bob, name_in(alice, "Sent"), false, &mailbox, &status));
	assert_null(access_list(op, bob, alice.account, &list, NULL));
	assert_int_equal(list.count, 1);
	assert_int_equal(list.items[0].special_use, 0);
}

static void read_opens_until_it_is_revoked(void **state)
{
	struct access_mailbox mailbox;
	grant("INBOX", RIGHT_READ);
	assert_null(access_open(op, bob, name_in(alice, "INBOX"), false, &mailbox, &status));
	assert_true(mailbox.is_read_only && access_allows(&mailbox, ACCESS_READ));
	grant("INBOX", RIGHT_LOOKUP);
	assert_null(access_refresh(op, bob, &mailbox));
	assert_false(access_allows(&mailbox, ACCESS_READ));
}

static void read_only_binds_the_owner_too(void **state)
{
	struct access_mailbox mailbox;
	struct flag_change change = {.mode = FLAGS_ADD, .flags = FLAG_SEEN};
	struct flag_result flagged;
	struct expunge_result expunged;
	assert_null(access_open(op, alice, name_in(alice, "INBOX"), true, &mailbox, &status));
	assert_denied(access_change_flags(op, alice, &mailbox, &first, &change, &flagged));
	assert_denied(access_expunge(op, alice, &mailbox, NULL, true, &expunged));
	assert_denied(append(alice, "INBOX", 0, &mailbox));
}

static void each_flag_needs_its_right(void **state)
{
	static const struct {
		unsigned right;
		uint16_t flags;
	} cases[] = {{RIGHT_SEEN, FLAG_SEEN}, {RIGHT_DELETE_MAIL, FLAG_DELETED},
		{RIGHT_WRITE, FLAG_ANSWERED | FLAG_FLAGGED | FLAG_DRAFT}};
	uint16_t expected = 0;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct flag_result result;
		struct flag_change change = {.mode = FLAGS_ADD, .flags = cases[i].flags};
		struct access_mailbox mailbox = with("INBOX", RIGHTS_ALL & ~cases[i].right);
		assert_denied(access_change_flags(op, bob, &mailbox, &first, &change, &result));
		mailbox = with("INBOX", cases[i].right);
		change = (struct flag_change){.mode = FLAGS_REPLACE, .flags = FLAGS_ALL};
		assert_null(access_change_flags(op, bob, &mailbox, &first, &change, &result));
		expected |= cases[i].flags;
		assert_int_equal(flags_of_last("INBOX"), expected);
	}
}

static void insert_appends_with_the_permitted_flags(void **state)
{
	grant("INBOX", RIGHTS_ALL & ~RIGHT_INSERT);
	assert_denied(append(bob, "INBOX", 0, NULL));
	grant("INBOX", RIGHT_INSERT | RIGHT_SEEN);
	assert_null(append(bob, "INBOX", FLAGS_ALL, NULL));
	assert_int_equal(count_of(alice, "INBOX"), 2);
	assert_int_equal(flags_of_last("INBOX"), FLAG_SEEN);
}

static void expunge_removes_only_deleted_messages(void **state)
{
	struct expunge_result result;
	assert_null(append(alice, "INBOX", FLAG_DELETED, NULL));
	struct access_mailbox mailbox = with("INBOX", RIGHTS_ALL & ~RIGHT_EXPUNGE);
	assert_denied(access_expunge(op, bob, &mailbox, NULL, true, &result));
	mailbox = with("INBOX", RIGHT_EXPUNGE);
	assert_denied(access_expunge(op, bob, &mailbox, NULL, false, &result));
	assert_null(access_expunge(op, bob, &mailbox, NULL, true, &result));
	assert_int_equal(count_of(alice, "INBOX"), 1);
}

static void copy_move_and_replace_check_both_sides(void **state)
{
	struct copy_result result;
	struct access_mailbox own = find(bob, bob, "INBOX"), from = with("INBOX", 0),
			      sent = with("Sent", LR);
	assert_denied(access_copy(op, bob, &from, &first, &own, ACCESS_COPY_ALL, &result));
	from = with("INBOX", LR | RIGHT_INSERT | RIGHT_EXPUNGE);
	assert_denied(access_copy(op, bob, &from, &first, &sent, ACCESS_COPY_ALL, &result));
	assert_denied(access_copy(op, bob, &from, &first, &own, ACCESS_MOVE, &result));
	assert_denied(append(bob, "INBOX", 0, &from));
	assert_null(access_copy(op, bob, &from, &first, &own, ACCESS_COPY_ALL, &result));
	from = with("INBOX", LR | RIGHT_DELETE_MAIL | RIGHT_EXPUNGE);
	assert_null(access_copy(op, bob, &from, &first, &own, ACCESS_MOVE, &result));
	assert_int_equal(count_of(bob, "INBOX"), 2);
	assert_int_equal(count_of(alice, "INBOX"), 0);
}

static void create_depends_on_the_nearest_parent(void **state)
{
	struct mailbox_id id;
	bool use_is_denied;
	const struct access_name name = name_in(alice, "Archive/a/b");
	assert_kind(access_create(op, bob, name, 0, &id, &use_is_denied), ERR_NOT_FOUND);
	grant("Archive", RIGHTS_ALL & ~RIGHT_CREATE);
	assert_denied(access_create(op, bob, name, 0, &id, &use_is_denied));
	grant("Archive", RIGHT_CREATE);
	assert_denied(access_create(op, bob, name, SPECIAL_JUNK, &id, &use_is_denied));
	assert_true(use_is_denied);
	assert_null(access_create(op, bob, name, 0, &id, &use_is_denied));
	struct access_mailbox made = find(alice, alice, "Archive/a/b");
	assert_true(ID_EQUAL(made.id, id));
}

static void delete_and_rename_need_the_delete_right(void **state)
{
	const struct access_name to = name_in(alice, "Archive/old");
	struct access_mailbox mailbox = with("Sent", RIGHTS_ALL & ~RIGHT_DELETE);
	grant("Archive", RIGHT_LOOKUP | RIGHT_CREATE);
	assert_denied(access_delete(op, bob, &mailbox, SLICE("Sent")));
	assert_denied(access_rename(op, bob, &mailbox, SLICE("Sent"), to));
	mailbox = with("INBOX", RIGHT_DELETE);
	assert_denied(access_rename(op, bob, &mailbox, SLICE("INBOX"), to));
	mailbox = with("Sent", RIGHT_DELETE);
	assert_denied(access_rename(op, bob, &mailbox, SLICE("Sent"), name_in(alice, "INBOX/x")));
	assert_kind(
		access_rename(op, bob, &mailbox, SLICE("Sent"), name_in(bob, "x")), ERR_INVALID);
	assert_null(access_rename(op, bob, &mailbox, SLICE("Sent"), to));
	assert_null(access_delete(op, bob, &mailbox, to.path));
	assert_kind(access_find(op, alice, to, ACCESS_LIST, &mailbox, &status), ERR_NOT_FOUND);
}

static void administer_reads_and_changes_the_acl(void **state)
{
	const struct access_grantee self = {.name = BOB}, owner = {.name = ALICE},
				    anyone = {.name = SLICE("anyone")};
	struct acl acl;
	struct access_mailbox mailbox = with("INBOX", RIGHTS_ALL & ~RIGHT_ADMIN);
	assert_denied(access_get_acl(op, bob, &mailbox, &status, &acl));
	assert_denied(access_change_acl(op, bob, &mailbox, &status, self, ACL_ADD, RIGHT_ADMIN));
	mailbox = with("INBOX", RIGHT_ADMIN);
	assert_denied(access_change_acl(op, bob, &mailbox, &status, owner, ACL_REMOVE, RIGHT_READ));
	assert_denied(access_change_acl(op, bob, &mailbox, &status, anyone, ACL_ADD, RIGHT_READ));
	assert_null(access_change_acl(op, bob, &mailbox, &status, self, ACL_ADD, RIGHT_READ));
	mailbox = find(bob, alice, "INBOX");
	assert_null(access_get_acl(op, bob, &mailbox, &status, &acl));
	assert_int_equal(acl.count, 2);
	assert_int_equal(acl.entries[1].rights, LR | RIGHT_ADMIN);
}

static struct error *set_entry(
	struct principal who, const struct access_mailbox *mailbox, const char *name)
{
	const struct metadata_entry entry = {.name = slice_from_cstr(name), .value = SLICE("v")};
	struct metadata_change change = {.entries = &entry, .count = 1};
	return access_change_metadata(op, who, mailbox, &change);
}

static size_t entries_seen(struct principal who, const struct access_mailbox *mailbox)
{
	struct access_metadata metadata;
	assert_null(access_metadata_read(op, who, &metadata));
	assert_null(access_metadata_read_owner(op, who, mailbox->owner, &metadata));
	return access_metadata_of(&op->arena, &metadata, mailbox).count;
}

static void private_metadata_stays_private(void **state)
{
	metadata_limits =
		(struct metadata_limits){.value_bytes = 100, .entries = 10, .account_bytes = 1000};
	struct access_mailbox own = find(alice, alice, "INBOX"), mailbox = with("INBOX", 0);
	assert_denied(set_entry(alice, NULL, "/shared/a"));
	assert_null(set_entry(alice, &own, "/private/a"));
	assert_null(set_entry(alice, &own, "/shared/a"));
	assert_int_equal(entries_seen(bob, &mailbox), 0);
	assert_denied(set_entry(bob, &mailbox, "/private/b"));
	mailbox = with("INBOX", RIGHT_POST);
	assert_int_equal(entries_seen(bob, &mailbox), 1);
	assert_null(set_entry(bob, &mailbox, "/private/b"));
	assert_denied(set_entry(bob, &mailbox, "/shared/b"));
	mailbox = with("INBOX", RIGHT_WRITE);
	assert_null(set_entry(bob, &mailbox, "/shared/b"));
	assert_int_equal(entries_seen(bob, &mailbox), 3);
	assert_int_equal(entries_seen(alice, &own), 3);
}

static void quotas_are_set_by_their_administrators(void **state)
{
	const struct quota_limits limits = {.count = 7};
	const struct slice admin = BOB;
	struct access_quota_root root;
	struct quota quota;
	struct access_mailbox mailbox = with("INBOX", 0);
	assert_kind(access_find_quota_root(op, bob, ALICE, &root), ERR_NOT_FOUND);
	assert_denied(access_quota_root_of(op, bob, &mailbox, &root));
	assert_denied(access_set_quota(op, alice, ALICE, limits, &root));
	account_config.quota_admin = "postmaster";
	assert_null(alias_set(op, bob.accounts, SLICE("postmaster@example.org"), &admin, 1));
	assert_null(access_set_quota(op, bob, ALICE, limits, &root));
	assert_null(access_quota(op, bob, &root, &quota));
	assert_int_equal(quota.limit_count, 7);
}

static void an_own_bare_name_renames_nothing_in_another_account(void **state)
{
	struct mailbox_id id;
	bool use_is_denied;
	assert_null(access_create(op, alice, name_in(alice, "a/b"), 0, &id, &use_is_denied));
	assert_kind(access_rename_children(op, bob, name_in(bob, "a"), name_in(alice, "c")),
		ERR_INVALID);
	assert_true(ID_EQUAL(find(alice, alice, "a/b").id, id));
}

static void a_shared_entry_takes_no_private_one_into_the_owners_account(void **state)
{
	const struct metadata_entry entries[] = {
		{.name = SLICE("/shared/comment"), .value = SLICE("a")},
		{.name = SLICE("/private/comment"), .value = SLICE("b")},
	};
	struct metadata_change change = {.entries = entries, .count = ARRAY_SIZE(entries)};
	const struct access_mailbox inbox = with("INBOX", RIGHTS_ALL);
	struct metadata_list stored;
	assert_kind(access_change_metadata(op, bob, &inbox, &change), ERR_INVALID);
	assert_null(mailbox_metadata(op, mail.store, alice.account, &stored));
	assert_int_equal(stored.count, 0);
}

/* A move makes the account equal to the old server's, which would delete newer mail. */
static void a_move_writes_only_while_it_has_the_lock(void **state)
{
	AUTO_OP(earlier, "move");
	AUTO_OP(later, "move");
	const struct append_request request = {.account = bob.account,
		.path = SLICE("INBOX"),
		.content = SLICE("Subject: x\r\n\r\n")};
	struct append_result result;
	earlier.is_mover = later.is_mover = true;
	assert_null(account_lock(op, mail.store, bob.account));
	assert_null(account_claim(&earlier, mail.store, bob.account));
	assert_null(account_claim(&later, mail.store, bob.account));
	assert_kind(mailbox_append(&earlier, mail.store, &request, &result), ERR_CANCELLED);
	assert_null(mailbox_append(&later, mail.store, &request, &result));

	assert_null(account_unlock(op, mail.store, bob.account));
	assert_kind(account_claim(&later, mail.store, bob.account), ERR_INVALID);
	assert_kind(mailbox_append(&later, mail.store, &request, &result), ERR_CANCELLED);
	assert_int_equal(count_of(bob, "INBOX"), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(lookup_reveals_a_mailbox),
		TEST(read_opens_until_it_is_revoked),
		TEST(read_only_binds_the_owner_too),
		TEST(each_flag_needs_its_right),
		TEST(insert_appends_with_the_permitted_flags),
		TEST(expunge_removes_only_deleted_messages),
		TEST(copy_move_and_replace_check_both_sides),
		TEST(create_depends_on_the_nearest_parent),
		TEST(delete_and_rename_need_the_delete_right),
		TEST(administer_reads_and_changes_the_acl),
		TEST(private_metadata_stays_private),
		TEST(quotas_are_set_by_their_administrators),
		TEST(an_own_bare_name_renames_nothing_in_another_account),
		TEST(a_shared_entry_takes_no_private_one_into_the_owners_account),
		TEST(a_move_writes_only_while_it_has_the_lock),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
