#pragma once

/* Mail repositories: named stores for mail that was accepted but not delivered. A repository exists
 * while it has mail. Any thread. */

#include "mail/store/store.h"
#include "storage/schema/repository.h"

#define REPOSITORY_QUARANTINE "quarantine"
#define REPOSITORY_ERRORS "errors"
#define REPOSITORY_FORWARDS "refused-forwards"
#define REPOSITORY_NAME_MAX 64

struct repository_mail {
	struct repository_envelope envelope;
	const struct repository_recipient *recipients;
	size_t recipient_count;
	struct slice received_by_us; /* as in struct delivery_mail */
	struct slice content;
	/* The following members are set when the mail is read. */
	struct slice repository;
	struct uuid id;
	uint64_t version; /* the version of the mail's row */
	bool is_damaged;  /* the envelope cannot be read, and is empty */
};

/* Returns when the mail first reached the server, which may be long before it was stored. */
static inline uint64_t repository_arrived_us(const struct repository_mail *mail)
{
	return mail->envelope.arrived_us ? mail->envelope.arrived_us : uuid_made_at_us(mail->id);
}

/* A valid name has 1 to REPOSITORY_NAME_MAX lower-case letters, digits, '-' and '_'. */
bool repository_name_is_valid(struct slice name);

/* The mail is durable when this returns NULL. After an error the mail may have been stored, but the
 * client must retry. `ret_id` may be NULL. */
MUST_CHECK struct error *repository_store(struct op *op, struct mail_store *store,
	struct slice name, const struct repository_mail *mail, struct uuid *ret_id);
