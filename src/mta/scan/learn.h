#pragma once

/* The consumer that teaches rspamd what users move into and out of Junk. */

#include "events/consumer/consumer.h"

/* Adds the consumer if rspamd.learn_url is set. Borrows the store. */
void learning_add_consumer(struct consumers *consumers, struct mail_store *store);
