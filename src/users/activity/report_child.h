#pragma once

/* Parses an untrusted report in a child process, so that a flaw in an archive, XML or JSON library
 * exposes no mail and no key. Any thread. */

#include "users/activity/report.h"

/* As report_parse. ERR_UNAVAILABLE: the child could not be started or confined. */
MUST_CHECK struct error *report_parse_in_child(
	struct op *op, struct slice bytes, struct report *ret_report);
