#pragma once

/* Maps the listen settings to the protocols' listeners. */

#include "base/config/config.h"
#include "base/setting.h"
#include "front/imap/imap.h"
#include "front/managesieve/managesieve.h"
#include "front/pop3/pop3.h"
#include "front/smtp/smtp.h"
#include "net/endpoint.h"
#include "net/net.h"

/* The services that the front ends use. They are filled in before the first client is served. */
struct fronts {
	struct imap_context imap;
	struct smtp_service smtp;
	struct pop3_service pop3;
	struct managesieve_service managesieve;
};

extern const struct setting listener_settings[];

/* ERR_INVALID with file:line when a setting names no addresses to listen on, repeats one,
 * or wants TLS while there is no certificate. */
MUST_CHECK struct error *listeners_check(struct op *op, const struct config *config);

struct listen_endpoint {
	const char *setting;
	struct endpoint endpoint;
};

/* The endpoints of all listen settings, in the arena. ERR_INVALID with file:line. */
MUST_CHECK struct error *listeners_resolve(struct op *op, const struct config *config,
	struct listen_endpoint **ret_all, size_t *ret_count);

/* "imap.listen 0.0.0.0:143, …", in the arena, for the log. */
const char *listeners_describe(struct arena *arena, const struct config *config);

/* Binds the configured addresses. `fronts` must outlive `net`. */
MUST_CHECK struct error *listeners_bind(struct op *op, struct net *net, struct fronts *fronts);
