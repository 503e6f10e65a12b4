#pragma once

/* Remembers which accounts are damaged, until something shows that they no longer are. The process
 * works from a copy in memory, because a damaged store may be unable to read this table too. Any
 * thread. */

#include "base/health.h"
#include "mail/store/store.h"

/* These values are stored, so they must not change. */
enum damage_kind {
	DAMAGE_ROWS = 1,
	DAMAGE_CONTENT = 2,
	DAMAGE_BLOCKS_BACKUP = 4, /* damaged rows keep the account's new mail out of backups */
	DAMAGE_RISK_ACCEPTED = 8, /* the operator has chosen to accept new mail anyway */
};

/* The id under which damage is recorded that affects every account: backups fail, or they lack the
 * tables or the list of accounts. */
#define DAMAGE_ALL_ACCOUNTS ((struct account_id){0})

/* Records the damage kinds in `found`, and clears the other kinds in `checked`. */
MUST_CHECK struct error *known_damage_record(struct op *op, struct engine *engine,
	struct account_id account, unsigned checked, unsigned found);

/* Like known_damage_record(), for the result of a backup. A successful backup also clears
 * DAMAGE_RISK_ACCEPTED. */
MUST_CHECK struct error *known_damage_record_backup(
	struct op *op, struct engine *engine, struct account_id account, bool is_blocked);

/* Reads what other nodes and earlier processes have recorded. */
MUST_CHECK struct error *known_damage_refresh(struct op *op, struct engine *engine);

unsigned known_damage_of(struct account_id account);

/* ERR_UNAVAILABLE: the account must not take new mail, because a restore would lose it. */
MUST_CHECK struct error *known_damage_admit(struct op *op, struct account_id account);

bool known_damage_defers_mail(void);

/* Makes the accounts whose mail is now deferred for damage accept mail again. */
MUST_CHECK struct error *known_damage_accept_risk(struct op *op, struct engine *engine);

void known_damage_find_faults(
	struct op *op, struct mail_store *store, struct health_report *report);
