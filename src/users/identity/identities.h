#pragma once

/* The names, addresses and signatures that a user sends with. An identity grants nothing: each
 * submission checks its addresses again. Any thread. */

#include "users/directory/account.h"
#include "mail/store/documents/collection.h"

#define IDENTITIES_DOCUMENT SLICE("identities")
#define IDENTITIES_MAX 200
#define IDENTITY_BYTES_MAX KIB(64)

struct identity_address {
	struct slice name; /* empty: none */
	struct slice email;
};

struct identity_addresses {
	struct identity_address *items; /* NULL: not set */
	size_t count;
};

struct identity {
	struct uuid id;
	bool is_default; /* made for the user's address or an alias; cannot be removed */
	struct slice email, name;
	struct identity_addresses reply_to, bcc;
	struct slice text_signature, html_signature;
	bool has_sort_order;
	uint32_t sort_order;
};

struct identities {
	struct identity *items;
	size_t count;
	struct blob_id version;
	struct journal journal;
};

struct identity_owner {
	struct mail_store *store;
	struct accounts *accounts;
	struct account_id account;
};

/* Reads the user's identities. Without `refreshes`, the default identities are as they were last
 * stored. With `refreshes`, they are first compared with the directory, which requires reading
 * aliases. */
MUST_CHECK struct error *identities_read(struct op *op, struct identity_owner owner, bool refreshes,
	struct identities *ret_identities);

/* ERR_NOT_FOUND: the user has no such identity. */
MUST_CHECK struct error *identity_get(
	struct op *op, struct identity_owner owner, struct uuid id, struct identity *ret_identity);

/* Creates an identity, and sets its id. ERR_DENIED: the user may not send as this address.
 * ERR_LIMIT: the user has too many identities. ERR_INVALID: the identity is too large. */
MUST_CHECK struct error *identity_create(
	struct op *op, struct identity_owner owner, struct identity *identity);

/* Stores the default identity of a new user, without reading the aliases. */
MUST_CHECK struct error *identity_name_new_user(
	struct op *op, struct identity_owner owner, struct slice address, struct slice name);

/* The editor may run more than once, and must not change `id`, `email` or `is_default`. */
typedef struct error *(*identity_editor)(struct identity *identity, void *context);

/* ERR_NOT_FOUND: the user has no such identity. ERR_INVALID: the identity would be too large. */
MUST_CHECK struct error *identity_update(struct op *op, struct identity_owner owner, struct uuid id,
	identity_editor edit, void *context);

/* ERR_NOT_FOUND: the user has no such identity. ERR_DENIED: the identity is a default identity. */
MUST_CHECK struct error *identity_remove(
	struct op *op, struct identity_owner owner, struct uuid id);

/* The result borrows from the item. ERR_CORRUPT: the item cannot be decoded. */
MUST_CHECK struct error *identity_decode(
	struct op *op, const struct collection_item *item, struct identity *ret_identity);

/* After a rename, copies the name, signatures and other properties of the former address's default
 * identity to that of the new address, unless the latter has a name or a signature of its own. */
MUST_CHECK struct error *identities_follow_rename(
	struct op *op, struct identity_owner owner, struct slice former_address);
