#pragma once

#include <stdbool.h>

/* For op->refuses_copies, by imap.risk_stale_mailboxes. */
bool imap_refuses_copies(void);
