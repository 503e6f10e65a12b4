#pragma once

/* The documents by which others find this server: the settings for mail programs and the MTA-STS
 * policy (RFC 8461). They are the same for every domain. */

#include "base/config/config.h"
#include "format/client_setup.h"
#include "front/http/document.h"

extern const struct setting discovery_settings[];

MUST_CHECK struct error *discovery_check(struct op *op, const char **ret_setting);

/* Whether clients are given another name than server.name. */
bool discovery_has_shared_name(void);

/* The results are in the operation's arena. The documents borrow `setup`. */
MUST_CHECK struct error *discovery_setup(
	struct op *op, const struct config *config, struct client_setup *ret_setup);
MUST_CHECK struct error *discovery_documents(struct op *op, const struct client_setup *setup,
	const struct http_document **ret_documents);
