#include "mta/intake/dsn_request.h"

struct slice smtp_parameter_value(struct slice parameters, struct slice name)
{
	struct slice word;
	while (slice_split(&parameters, ' ', &word))
		if (word.len > name.len && AT(word, name.len) == '=' &&
			slice_starts_with_nocase(word, name))
			return slice_from(word, name.len + 1);
	return SLICE_NONE;
}

bool dsn_asks_for(struct slice recipient_parameters, struct slice condition)
{
	struct slice notify = smtp_parameter_value(recipient_parameters, SLICE("NOTIFY")), word;
	if (!notify.len)
		notify = SLICE("FAILURE,DELAY");
	while (slice_split(&notify, ',', &word))
		if (slice_equal_nocase(word, condition))
			return true;
	return false;
}

struct slice dsn_without_success(struct arena *arena, struct slice parameters, bool is_member)
{
	static const char *const requests[2][2] = {
		{"NEVER", "DELAY"}, {"FAILURE", "FAILURE,DELAY"}};
	if (!smtp_parameter_value(parameters, SLICE("NOTIFY")).len)
		return parameters;
	bool wants_failure = dsn_asks_for(parameters, SLICE("FAILURE"));
	bool wants_delay = !is_member && dsn_asks_for(parameters, SLICE("DELAY"));
	struct buf out = buf_in(arena);
	if (!is_member || !wants_failure)
		buf_printf(&out, " NOTIFY=%s", requests[wants_failure][wants_delay]);
	for (struct slice word; slice_split(&parameters, ' ', &word);)
		if (!slice_starts_with_nocase(word, SLICE("NOTIFY=")))
			buf_printf(&out, " " SLICE_FMT, SLICE_ARG(word));
	return slice_trim(buf_as_slice(&out));
}

bool dsn_is_wanted(struct slice sender, const struct queue_recipient *recipient)
{
	if (!sender.len)
		return recipient->state == QUEUE_FAILED;
	switch ((enum queue_state)recipient->state) {
	case QUEUE_PENDING:
		return dsn_asks_for(recipient->parameters, SLICE("DELAY"));
	case QUEUE_DELIVERED:
		return !recipient->peer_takes_dsn &&
		       dsn_asks_for(recipient->parameters, SLICE("SUCCESS"));
	case QUEUE_FAILED:
		return dsn_asks_for(recipient->parameters, SLICE("FAILURE"));
	case QUEUE_DELETED:
		break;
	}
	return false;
}
