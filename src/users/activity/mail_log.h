#pragma once

/* What happened to each message in the last MAIL_LOG_DAYS. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/activity.h"

bool mail_log_is_on(void);

/* Sets the author, the subject and the Message-ID from the message. */
void mail_event_describe(struct arena *arena, struct slice content, struct mail_event *event);

/* Returns the text for the field `place` of a refusal: the rule, and the owner of the drop list if
 * one matched. */
struct slice mail_log_name_rule(
	struct arena *arena, const char *rule, struct slice drop_list_owner);

/* Returns whether the event's `place` names a drop list. *ret_owner is empty if that field was too
 * long to be stored whole. */
bool mail_event_names_drop_list(const struct mail_event *event, struct slice *ret_owner);

/* It neither blocks nor fails. The texts may be any bytes, and are shortened. */
void mail_log_add(struct arena *arena, struct mail_event event);

/* Counts a message as received or as spam. Events cannot, because each recipient has its own. */
void mail_log_count_message(struct arena *arena, bool is_spam);

struct mail_search {
	uint64_t since_us, until_us; /* 0: open-ended */
	/* Gets the events, newest first. They live as long as the call. False: that is enough. */
	bool (*visit)(void *context, uint64_t at_us, struct mail_event *event);
	void *context;
	/* Instead of `visit`: the events for which it returns true are erased. */
	bool (*erases)(void *context, const struct mail_event *event);
	bool is_everywhere; /* every data centre is read and written, or the call fails */
	/* Nil to begin. One call reads a limited number of rows, and leaves it nil if they were the
	 * last. */
	struct uuid position;
};

MUST_CHECK struct error *mail_log_search(
	struct op *op, struct engine *engine, struct mail_search *search);

/* Counts a delivery that has found its mailbox full. */
void mail_log_count_full(struct arena *arena);

/* Of all nodes, in this hour and the 23 before it. */
MUST_CHECK struct error *mail_log_count(
	struct op *op, struct engine *engine, struct mail_counts *ret_counts);

/* The events in the hours of the search for which the log had no room. */
MUST_CHECK struct error *mail_log_count_unlogged(struct op *op, struct engine *engine,
	const struct mail_search *search, uint64_t *ret_count);
