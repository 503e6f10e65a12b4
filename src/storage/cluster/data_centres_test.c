/* Data centres that are added and retired, on the model engine. */

#include "testing/test.h"

#include "storage/cluster/data_centres.h"
#include "storage/consistency/levels.h"
#include "storage/engine/site_orders.h"
#include "testing/engine_model.h"

static const struct slice names[] = {SLICE_INIT("dc1"), SLICE_INIT("dc2")};
static struct op op;
static struct model *model;
static struct engine *engines[2];

static int set_up(void **state)
{
	const struct levels_config config = {
		.kinds = {{LEVEL_LOCAL_QUORUM}, {LEVEL_EACH_QUORUM}, {LEVEL_EACH_QUORUM}},
		.serial = LEVEL_LOCAL_SERIAL,
		.attempt_timeout_ms = 5000};
	op_init(&op, "test");
	model = model_new(2, 3, 1);
	for (unsigned i = 0; i < 2; i++)
		engines[i] = levels_engine_new(model_store_new(model, i), &config);
	return 0;
}

static int tear_down(void **state)
{
	engine_close(engines[0]);
	engine_close(engines[1]);
	model_free(model);
	op_done(&op);
	return 0;
}

static struct sites *start_with_both(unsigned site)
{
	assert_null(sites_open(&op, engines[site], names[site], names, 2));
	return engines[site]->sites;
}

static void the_initial_data_centres_start_in_service(void **state)
{
	assert_true(sites_are_settled(start_with_both(0)));
	assert_true(sites_are_settled(start_with_both(1)));
}

static void a_new_data_centre_is_not_in_until_it_rejoins(void **state)
{
	const char *via, *warning;
	assert_null(sites_open(&op, engines[0], names[0], names, 1));
	assert_false(sites_lack_local_rows(start_with_both(0), &via));
	assert_true(sites_lack_local_rows(start_with_both(1), &via));
	assert_non_null(data_centre_drain(&op, engines[0], names[0], names[1]));

	assert_null(data_centre_rejoin(&op, engines[0], names[1], true, &warning));
	assert_true(sites_are_settled(start_with_both(1)));
	assert_null(data_centre_drain(&op, engines[0], names[0], names[1]));
}

static void the_last_data_centre_is_alone_again(void **state)
{
	start_with_both(1);
	assert_false(site_is_alone(engines[1]));
	assert_null(sites_open(&op, engines[1], names[1], names + 1, 1));
	assert_true(site_is_alone(engines[1]));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(the_initial_data_centres_start_in_service),
		TEST(a_new_data_centre_is_not_in_until_it_rejoins),
		TEST(the_last_data_centre_is_alone_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
