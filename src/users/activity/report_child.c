/* The child gets the attachment, and returns the encoded report or the reason why the attachment is
 * not a report. */

#include "users/activity/report_child.h"

#include <stdatomic.h>

#include "base/confined/parser.h"
#include "users/activity/recorder.h"

#define CHILDREN_MAX 4
#define REASON_MAX 200

static struct error *parse(struct op *op, struct slice input, struct slice *ret_output)
{
	struct report report;
	TRY(report_parse(op, input, &report));
	*ret_output = report_encode(&op->arena, &report);
	return NULL;
}

CONFINED_PARSER(report_child, "holdfast-report", parse);

struct error *report_parse_in_child(struct op *op, struct slice bytes, struct report *ret_report)
{
	static atomic_uint children;
	struct confined_result result;
	if (bytes.len > REPORT_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "it has more than 4 MiB");
	/* A report is refused while CHILDREN_MAX children run, because waiting for a child would
	 * let a flood of reports occupy every delivery thread. */
	struct error *err = ++children > CHILDREN_MAX
				    ? op_fail(op, ERR_LIMIT, "too many reports arrived at once")
				    : confined_run(op, &report_child, &bytes, 1, &result);
	children--;
	TRY(err);
	if (!result.is_refusal)
		return report_decode(op, result.bytes, ret_report);
	struct slice reason = recorder_text(&op->arena, result.bytes, REASON_MAX);
	return op_fail(op, ERR_INVALID, SLICE_FMT, SLICE_ARG(reason));
}
