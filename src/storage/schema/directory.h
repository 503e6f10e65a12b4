#pragma once

/* Users, domains, aliases and their listing. */

#include "storage/schema/keys.h"

/* ---- users, domains and aliases ---- */

struct user {
	uint32_t revision;
	struct uuid account_id;
	uint8_t state;         /* enum user_state */
	struct slice password; /* argon2id, PHC string */
	struct slice scram_salt;
	uint32_t scram_iterations;
	struct slice scram_stored_key;
	struct slice scram_server_key;
	uint64_t quota_bytes; /* 0: not set here */
	uint64_t quota_count;
	uint64_t created_us;
	uint8_t may_forward; /* a forward has been set: the alias "forward:ADDRESS" may exist */
	/* The rows of user_override up to these versions are part of this row already. */
	uint64_t password_override_us;
	uint64_t disabling_override_us;
	uint8_t move_state;     /* directory/moving/residence.h */
	uint64_t held_until_us; /* when the pause of logins and mail during a move expires */
	/* From feature level 3 on. */
	uint64_t successor_since_us; /* when it replaced another account at this address, or 0 */
	/* The user has taken the address over from another account, and has been confirmed in the
	 * rights that the settings give to this address. */
	uint8_t has_confirmed_rights;
	uint8_t was_renamed; /* a rename has deleted this user and left the address as an alias */
	uint8_t has_left;    /* disabled by `user leave` */
	uint8_t is_locked;   /* disabled by the operator; from feature level 5 on */
	/* From feature level 6 on. Each is set while an operation of several steps is unfinished.
	 */
	struct uuid former_account; /* the account that an empty one replaced; not removed yet */
	struct slice renamed_from;  /* the old address, whose user row may still exist */
	/* From feature level 6 on: when a rename gave the user this address, or 0. */
	uint64_t renamed_us;
	/* From feature level 8 on: the domains that the user may send for, as send_as.c encodes
	 * them. */
	struct slice send_as;
	uint8_t is_locked_down; /* disabled by `user lockdown`; from feature level 9 on */
	/* From feature level 9 on: when a lockdown last revoked the user's shares, or 0. */
	uint64_t shares_revoked_us;
};

extern const struct table user_table;
extern const struct row_type user_row;

/* The changes to users that the surviving data centre has made after a failover, without a
 * majority. Partition: the address; key: the kind. Each row is a user_row, in which only the
 * account id and the columns of that kind are used. */
enum override_kind { OVERRIDE_PASSWORD, OVERRIDE_DISABLING, OVERRIDE_KINDS };

extern const struct table user_override_table;

struct domain {
	uint32_t revision;
	uint8_t state;
	uint64_t quota_bytes; /* the quota of each account in the domain; 0: not set here */
	uint64_t quota_count;
	uint64_t created_us;
	/* Secret: see domain_salt_key(); 0: the domain is older than salt keys. */
	uint64_t salt_key;
	struct uuid srs_key;      /* secret; nil until the first forward */
	struct slice alias_of;    /* a domain, or empty */
	struct slice patterns;    /* length-prefixed pairs of a regular expression and a target */
	uint8_t may_have_aliases; /* another domain has been made an alias of this one */
	uint8_t is_on_old_server; /* new users and unknown addresses are on the old server */
	/* From feature level 5 on. */
	struct slice tenant;  /* empty: the operator's domain. Kept after deletion. */
	uint8_t is_elsewhere; /* mail that we send to the domain follows its MX records */
	/* From feature level 6 on. */
	uint8_t is_leaving; /* the domain is being removed, and takes no new user or alias */
	/* From feature level 8 on: the revision at which the domain was last created or changed
	 * tenant. */
	uint32_t owned_since;
	/* From feature level 9 on: 64 bits of the id of the tenant that has released the domain. 0
	 * while it has a tenant. */
	uint64_t released_by;
	uint64_t requires_two_step; /* from feature level 9 on */
	/* From feature level 9 on: the time at which the domain was last created or changed tenant.
	 */
	uint64_t acquired_us;
};

extern const struct table domain_table;
extern const struct row_type domain_row;

struct alias {
	uint32_t revision;
	uint8_t state;
	struct slice targets; /* varint-counted addresses */
	uint8_t is_group;     /* only for listings; delivery does not read it */
	/* From feature level 3 on. */
	uint8_t writers; /* enum group_writers */
	uint8_t forbids_send_as;
	/* From feature level 9 on: when the alias replaced a removed user or alias, or 0. */
	uint64_t successor_since_us;
};

extern const struct table alias_table;
extern const struct row_type alias_row;

/* From feature level 5 on. */
struct tenant {
	uint32_t revision;
	uint8_t state;
	struct uuid id; /* never reused; it also stands for an account in sent_count */
	/* The tenant's domains, each preceded by a space. A domain belongs to the tenant only if
	 * the domain's own row says so too. */
	struct slice domains;
	uint64_t max_users, daily_recipients; /* 0: unlimited */
	uint8_t is_suspended;
	/* From feature level 6 on. */
	uint64_t cap_bytes, cap_count; /* limits on the quotas that the tenant grants; 0: none */
	struct slice route; /* the route for its outgoing mail; empty: the usual routes decide */
	struct slice administrators; /* account ids, 16 bytes each */
};

extern const struct table tenant_table;
extern const struct row_type tenant_row;

/* Names for listing: a projection of domains, users, aliases and tenants. Partition: kind, shard;
 * key: the name. */
enum directory_kind {
	DIRECTORY_DOMAIN = 1,
	DIRECTORY_USER = 2,
	DIRECTORY_ALIAS = 3,
	DIRECTORY_MEMBER = 4,  /* not a list of names: the index of directory/addresses/groups.c */
	DIRECTORY_RELAYED = 5, /* no projection: addresses that only the old server knows */
	DIRECTORY_TENANT = 6,
};
#define DIRECTORY_SHARDS 16

struct directory {
	struct uuid account_id;
};

extern const struct table directory_table;
extern const struct row_type directory_row;

/* Keys, each in the arena. */
struct slice key_directory(struct arena *arena, enum directory_kind kind, struct slice name);
struct slice key_directory_shard(struct arena *arena, enum directory_kind kind, uint8_t shard);
