#pragma once

#include <stdint.h>

/* Counts this thread's reads at READ_NORMAL that have failed for a reason other than damage. If the
 * count is the same after a call as before, the call has got every row that it asked for, whichever
 * errors it ignores. Other levels are left out, because they may need another data centre. */
uint64_t engine_failed_reads(void);

/* The reason for the last of these failures. It is valid until the thread's next read. */
const char *engine_last_read_failure(void);
