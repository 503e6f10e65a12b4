#pragma once

/* The thread that does the background work of the pop3-multi-dc preset. */

#include "mail/maildrop/maildrop.h"

struct maildrop_worker;

/* `folder` is the data directory, and is borrowed. */
struct maildrop_worker *maildrop_worker_start(struct maildrops *drops, const char *folder);

/* Records pending usage for a moment longer, then frees the worker. NULL is allowed. */
void maildrop_worker_stop(struct maildrop_worker *worker);
