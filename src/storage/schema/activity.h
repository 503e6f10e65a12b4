#pragma once

/* Mail events and logins, for the helpdesk to look up. The rows expire, and no decision of the
 * server depends on them. */

#include "storage/schema/keys.h"
#include "storage/schema/tenant_ref.h"

#define MAIL_LOG_DAYS 30
#define SENDER_REPORT_DAYS 90

enum mail_outcome {
	MAIL_REFUSED,
	MAIL_DEFERRED, /* the client was told to try again */
	MAIL_QUARANTINED,
	MAIL_DISCARDED,
	MAIL_FILED,
	MAIL_FILED_AS_JUNK,
	MAIL_REDIRECTED, /* the user's script redirected the mail and kept no copy */
	MAIL_QUEUED,
	MAIL_DELAYED, /* the first attempt of the queue has failed */
	MAIL_SENT,
	MAIL_BOUNCED,
	MAIL_OUTCOME_COUNT,
};

enum author_trust { AUTHOR_ORDINARY, AUTHOR_UNPROVEN, AUTHOR_ALLOWED };

/* What happened to a message for one final recipient. Partition: the hour since 1970; row key: an
 * id that begins with the time. */
struct mail_event {
	uint8_t outcome;     /* enum mail_outcome */
	struct uuid mail;    /* the id that `trace` takes */
	struct slice sender; /* the envelope sender */
	struct slice author, subject, message_id;
	struct slice recipient; /* the recipient as the client gave it */
	struct slice target;    /* the final address that `recipient` led to */
	struct uuid account;    /* the target's account; nil: it has none */
	struct uuid message;    /* the message's id in that account; nil: unknown */
	struct slice client;    /* an IP address */
	struct slice user;      /* who submitted or redirected it */
	struct slice place;     /* the folder, repository, host or rule */
	struct slice reason;
	/* The spam scanner's results, if the mail was scanned. */
	struct slice spam_score, spam_reasons;
	struct slice author_address; /* empty unless the From field has exactly one address */
	uint8_t author_standing;     /* enum author_trust */
	struct mail_tenants tenants; /* who may see the event; from feature level 6 */
};

/* A refusal's `place` names the owner of a drop list by its address, its domain or this text. */
#define DROP_LIST_OF_SERVER "the server"

/* The events of one process in one hour. Partition: the day; row key: the hour and the process. */
struct mail_counts {
	uint64_t received, sent, spam, refused, bounced, full;
	uint64_t unlogged; /* events for which the log had no room */
};

/* Partition: the account; row key: the credential and the protocol. */
struct last_login {
	struct uuid credential;
	struct slice protocol, client;
	uint64_t at_us;
};

enum report_kind { REPORT_DMARC, REPORT_TLS };

/* A DMARC or TLS report. Partition: the domain; row key: its first day and a hash of its id. */
struct sender_report {
	uint8_t kind; /* enum report_kind */
	struct slice reporter;
	struct slice lines; /* each a report_line, with its length before it */
};

struct report_line {
	struct slice source; /* DMARC: the sending IP address. TLS: the reporter */
	struct slice detail;
	uint64_t passed, failed;
};

extern const struct table mail_log_table, mail_count_table, last_login_table, sender_report_table;
extern const struct row_type mail_event_row, mail_counts_row, last_login_row, sender_report_row,
	report_line_row;
