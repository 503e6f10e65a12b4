/* Maildrops on the model of two data centres: cuts, convergence without hints, and collection. */

#include "mail/maildrop/internal.h"

#include "storage/consistency/levels.h"
#include "storage/engine/site_orders.h"
#include "mail/gc/gc.h"
#include "testing/engine_memory.h"
#include "testing/engine_model.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

#define HOUR_US (3600 * US_PER_S)
#define GRACE_US (24 * HOUR_US)

struct node {
	struct mail_world w;
	struct maildrops *drops;
};

struct world {
	struct model *model;
	struct engine *objects; /* an object store that both data centres see; NULL: none */
	struct node one, two;
	struct account_id account;
	uint64_t limit_count;
};

static struct error *limits(struct op *op, void *context, struct account_id account,
	struct slice address, uint64_t *ret_bytes, uint64_t *ret_count)
{
	assert_true(slice_equal(address, SLICE("alice@example.org")));
	*ret_bytes = 0;
	*ret_count = ((struct world *)context)->limit_count;
	return NULL;
}

static void open_node(struct world *world, struct node *node, unsigned centre)
{
	const struct slice names[] = {SLICE("dc1"), SLICE("dc2")};
	const struct levels_config levels = {
		.kinds = {[FALLBACK_READ] = {LEVEL_LOCAL_QUORUM, LEVEL_NONE},
			[FALLBACK_WRITE] = {LEVEL_EACH_QUORUM, LEVEL_LOCAL_QUORUM},
			[FALLBACK_DELETE] = {LEVEL_EACH_QUORUM, LEVEL_LOCAL_QUORUM}},
		.serial = LEVEL_LOCAL_SERIAL,
		.attempt_timeout_ms = 700,
		.node_id = uuid_v7()};
	AUTO_OP(op, "open");
	struct engine *engine = levels_engine_new(model_store_new(world->model, centre), &levels);
	assert_null(sites_open(&op, engine, names[centre], names, ARRAY_SIZE(names)));
	mail_world_open(
		&node->w, engine, world->objects ? blob_engine_new(world->objects) : NULL, 0);
	mail_store_set_quota(node->w.store, limits, world);
	node->drops = maildrops_new(node->w.store, true);
}

static struct world *open_world(struct engine *objects)
{
	struct world *world = HEAP_NEW(struct world);
	world->model = model_new(2, 3, 1);
	world->objects = objects;
	open_node(world, &world->one, 0);
	open_node(world, &world->two, 1);
	world->account.uuid = uuid_v7();
	assert_null(maildrop_create(
		&world->one.w.op, world->one.drops, world->account, SLICE("alice@example.org")));
	return world;
}

static int set_up(void **state)
{
	*state = open_world(NULL);
	return 0;
}

static int set_up_with_objects(void **state)
{
	*state = open_world(memory_engine_new(true));
	return 0;
}

static int tear_down(void **state)
{
	struct world *world = *state;
	maildrops_free(world->one.drops);
	maildrops_free(world->two.drops);
	mail_world_close(&world->one.w);
	mail_world_close(&world->two.w);
	engine_close(world->objects);
	model_free(world->model);
	free(world);
	clock_set_skew_us(0);
	return 0;
}

/* Ids never go back in time within a process, so each test starts where the last id was made. */
static void advance(uint64_t duration_us)
{
	uint64_t from_us = MAX_OF(clock_realtime_us(), uuid_made_at_us(uuid_v7()));
	clock_set_skew_us(0);
	clock_set_skew_us((int64_t)(from_us + duration_us - clock_realtime_us()));
}

/* The hints are lost. */
static void heal(struct world *world)
{
	model_drop_late(world->model);
	model_set_cut(world->model, false);
	assert_null(sites_refresh(&world->one.w.op, world->one.w.engine));
	assert_null(sites_refresh(&world->two.w.op, world->two.w.engine));
}

static struct error *try_deliver(struct world *world, struct node *node, const char *content,
	char key, struct append_result *ret_result)
{
	char once_key[IDEMPOTENCY_KEY_SIZE] = {key};
	const struct append_request request = {.account = world->account,
		.content = slice_from_cstr(content),
		.once_key = slice_of(once_key, key ? sizeof(once_key) : 0)};
	return maildrop_deliver(&node->w.op, node->drops, &request, ret_result);
}

static struct maildrop_item deliver(
	struct world *world, struct node *node, const char *content, char key)
{
	struct append_result result;
	assert_null(try_deliver(world, node, content, key, &result));
	return (struct maildrop_item){result.message, strlen(content)};
}

static void delete_item(struct world *world, struct node *node, struct maildrop_item item)
{
	assert_null(maildrop_delete(&node->w.op, node->drops, world->account, &item, 1));
}

static struct maildrop_listing list(struct world *world, struct node *node)
{
	struct maildrop_listing listing;
	assert_null(maildrop_list(&node->w.op, node->drops, world->account, &listing));
	return listing;
}

static struct error *read_item(struct node *node, struct maildrop_item item, struct slice *ret)
{
	const struct message message = maildrop_message_of(item);
	return message_content(&node->w.op, node->w.store, &message, 0, SIZE_MAX, ret);
}

/* The contents of all listed messages, joined. */
static const char *contents(struct world *world, struct node *node)
{
	struct maildrop_listing listing = list(world, node);
	struct buf all = buf_in(&node->w.op.arena);
	for (size_t i = 0; i < listing.count; i++) {
		struct slice content;
		assert_null(read_item(node, listing.items[i], &content));
		assert_int_equal(content.len, listing.items[i].size);
		buf_append(&all, content);
	}
	return arena_cstr(&node->w.op.arena, buf_as_slice(&all));
}

static size_t reclaim(struct node *node)
{
	size_t removed;
	assert_null(mail_store_collect_garbage(
		&node->w.op, node->w.store, GRACE_US, NULL, NULL, &removed));
	return removed;
}

static size_t collect_and_reclaim(struct node *node)
{
	assert_null(maildrops_collect(&node->w.op, node->drops, NULL, NULL));
	return reclaim(node);
}

static void both_sides_work_during_a_cut_and_converge_without_hints(void **state)
{
	struct world *world = *state;
	struct node *one = &world->one, *two = &world->two;
	struct maildrop_item a = deliver(world, one, "a", 0), b = deliver(world, two, "b", 0);
	model_set_cut(world->model, true);
	struct maildrop_item c = deliver(world, one, "c", 0), d = deliver(world, two, "d", 0);
	delete_item(world, one, a);
	delete_item(world, two, b);
	assert_string_equal(contents(world, one), "bc");
	assert_string_equal(contents(world, two), "ad");
	assert_true(list(world, one).is_local);
	heal(world);
	for (struct node *node = one; node <= two; node++) {
		struct maildrop_listing listing = list(world, node);
		assert_false(listing.is_local);
		assert_string_equal(contents(world, node), "cd");
		assert_true(ID_EQUAL(listing.items[0].id, c.id));
		assert_true(ID_EQUAL(listing.items[1].id, d.id));
	}
}

static void content_behind_a_cut_is_a_temporary_failure(void **state)
{
	struct world *world = *state;
	struct slice content;
	model_set_cut(world->model, true);
	struct maildrop_item item = deliver(world, &world->one, "a", 0);
	heal(world);
	assert_int_equal(list(world, &world->two).count, 1);
	model_set_cut(world->model, true);
	assert_int_equal(list(world, &world->two).count, 1); /* the listing has repaired the row */
	struct error *err = read_item(&world->two, item, &content);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	heal(world);
	assert_string_equal(contents(world, &world->two), "a");
}

static void a_retry_is_stored_once_where_its_key_is_visible(void **state)
{
	struct world *world = *state;
	struct maildrop_item first = deliver(world, &world->one, "a", 'a');
	assert_true(ID_EQUAL(deliver(world, &world->two, "a", 'a').id, first.id));
	model_set_cut(world->model, true);
	deliver(world, &world->one, "b", 'b');
	deliver(world, &world->one, "b", 'b');
	assert_string_equal(contents(world, &world->one), "ab");
	deliver(world, &world->two, "b", 'b');
	heal(world);
	assert_string_equal(contents(world, &world->one), "abb");
}

static void a_delete_of_several_batches_takes_exactly_its_messages(void **state)
{
	enum { DELETED = 110 }; /* a batch has 100 */
	struct world *world = *state;
	struct node *one = &world->one;
	struct maildrop_item items[DELETED + 1];
	advance(0);
	for (size_t i = 0; i <= DELETED; i++)
		items[i] = deliver(world, one, i < DELETED ? "deleted" : "kept", 0);
	assert_null(maildrop_delete(&one->w.op, one->drops, world->account, items, DELETED));
	assert_string_equal(contents(world, one), "kept");

	assert_int_equal(collect_and_reclaim(one), 0);
	advance(GRACE_US + HOUR_US);
	assert_int_equal(collect_and_reclaim(one), DELETED);
	assert_string_equal(contents(world, &world->two), "kept");
}

/* A delivery records the week. The listed messages are rows without content, and each has its
 * position as its size. */
static void a_week_of_several_pages_lists_each_message_once(void **state)
{
	enum { COUNT = 5002 }; /* A page has 5,000 rows. */
	struct world *world = *state;
	struct mail_world *w = &world->one.w;
	struct arena *arena = &w->op.arena;
	advance(0);
	const struct maildrop_item first = deliver(world, &world->one, "a", 0);
	const struct slice week = key_maildrop_messages(arena, world->account, week_of(first.id));
	delete_item(world, &world->one, first);

	struct mutations rows = {.arena = arena};
	for (size_t i = 0; i < COUNT; i++) {
		struct uuid id = first.id.uuid;
		id.bytes[13] ^= 1; /* No id may be that of the deleted message. */
		id.bytes[14] = (uint8_t)(i >> 8);
		id.bytes[15] = (uint8_t)i;
		mutations_put(&rows, &maildrop_message_table, week, key_id_row(arena, 0, id),
			row_encode_in(arena, &maildrop_message_row, &(struct maildrop_message){i}),
			1);
	}
	assert_null(engine_write(w->engine, &w->op, rows.items, rows.count, DURABLE));

	const struct maildrop_listing listing = list(world, &world->one);
	assert_int_equal(listing.count, COUNT);
	for (size_t i = 0; i < COUNT; i++)
		assert_int_equal(listing.items[i].size, i);
}

static void content_goes_a_grace_period_after_the_delete_is_everywhere(void **state)
{
	struct world *world = *state;
	struct node *one = &world->one, *two = &world->two;
	struct slice content;
	advance(0);
	struct maildrop_item a = deliver(world, one, "a", 0);
	deliver(world, one, "b", 0);
	model_set_cut(world->model, true);
	delete_item(world, one, a);
	for (int round = 0; round < 2; round++) {
		struct error *err = maildrops_collect(&one->w.op, one->drops, NULL, NULL);
		assert_true(!err || err->kind == ERR_UNAVAILABLE || err->kind == ERR_UNCERTAIN);
		advance(2 * GRACE_US);
	}
	assert_string_equal(contents(world, two), "ab");
	heal(world);
	assert_int_equal(collect_and_reclaim(one), 0);
	/* No listing has repaired it. */
	model_set_cut(world->model, true);
	assert_string_equal(contents(world, two), "b");
	heal(world);
	advance(GRACE_US - HOUR_US);
	assert_int_equal(collect_and_reclaim(one), 0);
	assert_null(read_item(two, a, &content));
	advance(2 * HOUR_US);
	assert_int_equal(collect_and_reclaim(one), 1);
	assert_non_null(read_item(one, a, &content));
	assert_string_equal(contents(world, two), "b");
}

static void a_delete_wins_although_its_clock_is_behind(void **state)
{
	struct world *world = *state;
	advance(HOUR_US);
	struct maildrop_item item = deliver(world, &world->one, "a", 0);
	clock_set_skew_us(0);
	delete_item(world, &world->two, item);
	assert_int_equal(list(world, &world->one).count, 0);
}

static void content_held_only_in_the_other_data_centre_is_no_orphan(void **state)
{
	struct world *world = *state;
	struct node *two = &world->two;
	struct audit_report report;
	advance(0);
	model_set_cut(world->model, true);
	deliver(world, &world->one, "a", 0);
	advance(2 * GRACE_US);
	assert_non_null(mail_store_collect_orphans(&two->w.op, two->w.store, GRACE_US, &report));
	heal(world);
	assert_null(mail_store_collect_orphans(&two->w.op, two->w.store, GRACE_US, &report));
	assert_int_equal(report.live, 1);
	assert_int_equal(report.orphaned + report.left, 0);
	assert_null(mail_store_audit(&two->w.op, two->w.store, &report));
	assert_int_equal(report.orphaned + report.suspect, 0);
	advance(2 * GRACE_US);
	assert_int_equal(collect_and_reclaim(two), 0);
	assert_string_equal(contents(world, two), "a");
}

static size_t week_rows(struct world *world)
{
	struct engine_rows rows;
	struct op *op = &world->one.w.op;
	assert_null(engine_scan(world->one.w.engine, op, &maildrop_table, ID_SLICE(world->account),
		key_kind_row(&op->arena, MAILDROP_WEEK), SLICE_NONE, SIZE_MAX, false,
		READ_EVERYWHERE, &rows));
	return rows.count;
}

static void a_week_is_forgotten_only_when_it_is_over_and_empty_everywhere(void **state)
{
	struct world *world = *state;
	struct node *one = &world->one, *two = &world->two;
	advance(WEEK_US);
	delete_item(world, one, deliver(world, one, "a", 0));
	assert_int_equal(list(world, one).count, 0);
	assert_int_equal(week_rows(world), 1);
	model_set_cut(world->model, true);
	struct maildrop_item b = deliver(world, one, "b", 0);
	advance(2 * WEEK_US);
	assert_int_equal(list(world, two).count, 0);
	deliver(world, two, "c", 0);
	heal(world);
	assert_string_equal(contents(world, two), "bc");
	delete_item(world, two, b);
	assert_string_equal(contents(world, two), "c");
	assert_int_equal(week_rows(world), 1);
}

static void the_quota_counts_what_the_data_centre_can_see(void **state)
{
	struct world *world = *state;
	struct append_result result;
	world->limit_count = 2;
	struct maildrop_item a = deliver(world, &world->one, "a", 'a');
	model_set_cut(world->model, true);
	deliver(world, &world->one, "b", 0);
	struct maildrop_item c = deliver(world, &world->two, "c", 0);
	assert_int_equal(try_deliver(world, &world->one, "d", 0, &result)->kind, ERR_LIMIT);
	assert_true(ID_EQUAL(deliver(world, &world->one, "a", 'a').id, a.id));
	delete_item(world, &world->two, a);
	delete_item(world, &world->two, c);
	heal(world);
	deliver(world, &world->one, "d", 0);
	assert_string_equal(contents(world, &world->two), "bd");
}

static void removing_an_account_removes_its_mail_in_every_data_centre(void **state)
{
	struct world *world = *state;
	struct node *one = &world->one, *two = &world->two;
	const struct slice address = SLICE("alice@example.org");
	struct append_result result;
	advance(0);
	deliver(world, one, "a", 0);
	model_set_cut(world->model, true);
	deliver(world, two, "b", 0);
	assert_non_null(maildrop_remove(&one->w.op, one->drops, world->account, address));
	heal(world);
	assert_null(maildrop_remove(&one->w.op, one->drops, world->account, address));
	assert_int_equal(try_deliver(world, two, "c", 0, &result)->kind, ERR_NOT_FOUND);
	assert_int_equal(week_rows(world), 0);
	assert_int_equal(collect_and_reclaim(one), 0);
	advance(GRACE_US + HOUR_US);
	assert_int_equal(collect_and_reclaim(one), 2);
}

/* Whatever fails, an acknowledged message is listed, and a listed message has its content. */
static void lost_requests_lose_no_acknowledged_mail(void **state)
{
	struct world *world = *state;
	struct audit_report report;
	bool is_acknowledged[60];
	size_t failures = 0;
	advance(0);
	model_set_rates(world->model, &(struct model_rates){.lost = 150, .unheard = 100});
	for (size_t i = 0; i < ARRAY_SIZE(is_acknowledged); i++) {
		const char content[] = {(char)('A' + i), '\0'};
		struct append_result result;
		is_acknowledged[i] = !try_deliver(
			world, i % 2 ? &world->one : &world->two, content, content[0], &result);
		failures += !is_acknowledged[i];
	}
	assert_in_range(failures, 1, ARRAY_SIZE(is_acknowledged) - 10);
	model_set_rates(world->model, &(struct model_rates){0});
	heal(world);
	for (int round = 0; round < 2; round++) {
		advance(2 * GRACE_US);
		collect_and_reclaim(&world->two);
		assert_null(mail_store_collect_orphans(
			&world->two.w.op, world->two.w.store, GRACE_US, &report));
	}
	const char *all = contents(world, &world->two);
	for (size_t i = 0; i < ARRAY_SIZE(is_acknowledged); i++)
		assert_true(!is_acknowledged[i] || strchr(all, (int)('A' + i)));
}

static void content_that_may_have_been_collected_meanwhile_is_not_acknowledged(void **state)
{
	struct world *world = *state;
	struct append_result result;
	const uint64_t usual_ms = commit_settings.content_age_ms;
	commit_settings.content_age_ms = 0;
	const struct error *err = try_deliver(world, &world->one, "a", 'k', &result);
	commit_settings.content_age_ms = usual_ms;
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_TIMEOUT);
	assert_string_equal(contents(world, &world->one), "");

	deliver(world, &world->one, "a", 'k');
	assert_string_equal(contents(world, &world->one), "a");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(both_sides_work_during_a_cut_and_converge_without_hints),
		TEST(content_behind_a_cut_is_a_temporary_failure),
		TEST(a_retry_is_stored_once_where_its_key_is_visible),
		TEST(the_quota_counts_what_the_data_centre_can_see),
		TEST(a_delete_wins_although_its_clock_is_behind),
		TEST(a_delete_of_several_batches_takes_exactly_its_messages),
		TEST(a_week_of_several_pages_lists_each_message_once),
		TEST(content_goes_a_grace_period_after_the_delete_is_everywhere),
		cmocka_unit_test_setup_teardown(
			content_held_only_in_the_other_data_centre_is_no_orphan,
			set_up_with_objects, tear_down),
		TEST(a_week_is_forgotten_only_when_it_is_over_and_empty_everywhere),
		TEST(removing_an_account_removes_its_mail_in_every_data_centre),
		TEST(lost_requests_lose_no_acknowledged_mail),
		TEST(content_that_may_have_been_collected_meanwhile_is_not_acknowledged),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
