#pragma once

/* On whose behalf an operation runs. Each commit records it in the account's log. */

#include "base/slice.h"

/* These numbers are stored in the account logs, so they must not change. */
enum actor_kind {
	ACTOR_SERVER,   /* background work */
	ACTOR_USER,     /* `name` is the login */
	ACTOR_ADMIN,    /* `name` is the name of the admin token */
	ACTOR_DELIVERY, /* `name` is the login that submitted the mail, if there is one */
	ACTOR_SCRIPT,   /* a delivery that Sieve scripts have filed */
	ACTOR_RULE,     /* a delivery that an administrator's rule has filed */
	ACTOR_TASK,     /* `name` is the task's kind, and `credential` its id */
	ACTOR_UNDO,     /* `name` is the login or token that requested the undo */
	ACTOR_UNKNOWN,  /* the log entry names no actor */
};

/* The texts are borrowed, and each may be empty. */
struct actor {
	enum actor_kind kind;
	struct slice name;
	struct slice credential; /* the name of the app password or token */
	struct slice protocol;
	struct slice address; /* the client's IP address */
	struct slice note;    /* of an undo: what the change restores; see mail/undo */
};
