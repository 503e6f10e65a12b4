#pragma once

/* The recorder writes rows in the background, and drops rows if the store fails or is too slow. Any
 * thread. */

#include "base/setting.h"
#include "storage/engine/engine.h"

struct activity_config {
	bool logs_mail, logs_logins, reads_reports;
};

extern struct activity_config activity_config;
extern const struct setting activity_settings[];

/* A process has one recorder. recorder_stop() writes the pending rows, and may be called again. */
void recorder_start(struct engine *engine);
void recorder_stop(void);

/* Returns whether the recorder has been started and every node knows its tables. */
bool recorder_is_open(void);

/* Queues a copy of a row. Of two rows with the same key, the later row stays. */
void recorder_put(
	const struct table *table, struct slice partition, struct slice key, struct slice value);

/* Counts a row that the caller has left out. */
void recorder_count_dropped(void);

/* Returns the bytes as valid UTF-8 of at most `max` bytes, without control characters. */
struct slice recorder_text(struct arena *arena, struct slice bytes, size_t max);
