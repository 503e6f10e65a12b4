#pragma once

/* The table of commands: each one's handler, allowed states and lane. The framer, the dispatcher
 * and CAPABILITY all read it. */

#include "net/session/lane.h"

struct imap_session;
struct imap_args;

enum imap_state {
	IMAP_NOT_AUTHED = 1 << 0,
	IMAP_AUTHED = 1 << 1,
	IMAP_SELECTED = 1 << 2,
};
#define IMAP_ANY (IMAP_NOT_AUTHED | IMAP_AUTHED | IMAP_SELECTED)
#define IMAP_SIGNED_IN (IMAP_AUTHED | IMAP_SELECTED)

enum imap_command_flag {
	IMAP_ENDS_PIPELINE = 1 << 0,
	IMAP_SPOOLS_LITERAL = 1 << 1, /* literals after the first argument are messages */
	IMAP_KEEPS_SEQUENCE = 1 << 2, /* no EXPUNGE while it runs (RFC 9051 7.5.1) */
	IMAP_HAS_UID_FORM = 1 << 3,   /* the command may be prefixed with UID */
	IMAP_TRIES_SIGN_IN = 1 << 4,
	IMAP_NO_UPDATE = 1 << 5,      /* no updates follow: it deselects, or reads nothing */
	IMAP_ENDS_BY_ITSELF = 1 << 6, /* the handler writes the tagged response */
	IMAP_IS_READ_ONLY = 1 << 7,   /* the command allows stale reads */
	IMAP_LEAVES = 1 << 8,         /* a logout, which cancels running searches */
	IMAP_ADDS_MESSAGES = 1 << 9,  /* the handler reports a partial result as ERR_UNCERTAIN */
};

typedef struct error *(*imap_handler)(
	struct op *op, struct imap_session *session, struct imap_args *args);

struct imap_command {
	struct slice name;
	imap_handler handler;
	unsigned states;
	enum lane lane;
	unsigned flags;
};

/* Ignores case. Returns NULL if there is no such command. */
const struct imap_command *imap_command_find(struct slice name);
