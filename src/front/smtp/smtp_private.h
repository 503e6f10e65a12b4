#pragma once

/* Declares what the files of front/smtp share. */

#include "users/auth/auth.h"
#include "mta/envelope/smtp_parameters.h"
#include "mta/envelope/smtp_path.h"
#include "front/smtp/smtp.h"
#include "front/smtp/smtp_framer.h"
#include "front/smtp/smtp_verb.h"
#include "mta/rules/rules.h"

/* One mail transaction. It ends with RSET, or with the reply to the mail. */
struct envelope {
	struct arena arena;
	struct slice sender;
	struct slice sender_parameters;
	struct mail_parameters given;
	struct delivery_recipient *recipients;
	size_t recipient_count;
	bool is_for_one;              /* the recipient may be over quota, so no other is accepted */
	struct spool *chunks;         /* the BDAT chunks so far */
	bool is_counted;              /* the mail has been counted for health */
	bool is_broken;               /* a chunk was refused, so the rest are too */
	struct smtp_firings *firings; /* the rules that fired at MAIL and RCPT */
	const struct auth_results *auth; /* smtp.mx_checks' results, during the last command */
	struct slice gateway_client;     /* the address that a gateway has named; may be empty */
};

struct smtp {
	struct session *session;
	const struct smtp_service *service;
	enum smtp_kind kind;
	bool is_extended; /* EHLO or LHLO, not HELO */
	bool must_greet;  /* a greeting is required before MAIL; plain SMTP may omit it */
	char hello[256];  /* the client's HELO name; empty before it */
	struct envelope *envelope;
	struct sasl_exchange *exchange;
	struct account_id account; /* the account that has logged in */
	char *login; /* the account's address, once a rule or a filter has needed it */
	struct smtp_firings *firings; /* the rules that fired before MAIL */
	uint64_t errors;
	/* These members name the cause of the current command's refusal, until smtp_log_refusal()
	 * takes them. */
	const char *refusing_rule;
	struct slice drop_list_owner;
};

typedef enum step (*smtp_handler)(
	struct op *op, struct smtp *smtp, struct command *command, struct slice arguments);

#define SMTP_LINE_END_REPLY "500 5.5.2 Bare CR or LF is not allowed; end lines with CRLF"

/* Writes one reply line, such as "250 2.1.0 OK". */
void smtp_reply(struct smtp *smtp, const char *format, ...) PRINTF_LIKE(2, 3);

/* Like smtp_reply(), for a client's error, which counts towards the limit on errors. */
enum step smtp_refuse(struct smtp *smtp, const char *format, ...) PRINTF_LIKE(2, 3);

/* Logs the error, and sends the reply for its kind. */
void smtp_answer_error(
	struct op *op, struct smtp *smtp, const struct error *err, struct slice about);

/* Reports to health that the mail was accepted (NULL), or which failure has caused its refusal. */
void smtp_count(struct op *op, struct smtp *smtp, const struct error *fault);
void smtp_forget_envelope(struct smtp *smtp);

enum step smtp_greet(struct op *op, struct session *session);
enum step smtp_execute(struct op *op, struct session *session, struct command *command);
void smtp_closed(struct op *op, struct session *session);

static inline bool smtp_sends(const struct smtp *smtp)
{
	return smtp->service->delivery.queue != NULL;
}

/* Has the client logged in, or is it in outbound.networks? */
bool smtp_is_trusted(const struct smtp *smtp);

/* Is the client in smtp.gateways? */
bool smtp_is_gateway(const struct smtp *smtp);

/* Do refused recipients and messages count as the client's errors? An LMTP client or a gateway
 * only passes on the mail of others. */
static inline bool smtp_counts_refusals(const struct smtp *smtp)
{
	return smtp->kind != SMTP_LMTP && !smtp_is_gateway(smtp);
}

/* smtp_offers.c */
unsigned smtp_offers(const struct smtp *smtp); /* returns a set of enum smtp_offer */
/* Writes the EHLO lines of the extensions that need the queue. */
void smtp_offer_sending(struct op *op, struct smtp *smtp);

/* smtp_content.c. *ret_refusal is NULL, or the reply that refuses the message. */
MUST_CHECK struct error *smtp_prepare_mail(struct op *op, struct smtp *smtp,
	const struct rule_client *client, struct slice content, struct delivery_mail *ret_mail,
	const char **ret_refusal);

/* smtp_rules.c */
MUST_CHECK struct error *smtp_describe_client(
	struct op *op, struct smtp *smtp, struct rule_client *ret_client);
/* Rules that wait for the DNS or a store must not occupy a lane that IMAP needs. If
 * smtp_moves_for_rules() returns true, the handler returns STEP_MORE. */
enum lane smtp_greeting_lane(const void *context);
bool smtp_moves_for_rules(struct smtp *smtp, struct command *command, enum rule_stage stage);
/* Returns the reply that refuses the command, or an empty slice. `recipient` is for STAGE_RCPT. */
struct slice smtp_ask_rules(struct op *op, struct smtp *smtp, enum rule_stage stage,
	const struct delivery_recipient *recipient);
enum step smtp_refuse_by_rule(struct smtp *smtp, struct slice reply);
/* Adds the rules that fired earlier in the session to the trace of this operation. */
void smtp_trace_firings(struct op *op, const struct smtp *smtp);
void smtp_firings_free(struct smtp_firings *firings);

/* smtp_mail.c */
enum step smtp_mail(struct op *op, struct smtp *smtp, struct command *command, struct slice args);
enum step smtp_rcpt(struct op *op, struct smtp *smtp, struct command *command, struct slice args);

/* smtp_mail_log.c. Logs the reply that was just given, if it is a refusal: for `recipient`, or else
 * for the envelope's recipients. `content` may be empty. */
void smtp_log_refusal(
	struct op *op, struct smtp *smtp, struct slice recipient, struct slice content);
/* Call this at the start of a command with COMMAND_IS_SHORT. Returns true if the tenants that a
 * refusal would record are not cached, so that the command must be repeated in its lane. */
bool smtp_log_has_to_wait(struct op *op, const struct smtp *smtp, struct slice recipient);

/* smtp_data.c */
enum step smtp_data(struct op *op, struct smtp *smtp, struct command *command, struct slice args);
enum step smtp_bdat(struct op *op, struct smtp *smtp, struct command *command, struct slice args);

/* smtp_auth.c */
enum step smtp_auth(struct op *op, struct smtp *smtp, struct command *command, struct slice args);

/* smtp_trace.c: the Received field (RFC 5321 4.4). */
struct slice smtp_received(struct op *op, const struct smtp *smtp);
