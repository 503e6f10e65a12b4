#pragma once

/* Takes mail out of a repository. The mail must have its content and a recipient. It is removed
 * only after its delivery is durable. After an error the mail stays in the repository. ERR_EXISTS
 * means that it was refused. */

#include "mta/intake/intake.h"
#include "mta/repository/repository.h"

/* Delivers the mail without filters or data rules. The mail stays in the repository for the
 * recipients that cannot take it. */
MUST_CHECK struct error *release_mail(struct op *op, const struct delivery_service *service,
	const struct repository_mail *stored);

/* Takes the mail through the current filters and data rules. If they refuse the mail, no report is
 * sent. */
MUST_CHECK struct error *reprocess_mail(struct op *op, const struct delivery_service *service,
	struct rules *rules, const struct repository_mail *stored);

/* Was the mail quarantined for its spam score alone? */
bool release_is_for_spam(const struct repository_mail *stored);

/* Takes mail that was quarantined as spam through the filters and data rules again without the spam
 * verdict, for one of its recipients. The first verdict may have hidden that of a virus filter or a
 * rule. *ret_is_held is set if such a filter or rule has now kept or discarded the mail. */
MUST_CHECK struct error *release_spam(struct op *op, const struct delivery_service *service,
	struct rules *rules, const struct repository_mail *stored, size_t recipient,
	bool *ret_is_held);
