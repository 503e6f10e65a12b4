/* Defines the mail capability (RFC 8621 section 1.3.1). */

#include "front/jmap/core/query.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/mail/mailboxes.h"
#include "front/jmap/mail/methods.h"
#include "front/jmap/message/methods.h"

static json_t *describe_account(const struct jmap_user *user, bool is_own)
{
	return json_pack("{si si si sI so sb}", "maxMailboxesPerEmail", JMAP_MAILBOXES_PER_EMAIL,
		"maxMailboxDepth", MAILBOX_DEPTH_MAX, "maxSizeMailboxName", JMAP_MAILBOX_NAME_MAX,
		"maxSizeAttachmentsPerEmail", (json_int_t)jmap_attachment_bytes_max(),
		"emailQuerySortOptions", jmap_words(JMAP_EMAIL_SORTS), "mayCreateTopLevelMailbox",
		is_own);
}

static struct error *add_states(struct jmap_call *call, json_t *states)
{
	const char *emails, *mailboxes;
	TRY(jmap_email_state(call, NULL, &emails));
	TRY(jmap_mailbox_state(call, NULL, &mailboxes));
	jmap_put(states, "Email", json_string(emails));
	jmap_put(states, "Thread", json_string(emails));
	jmap_put(states, "Mailbox", json_string(mailboxes));
	return NULL;
}

static const struct jmap_method methods[] = {
	{"Mailbox/get", jmap_mailbox_get, JMAP_GET_ARGUMENTS},
	{"Mailbox/changes", jmap_mailbox_changes, JMAP_CHANGES_ARGUMENTS},
	{"Mailbox/query", jmap_mailbox_query, JMAP_QUERY_ARGUMENTS " sortAsTree filterAsTree"},
	{"Mailbox/queryChanges", jmap_mailbox_query_changes,
		JMAP_QUERY_CHANGES_ARGUMENTS " sortAsTree filterAsTree"},
	/* Mailbox/set needs no write access, because a reader can subscribe even in a read-only
	 * account. */
	{"Mailbox/set", jmap_mailbox_set, JMAP_SET_ARGUMENTS " onDestroyRemoveEmails"},
	{"Thread/get", jmap_thread_get, JMAP_GET_ARGUMENTS},
	{"Thread/changes", jmap_thread_changes, JMAP_CHANGES_ARGUMENTS},
	{"Email/changes", jmap_email_changes, JMAP_CHANGES_ARGUMENTS},
	{"Email/query", jmap_email_query, JMAP_QUERY_ARGUMENTS " collapseThreads"},
	{"Email/queryChanges", jmap_email_query_changes,
		JMAP_QUERY_CHANGES_ARGUMENTS " collapseThreads"},
	{"Email/set", jmap_email_set, JMAP_SET_ARGUMENTS, .needs_write_access = true},
	{"Email/copy", jmap_email_copy,
		"fromAccountId ifFromInState ifInState create onSuccessDestroyOriginal "
		"destroyFromIfInState",
		.needs_write_access = true},
	{"Email/get", jmap_email_get, JMAP_GET_ARGUMENTS " " JMAP_BODY_ARGUMENTS},
	{"Email/parse", jmap_email_parse, "blobIds properties " JMAP_BODY_ARGUMENTS},
	{"Email/import", jmap_email_import, "ifInState emails", .needs_write_access = true},
	{"SearchSnippet/get", jmap_snippet_get, "filter emailIds"},
	{0},
};

const struct jmap_capability jmap_mail_capability = {
	.uri = "urn:ietf:params:jmap:mail",
	.describe_account = describe_account,
	.methods = methods,
	.add_states = add_states,
};
