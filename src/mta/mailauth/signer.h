#pragma once

/* DKIM signing with the keys of our domains. Any thread. */

#include "storage/engine/engine.h"

struct accounts;
struct dkim_signer;

struct dkim_signer *dkim_signer_new(struct engine *engine);
void dkim_signer_free(struct dkim_signer *signer);

/* Returns the DKIM-Signature fields to put before the message, one for each active key of the
 * domain in its From field; empty if that domain has none. The caller must know that the author may
 * use that address. After an error the mail should wait, not leave unsigned. */
MUST_CHECK struct error *dkim_signer_sign(
	struct op *op, struct dkim_signer *signer, struct slice message, struct slice *ret_fields);

/* Signs mail that comes straight from a trusted network, with this envelope sender. With
 * dkim.sign_subdomains_and_lists, a parent of the From domain or the sender's domain may sign. */
MUST_CHECK struct error *dkim_signer_sign_for_network(struct op *op, struct dkim_signer *signer,
	struct accounts *accounts, struct slice sender, struct slice message,
	struct slice *ret_fields);
