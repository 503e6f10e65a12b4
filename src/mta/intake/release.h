#pragma once

/* Takes mail out of a repository. The mail must have its content and a recipient. It is removed
 * only after its delivery is durable. After an error it stays; ERR_EXISTS: it was refused. */

#include "mta/intake/intake.h"
#include "mta/repository/repository.h"

/* Delivers it without filters or data rules. It stays for the recipients that cannot take it. */
MUST_CHECK struct error *release_mail(struct op *op, const struct delivery_service *service,
	const struct repository_mail *stored);

/* Takes it through the current filters and data rules. If they refuse it, nobody is notified. */
MUST_CHECK struct error *reprocess_mail(struct op *op, const struct delivery_service *service,
	struct rules *rules, const struct repository_mail *stored);
