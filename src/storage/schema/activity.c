/* Columns and tables of schema/activity.h. */

#include "storage/schema/activity.h"

/* clang-format off */
ROW(mail_event_row, mail_event,
	COLUMN(mail_event, outcome, COLUMN_U8),
	COLUMN(mail_event, mail, COLUMN_UUID),
	COLUMN(mail_event, sender, COLUMN_TEXT),
	COLUMN(mail_event, author, COLUMN_TEXT),
	COLUMN(mail_event, subject, COLUMN_TEXT),
	COLUMN(mail_event, message_id, COLUMN_TEXT),
	COLUMN(mail_event, recipient, COLUMN_TEXT),
	COLUMN(mail_event, target, COLUMN_TEXT),
	COLUMN(mail_event, account, COLUMN_UUID),
	COLUMN(mail_event, message, COLUMN_UUID),
	COLUMN(mail_event, client, COLUMN_TEXT),
	COLUMN(mail_event, user, COLUMN_TEXT),
	COLUMN(mail_event, place, COLUMN_TEXT),
	COLUMN(mail_event, reason, COLUMN_TEXT),
	COLUMN(mail_event, spam_score, COLUMN_TEXT),
	COLUMN(mail_event, spam_reasons, COLUMN_TEXT),
	COLUMN(mail_event, author_address, COLUMN_TEXT),
	COLUMN(mail_event, author_standing, COLUMN_U8),
	COLUMN(mail_event, tenants.user, COLUMN_UUID),
	COLUMN(mail_event, tenants.recipient, COLUMN_UUID),
	COLUMN(mail_event, tenants.target, COLUMN_UUID));

ROW(mail_counts_row, mail_counts,
	COLUMN(mail_counts, received, COLUMN_U64),
	COLUMN(mail_counts, sent, COLUMN_U64),
	COLUMN(mail_counts, spam, COLUMN_U64),
	COLUMN(mail_counts, refused, COLUMN_U64),
	COLUMN(mail_counts, bounced, COLUMN_U64),
	COLUMN(mail_counts, full, COLUMN_U64),
	COLUMN(mail_counts, unlogged, COLUMN_U64));

ROW(last_login_row, last_login,
	COLUMN(last_login, credential, COLUMN_UUID),
	COLUMN(last_login, protocol, COLUMN_TEXT),
	COLUMN(last_login, client, COLUMN_TEXT),
	COLUMN(last_login, at_us, COLUMN_U64));

ROW(sender_report_row, sender_report,
	COLUMN(sender_report, kind, COLUMN_U8),
	COLUMN(sender_report, reporter, COLUMN_TEXT),
	COLUMN(sender_report, lines, COLUMN_BYTES));

ROW(report_line_row, report_line,
	COLUMN(report_line, source, COLUMN_TEXT),
	COLUMN(report_line, detail, COLUMN_TEXT),
	COLUMN(report_line, passed, COLUMN_U64),
	COLUMN(report_line, failed, COLUMN_U64));
/* clang-format on */

const struct table mail_log_table = {
	.name = "mail_log",
	.id = 130,
	.kind = TABLE_PLAIN,
	.partition = {{"hour_number", KEY_U32}},
	.row_key = {{{"event_id", KEY_UUID}}},
	.rows = {&mail_event_row},
	.ttl_s = MAIL_LOG_DAYS * 86400,
};

const struct table mail_count_table = {
	.name = "mail_count",
	.id = 131,
	.kind = TABLE_PLAIN,
	.partition = {{"day", KEY_U32}},
	.row_key = {{{"hour_number", KEY_U32}, {"run_id", KEY_UUID}}},
	.rows = {&mail_counts_row},
	.ttl_s = 2 * 86400,
};

const struct table last_login_table = {
	.name = "last_login",
	.id = 132,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"credential_id", KEY_UUID}, {"protocol_name", KEY_BYTES}}},
	.rows = {&last_login_row},
	.ttl_s = 366 * 86400,
};

const struct table sender_report_table = {
	.name = "sender_report",
	.id = 133,
	.kind = TABLE_PLAIN,
	.partition = {{"domain_name", KEY_BYTES}},
	.row_key = {{{"day", KEY_U32}, {"report_hash", KEY_UUID}}},
	.rows = {&sender_report_row},
	.ttl_s = SENDER_REPORT_DAYS * 86400,
};
