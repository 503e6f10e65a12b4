/* Runs account_accept_loss() on the task's account, and reports what is missing. */

#include "jobs/task/accept_loss_kind.h"

#include "mail/repair/accept_loss.h"
#include "jobs/task/task_private.h"
#include "mail/store/account/known_damage.h"

enum { MESSAGES, MISSING_MESSAGES, RECOVERED, WITHOUT_CONTENT, DOCUMENTS_RESET };
const char *const task_accept_loss_counts[] = {
	"messages", "missing_messages", "recovered", "without_content", "documents_reset", NULL};

struct error *task_accept_loss_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const struct repair_scope pace = {.pace = run->pace, .pace_context = run->pace_context};
	struct loss_report report;
	struct task_account next;
	*ret_more = false;
	if (!run->task->subject.len)
		return op_fail(op, ERR_INVALID, "the task requires an address");
	TRY(task_next_account(op, run, SLICE_NONE, &next));
	struct error *err = account_accept_loss(op, run->store, next.account, &pace, &report);
	/* The losses that were accepted are reported even if a later step has failed. */
	for (size_t i = 0; i < report.finding_count; i++)
		task_add_finding(run, slice_from_cstr(report.findings[i]));
	/* The runner would retry a temporary error, but a loss must not be accepted unattended. */
	if (err && (err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT ||
			   err->kind == ERR_UNCERTAIN))
		return op_fail(op, ERR_INVALID,
			"every replica must answer; run the command again when they do: %s",
			error_chain(&op->arena, err));
	TRY(err);
	run->counts[MESSAGES] = report.messages;
	run->counts[MISSING_MESSAGES] = report.missing;
	run->counts[RECOVERED] = report.recovered;
	run->counts[WITHOUT_CONTENT] = report.without_content;
	run->counts[DOCUMENTS_RESET] = report.documents_reset;

	/* The account stays recorded as damaged while messages lack their content, because they
	 * make every backup incomplete. */
	return known_damage_record(op, mail_store_engine(run->store), next.account,
		DAMAGE_ROWS | DAMAGE_CONTENT, report.without_content ? DAMAGE_CONTENT : 0);
}
