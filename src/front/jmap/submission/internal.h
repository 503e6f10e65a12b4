#pragma once

/* What the files of this folder share. */

#include "front/jmap/core/set.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/settings/small_type.h"
#include "front/jmap/submission/capabilities.h"
#include "users/identity/identities.h"
#include "mta/intake/submit.h"

#define JMAP_IDENTITY 'I'

/* ---- identity.c ---- */

MUST_CHECK struct error *jmap_identity_get(struct jmap_call *call);
MUST_CHECK struct error *jmap_identity_changes(struct jmap_call *call);
MUST_CHECK struct error *jmap_identity_set(struct jmap_call *call);

/* Returns ERR_NOT_FOUND for an unknown id. `id` may be NULL or a creation id. */
MUST_CHECK struct error *jmap_identity_find(
	struct jmap_call *call, const char *id, struct identity *ret_identity);

/* ---- envelope.c. The first two set the record's sender and recipients. ---- */

MUST_CHECK struct error *jmap_envelope_read(
	struct jmap_call *call, json_t *envelope, struct submission_record *record);
MUST_CHECK struct error *jmap_envelope_derive(struct jmap_call *call, struct slice content,
	const struct identity *identity, struct submission_record *record);
json_t *jmap_envelope_of(struct arena *arena, const struct submission_record *record);

/* ---- sending.c ---- */

/* Returns ERR_NOT_FOUND for an unknown id. `id` may be NULL or a creation id. */
MUST_CHECK struct error *jmap_email_find(
	struct jmap_call *call, const char *id, struct jmap_email **ret_email);

/* Runs `send` with an operation of its own as call->op, which submit() requires, and which frees
 * the message afterwards. Only JSON values and the error outlive it. */
MUST_CHECK struct error *jmap_in_own_op(struct jmap_call *call,
	struct error *(*send)(struct jmap_call *call, void *context), void *context);

/* Fills in the user, submits, and turns a refusal into its SetError. */
MUST_CHECK struct error *jmap_submit(struct jmap_call *call, struct submit_request *request);

/* Checks the types of onSuccessUpdateEmail and onSuccessDestroyEmail. */
MUST_CHECK struct error *jmap_on_success_check(struct jmap_call *call);

/* Schedules the Email/set that onSuccessUpdateEmail and onSuccessDestroyEmail ask for. `emails` has
 * the Email's id for each object that succeeded, by the object's id or by "#" and its creation
 * id. */
void jmap_on_success_apply(struct jmap_call *call, const json_t *emails);
