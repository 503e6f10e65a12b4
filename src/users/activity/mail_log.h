#pragma once

/* The mail log records what happened to each message in the last MAIL_LOG_DAYS. Any thread. */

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

/* Logs an event in the background. The call neither blocks nor fails. The event's texts may be any
 * bytes, and are truncated. */
void mail_log_add(struct arena *arena, struct mail_event event);

/* Counts a message as received or as spam. Events cannot be counted instead, because each recipient
 * has its own event. */
void mail_log_count_message(struct arena *arena, bool is_spam);

struct mail_search {
	uint64_t since_us, until_us; /* 0: open-ended */
	/* Is called for each event, newest first. The event is valid only during the call.
	 * Returning false ends the search. */
	bool (*visit)(void *context, uint64_t at_us, struct mail_event *event);
	void *context;
	/* This callback may be set instead of `visit`. The events for which it returns true are
	 * erased. */
	bool (*erases)(void *context, const struct mail_event *event);
	bool is_everywhere; /* every data centre is read and written, or the call fails */
	/* The caller starts with a nil position. Each call reads a limited number of rows, and
	 * leaves the position nil after the last row. */
	struct uuid position;
};

MUST_CHECK struct error *mail_log_search(
	struct op *op, struct engine *engine, struct mail_search *search);

/* Counts a delivery that has found its mailbox full. */
void mail_log_count_full(struct arena *arena);

/* Adds up the counts of all nodes for this hour and the 23 hours before it. */
MUST_CHECK struct error *mail_log_count(
	struct op *op, struct engine *engine, struct mail_counts *ret_counts);

/* Counts the events, in the hours of the search, for which the log had no room. */
MUST_CHECK struct error *mail_log_count_unlogged(struct op *op, struct engine *engine,
	const struct mail_search *search, uint64_t *ret_count);
