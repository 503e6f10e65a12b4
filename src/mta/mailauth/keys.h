#pragma once

/* The stored DKIM keys of our domains, and their rotation. A change takes effect on this node at
 * once, and on the others within DKIM_CACHE_LIFETIME_S. `domain` is in its normalised form;
 * ERR_NOT_FOUND if it is not ours. Any thread. */

#include "mta/mailauth/signer.h"
#include "storage/schema/dkim.h"

#define DKIM_CACHE_LIFETIME_S 5
#define DKIM_KEYS_MAX 8
#define DKIM_SELECTOR_MAX 63

/* The settings dkim.key_for_new_domains and tests.dkim_bits. */
extern bool dkim_new_domains_get_key;
extern uint64_t dkim_new_domain_bits;

struct dkim_key_info {
	struct slice selector;
	struct dkim_key key; /* without the private key */
};

struct dkim_new_key {
	struct slice selector; /* empty: one is chosen */
	struct slice pem;      /* ptr NULL: a key is generated, as the next two fields say */
	enum dkim_algorithm algorithm;
	unsigned bits; /* 0: the default */
	bool rotates;  /* as in struct dkim_key */
};

/* The first key of a domain is active at once; later ones are pending. */
MUST_CHECK struct error *dkim_keys_add(struct op *op, struct dkim_signer *signer,
	struct slice domain, const struct dkim_new_key *request, struct dkim_key_info *ret_key);

/* The keys are sorted by selector. */
MUST_CHECK struct error *dkim_keys_list(struct op *op, struct dkim_signer *signer,
	struct slice domain, struct dkim_key_info **ret_keys, size_t *ret_count);

/* Adds a rotating key for each active key that has none. ERR_INVALID: no key is active. */
MUST_CHECK struct error *dkim_keys_rotate(
	struct op *op, struct dkim_signer *signer, struct slice domain);

/* Records whether DNS publishes a rotating key, and activates the key once it has been published
 * for a day. Other keys are not affected. */
MUST_CHECK struct error *dkim_keys_note_publication(struct op *op, struct dkim_signer *signer,
	struct slice domain, struct slice selector, bool is_published, bool *ret_is_activated);

/* Also retires the active and the rotating key of the same algorithm. */
MUST_CHECK struct error *dkim_keys_activate(
	struct op *op, struct dkim_signer *signer, struct slice domain, struct slice selector);

MUST_CHECK struct error *dkim_keys_retire(
	struct op *op, struct dkim_signer *signer, struct slice domain, struct slice selector);

/* ERR_INVALID for an active key. */
MUST_CHECK struct error *dkim_keys_remove(
	struct op *op, struct dkim_signer *signer, struct slice domain, struct slice selector);

/* Deletes the keys that a removed domain of this name left behind. Such keys never sign, even if
 * they are not purged. */
MUST_CHECK struct error *dkim_keys_purge(
	struct op *op, struct dkim_signer *signer, struct slice domain);

/* The name and the text of the key's TXT record. */
struct slice dkim_record_name(struct arena *arena, struct slice selector, struct slice domain);
struct slice dkim_record_text(struct arena *arena, const struct dkim_key *key);

/* Is the selector one or more DNS labels, separated by dots? */
bool dkim_selector_is_valid(struct slice selector);
