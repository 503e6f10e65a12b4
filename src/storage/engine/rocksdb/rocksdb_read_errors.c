#include "storage/engine/rocksdb/rocksdb_read_errors.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/sync.h"

#define FAILURES_MIN 3
#define DURATION_MIN_NS (10 * NS_PER_S)

static struct mutex lock = MUTEX_INIT;
static struct place {
	uint64_t hash; /* a hash of the status text, which has the file and the offset */
	uint64_t first_ns, failures;
} places[256];

/* File systems report their own checksum errors as EBADMSG or EUCLEAN. Other errors, such as a lack
 * of descriptors, say nothing about the data. */
static bool is_media_error(const char *status)
{
	return strstr(status, strerror(EIO)) || strstr(status, strerror(EBADMSG)) ||
	       strstr(status, strerror(EUCLEAN));
}

bool rocksdb_read_error_persists(const char *status)
{
	if (!status || !is_media_error(status))
		return false;
	const uint64_t hash = XXH3_64bits(status, strlen(status)), now_ns = clock_monotonic_ns();

	AUTO_LOCK(&lock);
	struct place *place = &places[hash % ARRAY_SIZE(places)];
	if (place->hash != hash)
		*place = (struct place){hash, now_ns, 0};
	return ++place->failures >= FAILURES_MIN && now_ns >= place->first_ns + DURATION_MIN_NS;
}
