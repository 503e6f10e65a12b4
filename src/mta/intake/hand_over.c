/* Chooses between delivery with a queue and direct delivery. */

#include "mta/intake/hand_over.h"

struct delivery_result delivery_hand_over(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count)
{
	struct delivery_result result = {0};
	if (service->queue || service->local_queue) {
		result.err = delivery_accept(op, service, mail, recipients, count, &result.outcome);
		return result;
	}
	for (size_t i = 0; i < count; i++) {
		bool is_retry;
		struct error *err = deliver_message(op, service, mail, &recipients[i], &is_retry);
		if (!err) {
			result.outcome.has_direct = true;
			result.outcome.retries += is_retry;
		} else if (!result.err ||
			   (delivery_retry_rank(err) > 1 && delivery_retry_rank(result.err) == 1)) {
			result.err = err;
			result.outcome.about = recipients[i].address;
		}
	}
	return result;
}
