#pragma once

/* The DKIM keys of a domain. Partition: the domain's name; row key: the selector. */

#include "storage/schema/keys.h"

struct dkim_key_set {
	uint32_t revision;
};

enum dkim_algorithm { DKIM_RSA = 0, DKIM_ED25519 = 1 };

/* Only an active key signs. Keys in all three states belong in DNS. */
enum dkim_key_state { DKIM_KEY_PENDING = 0, DKIM_KEY_ACTIVE = 1, DKIM_KEY_RETIRED = 2 };

struct dkim_key {
	/* The created_us of the domain that owns the key. It tells that domain from a later one
	 * with the same name. */
	uint64_t domain_created_us;
	uint8_t algorithm; /* enum dkim_algorithm */
	uint8_t state;     /* enum dkim_key_state */
	uint32_t bits;
	struct slice private_key; /* PKCS #8, PEM */
	struct slice public_key;  /* the bytes of the p= tag */
	uint64_t created_us;
	uint64_t changed_us; /* when it entered its state */
	/* Not 0 for a pending key that the server will activate by itself. From feature level 9
	 * on. */
	uint64_t rotates;
	uint64_t published_us; /* since when every DNS check has found the key; 0: not published */
};

extern const struct table dkim_key_table;
extern const struct row_type dkim_key_set_row, dkim_key_row;
