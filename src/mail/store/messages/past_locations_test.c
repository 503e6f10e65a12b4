#include "mail/store/messages/past_locations.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

static bool is_atomic;

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	mail_world_open(w, memory_engine_new(is_atomic), NULL, 0);
	mail_world_make_account(w, SLICE("alice@example.org"));
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

static struct message_id given_in_junk(struct mail_world *w)
{
	struct append_result result;
	struct append_request request = {.account = w->account,
		.path = SLICE("Junk"),
		.content = SLICE("Subject: Hello\r\n\r\n"),
		.flags = FLAG_DELETED};
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return result.message;
}

/* Returns the MODSEQ of the copy. */
static uint64_t when_copied_to(struct mail_world *w, const char *path)
{
	struct copy_result result = {0};
	struct uid_set all = {.arena = &w->op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(mailbox_copy(&w->op, w->store, w->account, mail_world_status(w, "Junk").id,
		&all, mail_world_status(w, path).id, &result));

	struct account_static state;
	assert_null(commit_read_state(&w->op, w->store->commit, w->account, &state));
	return state.modseq;
}

static void then_it_was_only_in_junk(struct mail_world *w, struct message_id id, uint64_t modseq)
{
	struct past_locations *past;
	struct uuid *mailboxes;
	size_t count;
	assert_null(past_locations_open(&w->op, w->store, w->account, &past));
	assert_null(past_locations_find(&w->op, past, id, modseq, &mailboxes, &count));
	past_locations_close(past);

	assert_int_equal(count, 1);
	assert_true(uuid_equal(mailboxes[0], mail_world_status(w, "Junk").id.uuid));
}

static void the_source_of_a_copy_is_found_but_no_later_location(void **state)
{
	struct mail_world *w = *state;
	struct message_id id = given_in_junk(w);
	uint64_t modseq = when_copied_to(w, "INBOX");
	when_copied_to(w, "Archive");
	assert_int_equal(mail_world_locations(w, id), is_atomic ? 3 : 0);
	then_it_was_only_in_junk(w, id, modseq);

	assert_null(commit_apply_now(&w->op, w->store->commit, w->account));
	then_it_was_only_in_junk(w, id, modseq);
}

static void the_source_is_found_after_its_expunge(void **state)
{
	struct mail_world *w = *state;
	struct expunge_result result;
	struct message_id id = given_in_junk(w);
	uint64_t modseq = when_copied_to(w, "INBOX");
	assert_null(mailbox_expunge(&w->op, w->store, w->account, mail_world_status(w, "Junk").id,
		NULL, false, &result));
	then_it_was_only_in_junk(w, id, modseq);

	assert_null(commit_apply_now(&w->op, w->store->commit, w->account));
	then_it_was_only_in_junk(w, id, modseq);
}

#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCENARIO(the_source_of_a_copy_is_found_but_no_later_location),
		SCENARIO(the_source_is_found_after_its_expunge),
	};
	int failed = cmocka_run_group_tests_name("weak", tests, NULL, NULL);

	is_atomic = true;
	return failed + cmocka_run_group_tests_name("atomic", tests, NULL, NULL);
}
