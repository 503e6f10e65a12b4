#include "programs/holdfastd/blank_store.h"

#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/clock.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/storage.h"
#include "storage/schema/directory.h"

#define TIMEOUT_NS (3 * NS_PER_S)
#define WAYS_OUT                                                                                 \
	"or run `holdfastctl restore`. To begin again without the old mail, remove the setting " \
	"store_exists"
#define BLANK                                                                                    \
	"the store has no user and no domain, so mail is deferred; mount its volume, restore a " \
	"backup, or add the first user"

static atomic_bool is_in_use, has_deferred;

struct error *blank_store_check_directory(struct op *op)
{
	const char *mark = arena_printf(&op->arena, "%s/" DATA_ROWS "/CURRENT", app_config.data);
	if (!app_config.store_exists || strcmp(storage_engine_name(), "rocksdb") != 0 ||
		access(mark, F_OK) == 0 || errno != ENOENT)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"%s has no store, and a new one would reject all mail. Mount its volume, " WAYS_OUT,
		app_config.data);
}

static size_t count_listed_domains(void)
{
	struct slice rest = slice_from_cstr(app_config.domains), item;
	size_t count = 0;
	while (slice_split(&rest, ',', &item))
		count += slice_trim(item).len > 0;
	return count;
}

/* Sets is_in_use if the store has a user, an alias or a domain. The domains of the setting
 * `domains` do not count, because each start creates them. */
static struct error *look(struct op *op, struct engine *engine)
{
	const struct table *const tables[] = {&user_table, &alias_table, &domain_table};
	for (size_t i = 0; i < ARRAY_SIZE(tables) && !is_in_use; i++) {
		const size_t given = tables[i] == &domain_table ? count_listed_domains() : 0;
		struct slice *names;
		size_t count;
		TRY(engine_partitions(
			engine, op, tables[i], SLICE_NONE, given + 1, &names, &count));
		if (count > given)
			is_in_use = true;
	}
	return NULL;
}

/* A damaged store does not count as blank. That is safe, because the store is checked again before
 * any mail is refused as unknown. */
struct error *blank_store_check(struct op *op, struct engine *engine)
{
	if (!app_config.store_exists)
		return NULL;
	AUTO_OP(read, "store check");
	read.deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	const struct error *err = look(&read, engine);
	if (err && err->kind != ERR_CORRUPT)
		return op_error_copy(op, err);
	if (err || is_in_use)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the store is empty, and would reject all mail. Mount its volume, correct the "
		"database's settings, " WAYS_OUT);
}

struct error *blank_store_confirm_refusal(struct op *op, struct engine *engine)
{
	TRY(look(op, engine));
	if (is_in_use)
		return NULL;
	has_deferred = true;
	return op_fail(op, ERR_UNAVAILABLE, BLANK);
}

const char *blank_store_finding(struct op *op, struct engine *engine)
{
	return has_deferred && !look(op, engine) && !is_in_use ? BLANK : NULL;
}
