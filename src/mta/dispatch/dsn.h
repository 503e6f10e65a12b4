#pragma once

/* Composes delivery status notifications (RFC 3464, 6533), in the site's wording if it has one. */

#include "mta/queue/queue.h"

struct dsn {
	struct slice content;
	bool is_utf8;
};

/* Reports on the item's recipients with `owes_report`, of which there must be one. `message` may be
 * empty. The author is MAILER-DAEMON at `domain`. */
struct dsn dsn_compose(struct arena *arena, const struct queue_item *item, struct slice message,
	const char *server_name, struct slice domain);
