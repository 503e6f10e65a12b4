#pragma once

/* Writes rows in the background. They are dropped if the store fails or falls behind. Any thread.
 */

#include "base/setting.h"
#include "storage/engine/engine.h"

struct activity_config {
	bool logs_mail, logs_logins, reads_reports;
};

extern struct activity_config activity_config;
extern const struct setting activity_settings[];
extern const size_t activity_setting_count;

/* There is one recorder in a process. Stopping writes what is left, and may be repeated. */
void recorder_start(struct engine *engine);
void recorder_stop(void);

/* Has it been started, and does every node know its tables? */
bool recorder_is_open(void);

/* Copies the arguments. Of two rows with one key, the later one stays. */
void recorder_put(
	const struct table *table, struct slice partition, struct slice key, struct slice value);

/* Counts a row that the caller has left out. */
void recorder_count_dropped(void);

/* Valid UTF-8 of at most `max` bytes, without control characters. */
struct slice recorder_text(struct arena *arena, struct slice bytes, size_t max);
