#pragma once

/* The methods for Mailboxes, Threads and Emails that need no content (RFC 8621). */

#include "front/jmap/core/call.h"

extern const struct jmap_capability jmap_mail_capability;

#define JMAP_EMAIL_SORTS                                                            \
	"receivedAt size from to subject sentAt hasKeyword allInThreadHaveKeyword " \
	"someInThreadHaveKeyword"
/* The mailboxes of one Email are limited, because each adds steps to a single commit. */
#define JMAP_MAILBOXES_PER_EMAIL 32

MUST_CHECK struct error *jmap_mailbox_get(struct jmap_call *call);
MUST_CHECK struct error *jmap_mailbox_changes(struct jmap_call *call);
MUST_CHECK struct error *jmap_mailbox_query(struct jmap_call *call);
MUST_CHECK struct error *jmap_mailbox_query_changes(struct jmap_call *call);
MUST_CHECK struct error *jmap_mailbox_set(struct jmap_call *call);

MUST_CHECK struct error *jmap_thread_get(struct jmap_call *call);
MUST_CHECK struct error *jmap_thread_changes(struct jmap_call *call);

MUST_CHECK struct error *jmap_email_changes(struct jmap_call *call);
MUST_CHECK struct error *jmap_email_query(struct jmap_call *call);
MUST_CHECK struct error *jmap_email_query_changes(struct jmap_call *call);
MUST_CHECK struct error *jmap_email_set(struct jmap_call *call);
MUST_CHECK struct error *jmap_email_copy(struct jmap_call *call);
