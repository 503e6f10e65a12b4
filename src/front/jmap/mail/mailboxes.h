#pragma once

/* The folders of an account as the user sees them, as Mailbox objects (RFC 8621 section 2). */

#include "front/jmap/core/call.h"
#include "mail/catalog/catalog.h"

#define JMAP_MAILBOX_NAME_MAX 490
#define JMAP_SORT_ORDER_ENTRY "/private/vendor/holdfast/sort-order"
#define JMAP_MAILBOX_COUNTS "totalEmails unreadEmails totalThreads unreadThreads"

struct jmap_mailbox {
	struct mailbox_status status;
	struct access_mailbox access;
	/* The nearest ancestor that the user may list. IMAP can delete a parent and leave its
	 * children, so this need not be the direct parent. */
	const struct jmap_mailbox *parent;
	bool lacks_direct_parent;
	uint32_t use;   /* the special use from which the role comes */
	json_t *object; /* the Mailbox object, at first without its counts */
};

struct jmap_mailboxes {
	struct jmap_mailbox *items; /* parents come before their children */
	size_t count;
	struct slice prefix; /* the prefix of the names in the user's subscriptions */
	json_t *objects;     /* the items' objects, in the same order; the list owns them */
};

void jmap_mailboxes_done(struct jmap_mailboxes *list);
#define AUTO_MAILBOXES __attribute__((cleanup(jmap_mailboxes_done))) struct jmap_mailboxes

/* Reads all Mailboxes, without their counts. *ret_list must be zeroed, or be the result of an
 * earlier call, whose objects are then released. */
MUST_CHECK struct error *jmap_mailboxes_read(
	struct jmap_call *call, struct jmap_mailboxes *ret_list);

/* Returns NULL if the list has no such Mailbox. */
const struct jmap_mailbox *jmap_mailbox_find(const struct jmap_mailboxes *list, const char *id);

/* Opens the catalog, reads the Mailboxes and adds their counts. The list is read after the catalog,
 * so that nothing in it is older than *ret_state. The caller must close the catalog even if this
 * fails. In another user's account, `choice` is ignored, because the state covers the whole
 * list. */
MUST_CHECK struct error *jmap_mailboxes_open(struct jmap_call *call, struct mailbox_choice choice,
	struct catalog **ret_catalog, struct jmap_mailboxes *ret_list,
	struct catalog_state *ret_state);

/* Reads only the chosen Mailboxes. They get their counts only if choice.subject is set. */
MUST_CHECK struct error *jmap_mailboxes_read_chosen(
	struct jmap_call *call, struct mailbox_choice choice, struct jmap_mailboxes *ret_list);

/* Was the Mailbox created after `state`? A client must not see it yet, because if it is deleted
 * soon, the changes since that state do not mention it. */
bool jmap_mailbox_is_newer(const struct jmap_call *call, const struct jmap_mailbox *mailbox,
	struct catalog_state state);

/* This is a `state` function for struct jmap_setter. */
MUST_CHECK struct error *jmap_mailbox_state(
	struct jmap_call *call, void *context, const char **ret_state);

/* Returns the special use for a role, or 0 if there is none. */
uint32_t jmap_role_use(struct slice role);

struct slice jmap_subscription_name(
	struct arena *arena, const struct jmap_mailboxes *list, struct slice path);
