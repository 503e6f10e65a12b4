/* Selects queued mail, and encodes a selection as a command for a shard's owner. */

#include "base/clock.h"
#include "format/address_filter.h"
#include "mta/queue/internal.h"
#include "base/domain_set.h"

const char *const queue_phase_names[] = {"new", "deferred", "held", "scheduled", "damaged", NULL};

enum queue_order recipient_order(
	const struct queue_item *item, const struct queue_recipient *recipient)
{
	struct reader exceptions = reader_of(item->control.exceptions);
	while (exceptions.rest.len) {
		struct slice address = reader_slice(&exceptions);
		uint8_t order = reader_u8(&exceptions);
		/* A damaged order counts as a hold, so that nothing is guessed. */
		if (exceptions.failed || order > ORDER_BOUNCE)
			return ORDER_HOLD;
		if (slice_equal(address, recipient->address))
			return order;
	}
	return item->control.order;
}

bool queue_holds_outbound(void)
{
	return queue_config.holds_outbound;
}

enum queue_phase queue_recipient_phase(
	const struct queue_item *item, const struct queue_recipient *recipient)
{
	if (item->is_damaged)
		return PHASE_DAMAGED;
	if (recipient_order(item, recipient) == ORDER_HOLD || item->group.is_suspended ||
		(queue_config.holds_outbound && !queue_item_is_local(item)))
		return PHASE_HELD;
	if (item->envelope.release_us > clock_realtime_us())
		return PHASE_SCHEDULED;
	return item->group.events ? PHASE_DEFERRED : PHASE_NEW;
}

static bool recipient_matches(const struct queue_filter *filter, const struct queue_item *item,
	const struct queue_recipient *recipient)
{
	return recipient->state == QUEUE_PENDING &&
	       (!filter->phase || filter->phase == queue_recipient_phase(item, recipient)) &&
	       (!filter->recipient.len ||
		       address_filter_matches(filter->recipient, recipient->address));
}

bool queue_filter_selects(const struct queue_filter *filter, const struct queue_item *item,
	const struct queue_recipient *recipient)
{
	return recipient_matches(filter, item, recipient) &&
	       !order_is_final(recipient_order(item, recipient));
}

bool queue_filter_owns(
	const struct queue_filter *filter, struct uuid recorded, struct slice address)
{
	return uuid_is_nil(recorded) ? domain_set_has(filter->domains, address)
				     : uuid_equal(recorded, filter->tenant);
}

static bool is_of_tenant(const struct queue_filter *filter, const struct queue_item *item)
{
	return queue_filter_owns(filter, item->envelope.login_tenant.id, item->envelope.login) ||
	       (!filter->is_only_submitted && queue_filter_owns(filter, item->group.owner_tenant.id,
						      queue_item_owner(item)));
}

/* Mail stays with the tenants recorded for it, even if the account's domain passes to another
 * tenant. */
static bool is_within_reach(struct uuid tenant, const struct queue_item *item)
{
	const struct uuid login = item->envelope.login_tenant.id,
			  owner = item->group.owner_tenant.id;
	return uuid_is_nil(tenant) || (uuid_is_nil(login) && uuid_is_nil(owner)) ||
	       uuid_equal(login, tenant) || uuid_equal(owner, tenant);
}

bool filter_matches(const struct queue_filter *filter, const struct queue_item *item)
{
	if (!uuid_is_nil(filter->id) && !uuid_equal(filter->id, item->id))
		return false;
	if (!uuid_is_nil(filter->submitter) &&
		!uuid_equal(filter->submitter, item->envelope.submitter) &&
		!uuid_equal(filter->submitter, item->group.forwarder))
		return false;
	if (filter->until_us && item->envelope.accepted_us > filter->until_us)
		return false;
	if (!is_within_reach(filter->acting_tenant, item))
		return false;
	if (filter->domains.len && !is_of_tenant(filter, item))
		return false;
	if (item->is_damaged)
		return !filter->sender.len && !filter->recipient.len && !filter->older_than_ms &&
		       !filter->login.len && (!filter->phase || filter->phase == PHASE_DAMAGED);
	if (filter->login.len && !address_filter_matches(filter->login, item->envelope.login) &&
		!address_filter_matches(filter->login, item->group.forwarder_address))
		return false;
	if (filter->sender.len && !address_filter_matches(filter->sender, item->envelope.sender))
		return false;
	if (filter->older_than_ms &&
		clock_realtime_us() / 1000 <
			item->envelope.accepted_us / 1000 + filter->older_than_ms)
		return false;
	for (size_t i = 0; i < item->recipient_count; i++)
		if (recipient_matches(filter, item, &item->recipients[i]))
			return true;
	return false;
}

/* clang-format off */
static const struct column command_columns[] = {
	COLUMN(command_request, is_flush, COLUMN_U8),
	COLUMN(command_request, filter.id, COLUMN_UUID),
	COLUMN(command_request, filter.sender, COLUMN_BYTES),
	COLUMN(command_request, filter.recipient, COLUMN_BYTES),
	COLUMN(command_request, filter.phase, COLUMN_U8),
	COLUMN(command_request, filter.older_than_ms, COLUMN_U64),
	COLUMN(command_request, filter.login, COLUMN_BYTES),
	COLUMN(command_request, filter.submitter, COLUMN_UUID),
	COLUMN(command_request, filter.domains, COLUMN_BYTES),
	COLUMN(command_request, filter.tenant, COLUMN_UUID)};
/* clang-format on */
static const struct row_type command_row = ROW_TYPE(command_request, command_columns);

struct slice command_encode(struct arena *arena, const struct command_request *command)
{
	return row_encode_in(arena, &command_row, command);
}

struct error *command_decode(
	struct op *op, struct slice encoded, struct command_request *ret_command)
{
	return row_decode(op, &command_row, encoded, ret_command);
}
