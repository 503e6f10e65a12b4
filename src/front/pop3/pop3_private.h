#pragma once

/* Private to front/pop3. */

#include "users/access/messages.h"
#include "users/auth/auth.h"
#include "front/pop3/pop3.h"
#include "front/pop3/pop3_framer.h"
#include "front/pop3/pop3_stuffing.h"
#include "mail/maildrop/maildrop.h"
#include "mail/store/content/read_ahead.h"

struct pop3_message {
	uint32_t uid;
	bool is_deleted; /* marked for deletion at QUIT */
	uint64_t size;
	/* The unique-id is the UIDVALIDITY and UID with which the message first arrived in the
	 * account, and its number among the maildrop's copies of that message. */
	uint64_t first_place;
	uint32_t copy;
	/* A UIDL kept from another server equals this message's own unique-id. */
	bool is_uidl_taken;
	uint32_t kept_uidl; /* if not 0, the offset of the message's kept UIDL in `kept_uidls` */
	/* With pop3_maildrop.drops, this id replaces the UID and is the unique-id. */
	struct message_id id;
};

/* The INBOX as of the login (RFC 1939 3: message numbers never change in a session). */
struct pop3_maildrop {
	struct maildrops *drops; /* NULL: the messages are in `mailbox` */
	struct access_mailbox mailbox;
	struct pop3_message *messages; /* on the heap */
	size_t count;
	struct buf kept_uidls; /* on the heap; starts with a NUL, and a NUL ends each UIDL */
};

struct pop3 {
	struct download *download; /* held by the running command; NULL: none */
	struct session *session;
	const struct pop3_service *service;
	struct sasl_exchange *exchange;
	char user[512]; /* after USER, before PASS */
	bool is_open;   /* logged in, and the maildrop has been read */
	struct account_id account;
	struct pop3_maildrop maildrop;
	struct reading_run retrieved;
	uint64_t next_poll_ns; /* until then, RETR and TOP use the cached head */
};

/* Writes one reply line. Control characters become spaces. */
void pop3_reply(struct pop3 *pop3, const char *format, ...) PRINTF_LIKE(2, 3);

/* Logs the error, and replies according to its kind, as in "-ERR [SYS/TEMP] …". */
void pop3_answer_error(struct op *op, struct pop3 *pop3, const struct error *err);

/* pop3_auth.c */
enum step pop3_user(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_pass(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_auth(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);

/* pop3_maildrop.c */
MUST_CHECK struct error *pop3_maildrop_open(struct op *op, struct pop3 *pop3);
enum step pop3_stat(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_list(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_uidl(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_dele(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_rset(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_quit(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);

/* Returns NULL, after an error reply, if there is no such message. */
struct pop3_message *pop3_message_get(struct pop3 *pop3, struct slice number);

/* pop3_retrieve.c */
enum step pop3_retr(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);
enum step pop3_top(struct op *op, struct pop3 *pop3, struct command *command, struct slice args);

void pop3_end_download(struct pop3 *pop3);
