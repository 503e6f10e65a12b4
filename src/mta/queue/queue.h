#pragma once

/* The mail queue: it keeps accepted mail until each recipient is delivered, bounced or deleted. It
 * decides what is due and how much runs at once; a carrier makes the attempts. Any thread may call.
 * README.md in this folder lists the invariants, the states and the races. */

#include "base/setting.h"
#include "mail/store/store.h"
#include "storage/schema/queue.h"

struct queue;

struct queue_config {
	uint64_t retry_min_ms, retry_max_ms;
	uint64_t delay_warning_ms; /* 0: none */
	uint64_t lifetime_ms;
	uint64_t overdue_ms; /* 0: never */
	uint64_t lease_ms;
	uint64_t concurrency;
	uint64_t destination_concurrency, host_concurrency;
	uint64_t destination_rate; /* mails per minute; 0: no limit */
	bool holds_outbound;
};

extern struct queue_config queue_config;
extern const struct setting queue_settings[];

/* One group of recipients of a mail, as read from the store. */
struct queue_item {
	struct uuid id;
	uint32_t number;
	struct queue_envelope envelope;
	struct queue_group group;
	struct queue_control control;
	struct queue_recipient *recipients;
	size_t recipient_count;
	uint64_t group_version, control_version;
	struct slice stored_content; /* set if the content is in a row and was asked for */
	bool has_leftovers;          /* the mail is not in the queue, but a row of it exists */
	bool is_damaged;             /* only `id`, `number` and the control are known */
	struct address_owner sender_owner; /* set by the carrier's find_owners */
};

static inline bool queue_item_is_local(const struct queue_item *item)
{
	return item->recipient_count && !uuid_is_nil(item->recipients[0].account);
}

/* Returns when the mail first reached the server, also if it has been in a repository since. */
static inline uint64_t queue_item_arrived_us(const struct queue_item *item)
{
	return item->envelope.arrived_us ? item->envelope.arrived_us : item->envelope.accepted_us;
}

/* The local address that is responsible for the group; empty if none is. */
static inline struct slice queue_item_owner(const struct queue_item *item)
{
	if (item->group.via.len)
		return item->group.via;
	return item->group.forwarder_address.len ? item->group.forwarder_address
						 : item->envelope.login;
}

/* Who may see an entry of the mail log about this recipient. */
static inline struct mail_tenants queue_item_tenants(
	const struct queue_item *item, const struct queue_recipient *recipient)
{
	return (struct mail_tenants){
		item->envelope.login_tenant.id, recipient->original_tenant, recipient->tenant};
}

/* The address that chooses the route. Mail without a sender, such as a vacation reply, uses its
 * owner's address. */
static inline struct slice queue_item_origin(const struct queue_item *item)
{
	return item->group.sender.len ? item->group.sender : queue_item_owner(item);
}

/* A flow is the mail that shares one turn in the scheduler's round-robin: a tenant's, or else one
 * sender's. A tenant's flow is named by this prefix and the tenant's name. */
#define QUEUE_TENANT_PREFIX "tenant:"

static inline bool queue_item_is_tracked(const struct queue_item *item)
{
	return !uuid_is_nil(item->envelope.submission);
}

/* Sets a result that comes from this server, not from a peer. */
static inline void queue_set_result(struct queue_recipient *recipient, enum queue_state state,
	const char *status, const char *reply)
{
	recipient->state = state;
	recipient->status = slice_from_cstr(status);
	recipient->reply = slice_from_cstr(reply);
	recipient->peer = SLICE_NONE;
	recipient->is_peer_reply = false;
}

/* Statuses of a pending local recipient that the queue acts on. */
#define QUEUE_STATUS_HOME_AWAY "4.4.1"
#define QUEUE_STATUS_FULL "4.2.2"
#define QUEUE_STATUS_UNKNOWN "4.1.1"

/* ---- What the queue needs from the layer above ---- */

struct queue_route {
	struct slice destination;
	uint64_t concurrency;      /* 0: the default */
	uint64_t mails_per_minute; /* 0: the default */
};

struct queue_attempt {
	struct queue_item *item;
	struct slice content;
	/* Must be called before the end of the data is sent to another server. If it returns false,
	 * the data must not be ended. */
	bool (*may_finish)(void *context);
	/* Must be called before an MX host is contacted. If it returns false, the host must not be
	 * contacted, and the queue repeats the attempt when the host has room. */
	bool (*may_connect)(void *context, struct slice host);
	void *context;

	/* The carrier sets the following results. */
	bool is_destination_down;
	bool is_throttled; /* the server has asked for less mail */
	struct slice tls;
};

struct queue_carrier {
	/* Chooses the destination, and must not block. It is not called for local recipients.
	 * `name` is the group's route. */
	struct queue_route (*route)(struct op *op, void *context, struct slice sender,
		struct slice recipient, struct slice name);
	/* Makes the attempt, and sets the state and the last reply of each pending recipient. It
	 * sets DOUBT_LOST_REPLY where the mail may have arrived without a reply. */
	void (*send)(struct op *op, void *context, struct queue_attempt *attempt);
	/* Does the sender want to know the recipient's state? Pending means delayed. */
	bool (*wants_report)(
		const struct queue_item *item, const struct queue_recipient *recipient);
	/* Durably reports on the recipients with `owes_report`. It is repeated after an error or a
	 * crash. `content` is empty if it cannot be read. */
	struct error *(*report)(
		struct op *op, void *context, const struct queue_item *item, struct slice content);
	void *context;
	/* The carrier delivers only to local mailboxes and cannot report, so no mail may fail or
	 * expire. */
	bool is_local_only;
	/* `check_cancelled` and `track` are called only for mail whose envelope names a
	 * submission. */
	/* Has the user cancelled this delayed mail? If not, and `is_due` is set, the mail can no
	 * longer be cancelled. */
	struct error *(*check_cancelled)(struct op *op, void *context,
		const struct queue_item *item, bool is_due, bool *ret_is_cancelled);
	/* Durably copies the recipients' states to the submission's record. The call may be
	 * repeated. */
	struct error *(*track)(struct op *op, void *context, const struct queue_item *item);
	/* Returns the debts for the recipient's new state: the work that must follow it, as a set
	 * of enum queue_pending_work. If this callback is NULL, there are never any debts. */
	unsigned (*debts_for)(void *context, const struct queue_recipient *recipient);
	/* Durably settles this debt for the recipients that have it. The call is repeated after an
	 * error or a crash. PENDING_RULES comes before the report, and may clear `owes_report`.
	 * `content` is as for `report`. */
	struct error *(*settle)(struct op *op, void *context, struct queue_item *item,
		enum queue_pending_work debt, struct slice content);
	/* Must the group wait, because its tenant is suspended? May be NULL. */
	struct error *(*check_suspended)(struct op *op, void *context,
		const struct queue_item *item, bool *ret_is_suspended);
	/* Sets the owners of the sender and the recipients, before each call of `send`, `report`
	 * and `settle`. An error defers that call. May be NULL. */
	struct error *(*find_owners)(struct op *op, void *context, struct queue_item *item);
	/* Durably stores forwarded mail for the user who forwards it, before an administrator's
	 * order deletes the mail. The call may be repeated. May be NULL. */
	struct error *(*keep_forward)(
		struct op *op, void *context, const struct queue_item *item, struct slice content);
};

/* Borrows the store. Nothing runs until the steps of mta/queue/steps.h are called. */
struct queue *queue_new(
	struct mail_store *store, const char *node_name, const struct queue_carrier *carrier);
void queue_free(struct queue *queue);

/* ---- Adding mail ---- */

struct queue_target {
	/* The recipient may have failed already. Then only its report remains to be sent. */
	struct queue_recipient recipient;
	/* The following members are as in struct queue_group. */
	struct slice sender, header, route;
	struct uuid forwarder;
	struct slice forwarder_address;
	struct slice via, flow;
	struct tenant_ref owner_tenant;
};

struct queue_request {
	struct uuid id;
	/* The caller sets the envelope's members up to `release_us`. An `accepted_us` of 0 means
	 * now. */
	struct queue_envelope envelope;
	struct queue_control control; /* applies to every group */
	struct slice content;
	struct queue_target *targets; /* reordered by the call */
	size_t target_count;
	struct uuid cause; /* another id under which a trace finds the mail; nil: none */
	bool is_inherited; /* from another queue, so each recipient's `debts` is set already */
};

/* The mail is durable and will be attempted if this returns NULL. After an error the queue discards
 * whatever was written. The mail can then be sent only if the node crashes or loses its shard
 * first. */
MUST_CHECK struct error *queue_add(
	struct op *op, struct queue *queue, struct queue_request *request);
