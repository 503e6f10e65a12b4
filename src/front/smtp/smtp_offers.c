/* The extensions that need the queue. */

#include <time.h>

#include "base/clock.h"
#include "front/smtp/smtp_private.h"

unsigned smtp_offers(const struct smtp *smtp)
{
	if (!smtp_sends(smtp))
		return 0;
	return OFFERS_PRIORITY | (session_is_tls(smtp->session) ? OFFERS_REQUIRETLS : 0) |
	       (smtp->kind == SMTP_SUBMISSION ? OFFERS_HOLD : 0);
}

/* With sending off, DSN is not offered, although its parameters are kept. A client would otherwise
 * leave the notifications to a server that sends none. */
void smtp_offer_sending(struct op *op, struct smtp *smtp)
{
	if (!smtp_sends(smtp))
		return;
	smtp_reply(smtp, "250-DSN");
	smtp_reply(smtp, "250-MT-PRIORITY");
	if (smtp_offers(smtp) & OFFERS_REQUIRETLS)
		smtp_reply(smtp, "250-REQUIRETLS");
	if (smtp_offers(smtp) & OFFERS_HOLD) {
		uint64_t seconds = smtp_config.max_hold_ms / 1000;
		time_t latest = (time_t)(clock_realtime_us() / US_PER_S + seconds);
		struct tm utc;
		char text[32];
		strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&latest, &utc));
		smtp_reply(smtp, "250-FUTURERELEASE %llu %s", (unsigned long long)seconds, text);
	}
}
