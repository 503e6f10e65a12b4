#pragma once

/* Stored passwords: an argon2id hash for PLAIN and LOGIN, and beside it the StoredKey and ServerKey
 * for SCRAM (RFC 5802). SASLprep (RFC 4013) is applied both when a password is stored and when it
 * is checked. Each call takes tens of milliseconds of CPU time, so sessions make them in
 * LANE_AUTH. */

#include "users/directory/account.h"
#include "base/setting.h"

extern const struct setting password_settings[];

/* Returns the setting password.scram: whether SCRAM keys are stored. */
bool password_wants_scram(void);
uint32_t password_scram_iterations(void);
/* Returns the setting password.offer_scram. */
bool password_offers_scram(void);

/* ERR_INVALID: the password is empty, or SASLprep rejects it. */
MUST_CHECK struct error *password_make(
	struct op *op, struct slice password, bool with_scram, struct password_record *ret_record);

/* Makes a record for a password that is in use on another server, and so cannot be refused. If
 * SASLprep rejects the password, the record is a foreign hash of its bytes, without SCRAM keys. */
MUST_CHECK struct error *password_adopt(
	struct op *op, struct slice password, bool with_scram, struct password_record *ret_record);

/* ERR_INVALID: the password is shorter than password.min_length. */
MUST_CHECK struct error *password_check_length(struct op *op, struct slice password);
/* Makes a record for a password that a user or an administrator chooses, and enforces
 * password.min_length. */
MUST_CHECK struct error *password_make_new(
	struct op *op, struct slice password, struct password_record *ret_record);

/* Makes a record from the hash of another server or another Holdfast (foreign_hash.h), so that the
 * user keeps the password. Such a record has no SCRAM keys, unless the hash is {PLAIN}. */
MUST_CHECK struct error *password_import(
	struct op *op, struct slice hash, bool with_scram, struct password_record *ret_record);

/* Pass a NULL login for an unknown user. The check then takes just as long, so that timing does not
 * reveal which users exist. */
MUST_CHECK struct error *password_check(
	struct op *op, const struct login *login, struct slice password, bool *ret_matches);
