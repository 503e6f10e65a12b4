#pragma once

/* DKIM key records (RFC 6376 3.6.1). */

#include "mta/mailauth/crypto.h"

struct key_record {
	enum dkim_algorithm algorithm;
	EVP_PKEY *key;   /* the caller frees it */
	bool is_testing; /* t=y */
	bool is_strict;  /* t=s: i= must not name a subdomain */
};

/* Returns NULL, or why the record cannot verify mail. */
const char *key_record_parse(struct arena *arena, struct slice text, struct key_record *ret_record);
