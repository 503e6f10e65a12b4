#pragma once

/* The helpers of all commands: they send the request that the command's row declares, print the
 * response, and wait for tasks. Each function that returns an int prints what went wrong and
 * returns an exit code. */

#include "base/json_text.h"
#include "programs/holdfastctl/ctl_syntax.h"

/* Sends the request for the command's first route, and prints all pages of the response. With
 * --json, an error response is printed as JSON too. */
int ctl_run_request(struct ctl *ctl);
/* Like ctl_run_request(), for a response without pages. An error always goes to standard error. */
int ctl_run_once(struct ctl *ctl);

#define AUTO_REPLY(name) __attribute__((cleanup(ctl_reply_done))) struct ctl_reply name = {0}
void ctl_reply_done(struct ctl_reply *reply);

/* Returns the request's path. `route` is an index into the command's `routes`, and only route 0
 * gets the query and the body. `item`, unless NULL, fills the last "{…}". */
const char *ctl_path(struct ctl *ctl, size_t route, const char *item);
int ctl_call(struct ctl *ctl, size_t route, const char *item, struct ctl_reply *ret_reply);

int ctl_visit_pages(struct ctl *ctl, ctl_page_visitor visit, void *context);
/* Prints each page as it arrives, or `if_empty`. */
int ctl_print_pages(struct ctl *ctl, const char *if_empty);
/* Repeats the request while the server has more to do. Adds each response's numbers to `totals`,
 * and appends its lists. */
int ctl_add_up(struct ctl *ctl, const char *item, json_t *totals);

/* Prints a response as JSON with --json, and otherwise as the command's row specifies. */
void ctl_print(struct ctl *ctl, json_t *answer);
/* Is the output for a person at a terminal? */
bool ctl_is_interactive(const struct ctl *ctl);
int ctl_complain(struct op *op, const struct error *err);
/* Prints the reason and the command's usage. */
int ctl_refuse(const struct ctl *ctl, const char *reason);

json_int_t ctl_number_of(const json_t *object, const char *name);

/* Shows the progress of the task at `path` until it ends, and returns its last state. */
MUST_CHECK struct error *ctl_follow_task(
	struct ctl *ctl, const char *path, struct ctl_reply *ret_reply);
/* Follows a task and prints its result. The exit code is also a failure if the task's counters show
 * problems. */
int ctl_await_task(struct ctl *ctl, const char *id);
/* Tells the user that the command is waiting for the task, and returns the task's id. */
const char *ctl_announce_task(const struct ctl *ctl, const json_t *task);
