#pragma once

#include <stdbool.h>

/* Returns the value for op->refuses_copies, which follows imap.risk_stale_mailboxes. */
bool imap_refuses_copies(void);
