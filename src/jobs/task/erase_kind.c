/* The task `erase` visits all accounts, and then all user records. The cursor's first byte is the
 * current phase. */

#include "node/clock_guard.h"
#include "jobs/task/erase_kind.h"

#include "jobs/lifecycle/erase.h"
#include "storage/schema/directory.h"
#include "users/directory/account.h"

#define USERS_PER_STEP 100
#define ROWS_PER_ACCOUNT 10

enum { ACCOUNTS, JOURNAL_ENTRIES, ERASED_USERS, FAILED };
const char *const task_erase_counts[] = {
	"accounts", "journal_entries", "erased_users", "failed", NULL};

enum phase { IN_ACCOUNTS, IN_USERS };

static void advance(struct task_run *run, enum phase phase, struct slice key, size_t rows_read)
{
	run->cursor.len = 0;
	buf_u8(&run->cursor, (uint8_t)phase);
	buf_append(&run->cursor, key);
	if (run->pace)
		(void)run->pace(run->pace_context, rows_read);
}

static struct error *erase_in_next_account(struct op *op, struct task_run *run, struct slice after)
{
	struct task_account next;
	struct erasure erased = {0};
	TRY(task_next_account(op, run, after, &next));
	if (next.found && next.is_here) {
		TRY(task_account_failed(op, run, &next,
			erase_account(op, run->store, run->search, next.account, &erased),
			&run->counts[FAILED]));
		run->counts[ACCOUNTS]++;
	}
	run->counts[JOURNAL_ENTRIES] += erased.journal_entries;
	run->counts[ERASED_USERS] += erased.is_removed_user;
	advance(run, next.found ? IN_ACCOUNTS : IN_USERS, next.key,
		ROWS_PER_ACCOUNT + erased.journal_entries + erased.other_rows);
	return NULL;
}

static struct error *erase_in_next_users(
	struct op *op, struct task_run *run, struct slice after, bool *ret_more)
{
	struct slice *names;
	size_t count;
	TRY(engine_partitions(mail_store_engine(run->store), op, &user_table, after, USERS_PER_STEP,
		&names, &count));
	for (size_t i = 0; i < count; i++)
		TRY(task_account_failed(op, run, &(struct task_account){.address = names[i]},
			user_erase_remains(op, run->accounts, names[i]), &run->counts[FAILED]));
	*ret_more = count > 0;
	if (count)
		advance(run, IN_USERS, names[count - 1], count);
	return NULL;
}

struct error *task_erase_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	if (!clock_is_trusted())
		return op_fail(op, ERR_INVALID, "the clock has jumped; see holdfastctl health");
	*ret_more = true;
	if (cursor.rest.len && reader_u8(&cursor) == IN_USERS)
		return erase_in_next_users(op, run, cursor.rest, ret_more);
	return erase_in_next_account(op, run, cursor.rest);
}
