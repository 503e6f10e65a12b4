#include "programs/runtime/memory_plan.h"

#include <sys/stat.h>

#include "base/memory.h"
#include "mta/envelope/smtp_config.h"
#include "programs/runtime/all_settings.h"
#include "storage/commit/cache.h"
#include "storage/engine/rocksdb/rocksdb.h"
#include "testing/scratch.h"
#include "testing/test.h"

static const char *put(struct op *op, const char *name, const char *text)
{
	char *path = arena_printf(&op->arena, "%s/%s", scratch_folder(), name);
	mkdir(arena_cstr(&op->arena, slice_of(path, (size_t)(strrchr(path, '/') - path))), 0700);
	FILE *file = fopen(path, "we");
	assert_non_null(file);
	fputs(text, file);
	assert_int_equal(fclose(file), 0);
	return path;
}

static void given_settings(const char *text)
{
	AUTO_OP(op, "test");
	struct config *config = server_config_new();
	assert_null(config_load(&op, config, put(&op, "holdfast.conf", text)));
	assert_null(memory_plan_make(&op, config));
	config_free(config);
}

static void only_what_is_not_set_follows_the_limit(void **state)
{
	given_settings("memory:\n  limit: 512 MiB\nrocksdb:\n  cache: 100 MiB\n");
	assert_int_equal(rocksdb_limits.cache_bytes, MIB(100));
	assert_int_equal(rocksdb_limits.write_buffer_bytes, MIB(16));
	assert_int_equal(commit_cache_bytes, MIB(32));
	assert_int_equal(smtp_config.memory_budget, MIB(128));
	assert_int_equal(memory_ceiling_bytes, MIB(400));
}

static void there_is_a_limit_by_default(void **state)
{
	given_settings("memory:\n  limit: none\n");
	assert_int_equal(smtp_config.memory_budget, MIB(1024));
	assert_int_equal(memory_ceiling_bytes, 0);
	given_settings("");
	assert_true(memory_ceiling_bytes >= MIB(400));
}

static void the_lowest_cgroup_limit_on_the_way_up_counts(void **state)
{
	AUTO_OP(op, "test");
	put(&op, "mail.slice/memory.max", "5000\n");
	put(&op, "mail.slice/unit/memory.max", "max\n");
	put(&op, "memory/memory.limit_in_bytes", "7000\n");
	assert_int_equal(
		cgroup_memory_limit(&op, scratch_folder(), SLICE("0::/mail.slice/unit\n")), 5000);
	assert_int_equal(cgroup_memory_limit(&op, scratch_folder(),
				 SLICE("4:memory:/host/pod\n1:cpu:/mail.slice\n")),
		7000);
	assert_int_equal(
		cgroup_memory_limit(&op, scratch_folder(), SLICE("0::/\nrubbish")), UINT64_MAX);
}

static void exempt_work_passes_the_ceiling(void **state)
{
	AUTO_OP(op, "test");
	given_settings("memory:\n  per_operation: 1 MiB\n");
	struct arena_mark mark = arena_mark(&op.arena);
	arena_alloc_raw(&op.arena, MIB(2));
	{
		MEMORY_EXEMPT();
		assert_null(memory_check(&op));
	}
	assert_true(error_is_temporary(memory_check(&op)));
	arena_release(&op.arena, mark);
	assert_null(memory_check(&op));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_what_is_not_set_follows_the_limit),
		cmocka_unit_test(there_is_a_limit_by_default),
		cmocka_unit_test(the_lowest_cgroup_limit_on_the_way_up_counts),
		cmocka_unit_test(exempt_work_passes_the_ceiling),
	};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);
	return failed + scratch_remove();
}
