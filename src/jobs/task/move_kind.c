/* Applies an action of migrate/move/move.h to one user in each step. */

#include "jobs/task/move_kind.h"

#include "jobs/migrate/move/move.h"
#include "jobs/task/task_private.h"

#define USERS_AT_ONCE 500
#define ADDRESSES_SHOWN 20

enum { USERS, SKIPPED, ADDED, BYTES, DIFFERENCES, FAILED };
const char *const task_move_counts[] = {
	"users", "skipped", "added", "bytes", "differences", "failed", NULL};

static relay_check check_relay;
static void *relay_context;

void task_move_set_relay_check(relay_check check, void *context)
{
	check_relay = check;
	relay_context = context;
}

static bool pace(void *context, size_t messages)
{
	const struct task_run *run = context;
	return !run->pace || run->pace(run->pace_context, messages);
}

static bool goes_on(void *context)
{
	return pace(context, 0);
}

static void report_finding(void *context, struct slice line)
{
	task_add_finding(context, line);
}

static void report_error(
	struct op *op, struct task_run *run, struct slice address, const struct error *err)
{
	task_add_finding(run, slice_printf(&op->arena, SLICE_FMT ": %s", SLICE_ARG(address),
				      error_chain(&op->arena, err)));
}

/* A failure is not retried: each attempt may lock the user out, and other users are waiting. */
static struct error *act_on_user(
	struct op *op, struct task_run *run, struct slice address, struct move_order order)
{
	struct move_request request = {.config = {.store = run->store,
					       .accounts = run->accounts,
					       .goes_on = goes_on,
					       .pace = pace,
					       .context = run},
		.address = address,
		.order = order,
		.room = TASK_FINDINGS_BYTES - run->findings.len,
		.is_of_domain = !slice_equal(address, run->task->subject)};
	struct import_report report = {.tell = report_finding, .context = run};
	struct error *err = move_user(op, &request, &report);
	struct error *relaying = NULL;
	/* A dry run that stopped at differences has still shown that the old server knows the
	 * user. */
	if (order.action == MOVE_DRY_RUN && !request.is_skipped &&
		(!err || request.has_stopped_at_differences))
		relaying = check_relay(op, relay_context, address);
	if ((err || relaying) && !goes_on(run))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");
	if (err)
		report_error(op, run, address, err);
	if (relaying)
		report_error(op, run, address, relaying);
	run->counts[err || relaying ? FAILED : request.is_skipped ? SKIPPED : USERS]++;
	run->counts[ADDED] += report.counts[IMPORT_ADDED];
	run->counts[BYTES] += report.counts[IMPORT_BYTES];
	run->counts[DIFFERENCES] += report.counts[IMPORT_DIFFERENCES];
	/* If the old server does not answer, the dry run of a domain stops, because every other
	 * user would wait for the same timeout. */
	if (relaying && relaying->kind == ERR_UNAVAILABLE && request.is_of_domain)
		return op_fail(op, ERR_INVALID,
			"the dry run has stopped; correct move.mail_host, and repeat it");
	return NULL;
}

static struct error *refuse_if_away(struct op *op, struct task_run *run, struct slice address)
{
	struct residence user;
	TRY(residence_get(op, run->accounts, address, &user));
	if (!lives_on_old_server(user.state))
		return NULL;
	return op_fail(op, ERR_INVALID,
		SLICE_FMT
		" has not been moved, and would lose the mail on the old server; move the "
		"users first, or unmark with --force",
		SLICE_ARG(address));
}

static struct error *refuse_if_any_away(struct op *op, struct task_run *run)
{
	struct list_part part = {.domain = run->task->subject, .limit = USERS_AT_ONCE};
	do {
		struct user_info *users;
		size_t count;
		part.after = part.last;
		TRY(user_list(op, run->accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++)
			TRY(refuse_if_away(op, run, users[i].address));
	} while (part.has_more);
	return NULL;
}

/* Reports the addresses that exist only on the old server. Their mail would be refused once the
 * domain's unknown addresses are no longer relayed there. */
static struct error *tell_relayed(struct op *op, struct task_run *run, size_t *ret_count)
{
	struct list_part part = {.domain = run->task->subject, .limit = ADDRESSES_SHOWN};
	struct slice *addresses;
	TRY(residence_list_relayed(op, run->accounts, &part, &addresses, ret_count));
	for (size_t i = 0; i < *ret_count; i++)
		task_add_finding(run, slice_printf(&op->arena,
					      SLICE_FMT ": it gets mail on the old server and is "
							"unknown here; move it, or create an alias",
					      SLICE_ARG(addresses[i])));
	if (part.has_more)
		task_add_finding(run, SLICE("there are more such addresses"));
	return NULL;
}

static struct error *refuse_if_relayed(struct op *op, struct task_run *run, bool forces)
{
	size_t count;
	TRY(tell_relayed(op, run, &count));
	return count && !forces ? op_fail(op, ERR_INVALID,
					  "some addresses exist only on the old server; --force "
					  "gives them up")
				: NULL;
}

static struct error *begin_domain(struct op *op, struct task_run *run, struct move_order order)
{
	if (order.action == MOVE_UNMARK && !order.forces) {
		TRY(refuse_if_any_away(op, run));
		TRY(refuse_if_relayed(op, run, false));
	}
	if (order.action != MOVE_MARK && order.action != MOVE_UNMARK)
		return NULL;
	return residence_mark_domain(
		op, run->accounts, run->task->subject, order.action == MOVE_MARK);
}

static bool is_move(enum move_action action)
{
	return action == MOVE_RUN || action == MOVE_ACCEPT || action == MOVE_COPY ||
	       action == MOVE_DRY_RUN;
}

static struct error *end_domain(struct op *op, struct task_run *run, struct move_order order)
{
	size_t count;
	if (order.action == MOVE_FINISH) {
		TRY(refuse_if_relayed(op, run, order.forces));
		return run->counts[FAILED] ? NULL
					   : residence_mark_domain(
						     op, run->accounts, run->task->subject, false);
	}
	if (!is_move(order.action))
		return NULL;
	TRY(tell_relayed(op, run, &count));
	if (run->counts[USERS] || run->counts[FAILED])
		return NULL;
	return op_fail(op, ERR_INVALID,
		order.action == MOVE_DRY_RUN
			? "the domain has no user who could be moved"
			: "no user of the domain is marked; see holdfastctl move mark");
}

struct error *task_move_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct slice subject = run->task->subject;
	const struct move_order order = move_order_decode(run->task->input);
	struct list_part part = {
		.domain = subject, .after = buf_as_slice(&run->cursor), .limit = 1};
	struct user_info *user;
	size_t count;
	*ret_more = false;
	if (!run->cursor.len && !run->findings.len && order.relays_by_smtp && is_move(order.action))
		task_add_finding(run,
			SLICE("forwards and aliases that only the old server's MTA has, such as "
			      "Postfix, stop at a user's switch; create them here first"));
	if (slice_find_char(subject, '@') < subject.len)
		return act_on_user(op, run, subject, order);
	if (!run->cursor.len)
		TRY(begin_domain(op, run, order));
	TRY(user_list(op, run->accounts, &part, &user, &count));
	if (count && !user->is_leaving)
		TRY(act_on_user(op, run, user->address, order));
	*ret_more = count || part.has_more;
	if (!*ret_more)
		return end_domain(op, run, order);
	task_set_cursor(run, arena_dup(&op->arena, count ? user->address : part.last));
	return NULL;
}
