#include "programs/holdfastd/sending.h"

#include "base/clock.h"
#include "base/confined/child.h"
#include "base/health.h"
#include "base/log.h"
#include "programs/holdfastd/blank_store.h"
#include "events/consumer/webhook.h"
#include "jobs/task/move_kind.h"
#include "users/directory/moving/old_server.h"
#include "mta/dispatch/probe.h"
#include "mta/envelope/smtp_config.h"
#include "mta/intake/outbox.h"
#include "users/scripts/filters.h"
#include "front/smtp/smtp.h"
#include "mta/mailauth/inbound.h"
#include "mta/queue/manage.h"
#include "mta/rules/rule.h"
#include "mta/scan/scan.h"
#include "mta/transport/names.h"
#include "mta/transport/settings.h"
#include "mail/texts/texts.h"
#include "mta/transport/transport.h"
#include "net/endpoint.h"
#include "wire/dns/resolver.h"

#define HEALTH_DEADLINE_NS NS_PER_S

HEALTH_SIGNAL(stranded_health, HEALTH_QUEUE, 1,
	"the queue has mail, but outbound.enabled is off; switch it on and restart",
	.traits = HEALTH_IS_OUTAGE);

/* Checks the settings that an inbound route needs. The mail that the inner server sends back out
 * gets signed, so forged mail must be recognised on its way in. */
static struct error *check_inbound_needs(struct op *op)
{
	if (sending_is_enabled && mailauth_config.mx_checks)
		return NULL;
	return op_fail(
		op, ERR_INVALID, "an inbound route requires outbound.enabled and smtp.mx_checks");
}

struct error *sending_check(struct op *op, const char **ret_setting)
{
	TRY(smtp_check_settings(op, ret_setting));
	TRY(resolver_check(op, ret_setting));
	TRY(filters_check(op, ret_setting));
	TRY(scan_check(op, ret_setting));
	bool has_inbound_route = false;
	TRY(transport_check(op, &has_inbound_route, ret_setting));
	*ret_setting = "outbound.routes_file";
	if (has_inbound_route)
		TRY(check_inbound_needs(op));
	TRY(old_server_check(op, ret_setting));
	*ret_setting = "move.imap";
	if (old_server_is_set() && !transport_config.old_host)
		return op_fail(op, ERR_INVALID, "move.imap requires move.mail_host");
	struct site_texts *texts;
	*ret_setting = "templates.file";
	TRY(site_texts_read(op, &texts));
	site_texts_free(texts);
	return rules_check(op, ret_setting);
}

/* Fails if the queue has mail, which is stranded while sending is off. It is called only for an
 * embedded store, because in a cluster another node may do the sending. */
static struct error *find_stranded(struct op *op, struct queue *queue)
{
	struct queue_page page = {.limit = 1};
	struct queue_item *items;
	size_t count;
	do {
		page.after = page.next;
		TRY(queue_list(op, queue, &(struct queue_filter){0}, &page, &items, &count));
	} while (!count && page.next.len);
	return count ? op_fail(op, ERR_UNAVAILABLE, "see holdfastctl queue list") : NULL;
}

struct error *sending_open(struct op *op, const struct storage *storage, const char *server_name,
	struct sending *sending)
{
	struct site_texts *texts;
	TRY(site_texts_read(op, &texts));
	site_texts_install(texts);
	TRY(children_check(op));
	TRY(resolver_open(op, &sending->resolver));
	sending->signer = dkim_signer_new(storage->engine);
	sending->keeps_local_mail = storage->engine->has_remote_datacenters && !storage->maildrops;
	if (!storage->maildrops)
		TRY(filters_open(op, storage->mails, &sending->filters));
	TRY(scanners_open(op, server_name, sending->resolver, &sending->scanners));
	const struct rules_options rules = {.store = storage->mails,
		.scanners = sending->scanners,
		.accounts = storage->accounts,
		.resolver = sending->resolver,
		.server_name = server_name};
	TRY(rules_open(op, &rules, &sending->rules));
	sending->delivery.sent = sent_counter_new(storage->accounts);
	const struct outbound_options options = {.store = storage->mails,
		.sent = sending->delivery.sent,
		.filters = sending->filters,
		.accounts = storage->accounts,
		.resolver = sending->resolver,
		.signer = sending->signer,
		.rules = sending->rules,
		.server_name = server_name,
		.tells_relayed = storage->webhook_events & WEBHOOK_RELAYED,
		.tells_delayed = storage->webhook_events & WEBHOOK_DELAYED,
		.tells_bounced = storage->webhook_events & WEBHOOK_BOUNCED,
		.is_local_only = sending->keeps_local_mail && !sending_is_enabled};
	TRY(outbound_open(op, &options, &sending->outbound));
	struct queue *queue = outbound_queue(sending->outbound);
	sending->delivery = (struct delivery_service){.store = storage->mails,
		.accounts = storage->accounts,
		.queue = sending_is_enabled ? queue : NULL,
		.local_queue = sending->keeps_local_mail ? queue : NULL,
		.filters = sending->filters,
		.server_name = server_name,
		.rules = sending->rules,
		.send_outgoing = outgoing_queue,
		.confirm_refusal = blank_store_confirm_refusal,
		.ask_old_server = prober_ask,
		.ask_inner_server = prober_ask_inner,
		.prober = outbound_prober(sending->outbound),
		.sent = options.sent,
		.records_sent = storage->webhook_events & WEBHOOK_SENT};
	task_move_set_relay_check(prober_check, outbound_prober(sending->outbound));
	if (sending_is_enabled)
		outbox_set_finisher(storage->mails, outgoing_finish, &sending->delivery);
	if (!sending_is_enabled && !storage->engine->is_shared)
		health_record(&stranded_health, op, find_stranded(op, queue));
	return NULL;
}

/* Probes the DNS resolver only if mail depends on it. Held mail needs no lookup, and a relay's
 * address is resolved without DNSSEC validation. */
static void probe_resolver_if_used(struct sending *sending)
{
	bool sends = sending_is_enabled && !queue_config.holds_outbound;
	if (mailauth_config.mx_checks ||
		(sends && (!transport_config.relay || transport_config.routes_file)))
		resolver_probe(sending->resolver);
}

struct error *sending_reload(struct op *op, struct sending *sending)
{
	const char *setting;
	struct error *err = smtp_check_settings(op, &setting);
	if (err)
		return op_wrap(op, err, "%s", setting);
	if (outbound_has_inbound_route(sending->outbound))
		TRY(check_inbound_needs(op));

	struct rule_set *rules;
	TRY(rules_read(op, sending->rules, &rules));
	struct site_texts *texts;
	err = site_texts_read(op, &texts);
	if (!err && sending->filters)
		err = filters_reload(op, sending->filters);
	if (err) {
		rule_set_release(rules);
		site_texts_free(texts);
		return err;
	}
	rules_install(sending->rules, rules);
	site_texts_install(texts);
	probe_resolver_if_used(sending);
	return NULL;
}

void sending_start(struct sending *sending)
{
	probe_resolver_if_used(sending);
	if (sending_is_enabled || sending->keeps_local_mail)
		outbound_start(sending->outbound);
}

/* Returns true if SMTP listens on port 25 of a public or wildcard address. A private address does
 * not count, because a gateway may then make the checks. */
static bool listens_on_public_port_25(struct op *op)
{
	struct endpoint *endpoints;
	size_t count;
	if (endpoints_resolve(op, smtp_addresses.smtp, &endpoints, &count))
		return false;
	for (size_t i = 0; i < count; i++) {
		const union smtp_socket_address *at = (const void *)&endpoints[i].address;
		bool is_v4 = at->any.sa_family == AF_INET;
		if (endpoints[i].path || ntohs(is_v4 ? at->v4.sin_port : at->v6.sin6_port) != 25)
			continue;
		if (ip_is_public(at) || (is_v4 ? at->v4.sin_addr.s_addr == INADDR_ANY
					       : IN6_IS_ADDR_UNSPECIFIED(&at->v6.sin6_addr)))
			return true;
	}
	return false;
}

const char *sending_find_exposure(struct op *op)
{
	if (mailauth_config.mx_checks || !smtp_addresses.smtp || !listens_on_public_port_25(op))
		return NULL;
	return "port 25 is public and smtp.mx_checks is off, so forged mail from our own domains "
	       "is accepted; turn it on, or let smtp.listen name a private address";
}

const char *sending_describe_filtering(struct op *op, const struct rules *rules)
{
	if (rules->options.scanners || slice_from_cstr(smtp_config.gateways).len ||
		!smtp_addresses.smtp || !listens_on_public_port_25(op))
		return NULL;
	return "no filter checks incoming mail for spam and viruses; connect rspamd or a milter, "
	       "or "
	       "name the host that does it in smtp.gateways";
}

void sending_find_faults(struct op *op, struct sending *sending, struct buf *findings)
{
	uint64_t deadline_ns = op->deadline_ns;
	if (!sending_is_enabled && !sending->keeps_local_mail)
		return;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), HEALTH_DEADLINE_NS);
	struct error *err = outbound_find_faults(op, sending->outbound, findings);
	op->deadline_ns = deadline_ns;
	if (!err)
		return;
	struct slice finding = slice_printf(
		&op->arena, "the mail queue cannot be read: %s", error_chain(&op->arena, err));
	buf_append(findings, slice_of(&finding, sizeof(finding)));
}

void sending_close(struct sending *sending)
{
	if (sending->delivery.store)
		outbox_set_finisher(sending->delivery.store, NULL, NULL);
	outbound_close(sending->outbound);
	sent_counter_free(sending->delivery.sent);
	rules_close(sending->rules);
	site_texts_install(NULL);
	scanners_close(sending->scanners);
	filters_close(sending->filters);
	if (sending->signer)
		dkim_signer_free(sending->signer);
	resolver_close(sending->resolver);
}
