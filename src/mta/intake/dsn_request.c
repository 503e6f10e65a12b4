#include "mta/intake/dsn_request.h"

struct slice smtp_parameter_value(struct slice parameters, struct slice name)
{
	struct slice word;
	while (slice_split(&parameters, ' ', &word))
		if (word.len > name.len && word.ptr[name.len] == '=' &&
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
