#pragma once

/* The limit on the messages of one command (RFC 9738). A command that may be partial handles the
 * highest UIDs, and its response says how far it got. An atomic command is refused. Private to
 * front/imap. */

#include "front/imap/imap_private.h"

/* 0: no limit, and none is advertised. */
extern uint64_t imap_message_limit;

/* Reduces the set to the highest UIDs that fit the limit, and records that for the response. */
void imap_limit_keep(struct op *op, struct imap_args *args, struct uid_set *uids);

/* Fails with ERR_LIMIT if `count` is too many for an atomic command. If `uids` is not NULL, the
 * response names the lowest UID that would have fitted. */
MUST_CHECK struct error *imap_limit_check(
	struct op *op, struct imap_args *args, uint64_t count, const struct uid_set *uids);

/* Returns ERR_LIMIT for a command that takes at most `most` messages. With `lowest` 0, the response
 * names no UID. */
MUST_CHECK struct error *imap_limit_refuse(
	struct op *op, struct imap_args *args, uint64_t most, uint32_t lowest);

/* Reports how far a limited command got, before or in the tagged response. */
void imap_limit_report(
	struct op *op, struct imap_session *session, struct imap_args *args, bool is_ok);
