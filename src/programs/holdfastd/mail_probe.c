/* Delivers a message to the probe's mailbox, reads it back and deletes it. */

#include "programs/holdfastd/mail_probe.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/metric.h"
#include "base/periodic.h"
#include "programs/runtime/storage_monitor.h"

#define TIMEOUT_NS (20 * NS_PER_S)
#define TICK_NS NS_PER_S

METRIC_GAUGE_OPTIONAL(age, "mail_probe_age_seconds",
	"Time since the mail-to-self check last succeeded, or since the start");

struct mail_probe {
	struct delivery_service service;
	struct uuid node;
	struct periodic job;
	uint64_t due_ns;
};

static struct error *find_recipient(
	struct op *op, const struct mail_probe *probe, struct delivery_recipient *ret_recipient)
{
	/* Each node has its own folder, which it may empty. */
	*ret_recipient = (struct delivery_recipient){.address = slice_from_cstr(mail_probe_address),
		.folder = slice_printf(
			&op->arena, "Health check/%s", uuid_text(&op->arena, probe->node))};
	TRY(delivery_resolve(op, &probe->service, false, ret_recipient));
	if (ret_recipient->target_count != 1 || ret_recipient->targets[0].kind != TARGET_ACCOUNT)
		return op_fail(op, ERR_INVALID, "the address must lead to one local user");
	return NULL;
}

static struct error *read_back(struct op *op, struct mail_store *store, struct account_id account,
	const struct mailbox_status *folder, struct slice sent)
{
	struct uid_set newest;
	struct message *messages;
	size_t count;
	struct slice content = SLICE_NONE;
	uid_set_init(&newest, &op->arena);
	uid_set_add(&newest, MAX_OF(folder->uidnext, 2U) - 1);
	TRY(mailbox_messages(op, store, account, folder->id, &newest, &messages, &count));
	if (count)
		TRY(message_content(op, store, &messages[0], 0, SIZE_MAX, &content));
	if (!slice_ends_with(content, sent))
		return op_fail(op, ERR_UNAVAILABLE, "the delivered message was not read back");
	return NULL;
}

static struct error *probe_once(struct op *op, const struct mail_probe *probe)
{
	struct mail_store *store = probe->service.store;
	struct delivery_recipient recipient;
	struct mailbox_status folder;
	struct expunge_result expunged;
	struct delivery_result result;
	TRY(find_recipient(op, probe, &recipient));
	struct account_id account = recipient.targets[0].account;
	struct delivery_mail mail = {.protocol = "probe",
		.peer = "local",
		.content = slice_printf(&op->arena, "Subject: Holdfast health check\r\n\r\n%s\r\n",
			uuid_text(&op->arena, uuid_v7()))};
	delivery_prepare(&mail, 1);
	TRY(deliver_to_account(op, &probe->service, &mail, &recipient, SLICE_NONE, &result));
	TRY(mailbox_find(op, store, account, recipient.folder, &folder));
	TRY(read_back(op, store, account, &folder, mail.content));
	return mailbox_expunge(op, store, account, folder.id, NULL, false, &expunged);
}

/* This job runs more often than a probe is due, to keep the metric of the probe's age current. */
static struct error *probe_if_due(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct mail_probe *probe = context;
	struct error *err = &periodic_not_due;
	if (clock_monotonic_ns() >= probe->due_ns) {
		op->deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
		err = probe_once(op, probe);
		probe->due_ns = clock_monotonic_ns() + mail_probe_interval_ms * NS_PER_MS;
	}
	metric_set(&age,
		err ? (int64_t)((clock_monotonic_ns() - probe->job.succeeded_ns) / NS_PER_S) : 0);
	*ret_pause_ns = MIN_OF(TICK_NS, mail_probe_interval_ms * NS_PER_MS);
	return err;
}

struct mail_probe *mail_probe_start(const struct delivery_service *service, struct uuid node)
{
	if (!mail_probe_address)
		return NULL;
	struct mail_probe *probe = HEAP_NEW(struct mail_probe);
	/* The probe's delivery service has no scripts and no queue, so the message either reaches
	 * the folder or fails. */
	*probe = (struct mail_probe){.service = {.accounts = service->accounts,
					     .store = service->store,
					     .server_name = service->server_name},
		.node = node,
		.job.failures = {.problem = "the mail-to-self check (health.probe_address) fails",
			.threshold = 2,
			.traits = HEALTH_IS_OUTAGE}};
	periodic_start(&probe->job, "mail-probe", 0, probe_if_due, probe);
	return probe;
}

void mail_probe_stop(struct mail_probe *probe)
{
	if (!probe)
		return;
	periodic_stop(&probe->job);
	free(probe);
}
