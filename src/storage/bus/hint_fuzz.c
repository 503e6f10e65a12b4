#include <assert.h>

#include "storage/bus/notification_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A notification that parses must format back to the same bytes. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct notification_message message;
	char again[NOTIFICATION_BYTES];
	if (!notification_parse(slice_of(data, size), &message))
		return 0;
	notification_format(&message, again);
	assert(slice_equal(slice_of(data, size), slice_of(again, sizeof(again))));
	return 0;
}
