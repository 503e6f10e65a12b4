#pragma once

/* The links that let a user choose a password or confirm an address, and the confirmed address.
 * Both tables are from feature level 9 on, and their partition is the account. No login reads
 * them. */

#include "storage/schema/keys.h"

/* The row's key. A user has at most one link of each kind. */
enum link_kind { LINK_INVITATION, LINK_RESET, LINK_CONFIRMATION, LINK_KIND_COUNT };

struct user_link {
	struct slice hash; /* SHA-256 of the link's secret */
	uint64_t created_us, expires_us;
	/* The SHA-256 of what must still be true of the user: see users/auth/link.c. */
	struct slice state;
	struct slice sent_to; /* empty: the link was shown to its maker */
	uint8_t rights;       /* a bit for each administrator's right that the user had */
	/* The maker of an invitation. With neither id, it is the server's operator. */
	struct uuid maker_token, maker_account;
};

struct recovery_address {
	struct slice address;
};

extern const struct table user_link_table, recovery_address_table;
extern const struct row_type user_link_row, recovery_address_row;
