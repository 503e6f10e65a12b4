#include "programs/holdfastd/dns_watch.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/mail/admin_domain_dns.h"
#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/periodic.h"
#include "base/text_file.h"
#include "programs/runtime/storage_monitor.h"
#include "storage/cluster/nodes.h"
#include "users/directory/account.h"
#include "users/directory/tenants/tenants.h"

/* This file of the data directory lists the DNS records that have once been correct, one on each
 * line. */
#define SEEN_FILE "DNS_SEEN"
#define SEEN_MAX MIB(64)
#define DOMAINS_PER_PAGE 1000
/* The longest wait for the first check, and for the next one while there is a finding, a failed
 * lookup or a DKIM rotation. */
#define SOON_MS UINT64_C(1800000)
#define ADVICE                                                                             \
	"; see holdfastctl domain dns DOMAIN --check or, if that is intended, remove the " \
	"domain, or its line from " SEEN_FILE " in the data directory"

HEALTH_SIGNAL(mx_gone, HEALTH_SERVICE, 1, "an MX record no longer leads to this server" ADVICE,
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(one_moved, HEALTH_SERVICE, 1, "the MX record of a hosted domain has changed" ADVICE);
HEALTH_SIGNAL(other_gone, HEALTH_SERVICE, 1,
	"an SPF, DKIM or DMARC record that was right has changed" ADVICE);
HEALTH_SIGNAL(tlsa_wrong, HEALTH_SERVICE, 1,
	"a TLSA record does not match this server's key, or will not after a renewal; see "
	"holdfastctl domain dns DOMAIN --check");

struct dns_watch {
	struct dns_watch_options options;
	struct periodic job;
};

struct losses {
	size_t count;
	const char *first;
};

struct round {
	struct op *op;
	struct dns_watch *watch;
	struct domain_dns model; /* the template for each domain's check */
	struct hash_map before;
	struct buf after;
	struct routes routes;
	struct losses mx, others, tlsa;
	bool has_right_mx, has_lost_own_mx, has_rotation;
	struct error *rotation_error; /* the first such error; the round continues */
};

static struct error *read_saved_round(struct round *round, struct slice *ret_text)
{
	struct op *op = round->op;
	const char *path = data_directory_file(&op->arena, round->watch->options.data, SEEN_FILE);
	*ret_text = SLICE("");
	if (access(path, F_OK) == 0)
		TRY(text_file_read(op, path, SEEN_MAX, ret_text));
	struct slice rest = *ret_text, line;
	while (slice_split(&rest, '\n', &line))
		hash_map_put(&round->before, line, round);
	return NULL;
}

static struct error *describe_nodes(struct round *round)
{
	struct op *op = round->op;
	const struct dns_watch_options *options = &round->watch->options;
	struct domain_dns *model = &round->model;
	struct node_info *nodes;
	size_t count;
	TRY(domain_normalise(op, slice_from_cstr(options->host), &model->host));
	TRY(node_list(op, options->engine, &nodes, &count));
	struct slice *names = ARENA_ARRAY(&op->arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++)
		if (!domain_normalise(op, nodes[i].name, &names[model->node_count]))
			model->node_count++;
	model->nodes = names;
	model->mx_hosts = options->mx_hosts;
	const char *setting;
	return routes_load(op, &round->routes, &setting);
}

/* Remembers a correct record, and counts a record as lost if it was correct before and no longer
 * is. A failed lookup changes neither. */
static void judge(struct round *round, struct op *op, const struct domain_record *record)
{
	static const char *const kinds[] = {[RECORD_MX] = "mx",
		[RECORD_SPF] = "spf",
		[RECORD_DKIM] = "dkim",
		[RECORD_DMARC] = "dmarc"};
	const char *line = arena_printf(
		&op->arena, "%s " SLICE_FMT, kinds[record->purpose], SLICE_ARG(record->name));
	if (record->status != RECORD_OK && !hash_map_find(&round->before, slice_from_cstr(line)))
		return;
	buf_printf(&round->after, "%s\n", line);
	if (record->purpose == RECORD_MX && record->status == RECORD_OK)
		round->has_right_mx = true;
	else if (record->purpose == RECORD_MX && record->status != RECORD_LOOKUP_FAILED)
		round->has_lost_own_mx |= slice_ends_with(round->model.host, record->name);
	struct losses *losses = record->purpose == RECORD_MX ? &round->mx : &round->others;
	if (record->status != RECORD_OK && record->status != RECORD_LOOKUP_FAILED &&
		!losses->count++)
		losses->first = arena_printf(&round->op->arena, SLICE_FMT ": %s",
			SLICE_ARG(record->name), record->explanation);
}

/* Reports a wrong TLSA record even if it has never been correct, because it may be left from the
 * domain's former server. Only the first finding is kept, because every domain would report the
 * record of the node's own name. */
static void judge_tlsa(struct round *round, bool is_tenants, struct domain_record record)
{
	const bool is_own_name =
		slice_equal(slice_from(record.name, strlen("_25._tcp.")), round->model.host);
	struct losses *losses = is_tenants && !is_own_name ? &round->others : &round->tlsa;
	if (record.status == RECORD_DIFFERENT && !losses->count)
		*losses = (struct losses){1, arena_printf(&round->op->arena, SLICE_FMT ": %s",
						     SLICE_ARG(record.name), record.explanation)};
}

/* Advances a DKIM rotation by whether the new key's record is published. A failed lookup neither
 * restarts the day that the key must spend in DNS, nor activates the key. */
static void advance_rotation(
	struct round *round, struct op *op, struct slice domain, const struct domain_record *record)
{
	bool is_activated = false;
	if (record->purpose != RECORD_DKIM || !record->key->rotates)
		return;
	round->has_rotation = true;
	if (record->status == RECORD_LOOKUP_FAILED)
		return;

	const struct slice selector = slice_range(
		record->name, 0, record->name.len - strlen("._domainkey.") - domain.len);
	struct error *err = dkim_keys_note_publication(op, round->watch->options.signer, domain,
		selector, record->status == RECORD_OK, &is_activated);
	if (err && err->kind != ERR_NOT_FOUND && !round->rotation_error)
		round->rotation_error = op_error_copy(round->op, err);
	if (is_activated)
		log_info(op, "dkim-key-activated", FIELD_SLICE("domain", domain),
			FIELD_SLICE("selector", selector));
}

static struct error *check_domain(struct round *round, const struct domain_info *domain)
{
	AUTO_OP(op, "dns watch");
	struct domain_dns dns = round->model;
	dns.domain = domain->name;
	dns.is_for_customer = domain->tenant.len != 0;
	if (round->watch->job.is_stopping)
		return &periodic_not_due;
	struct error *err = admin_domain_dns_describe(&op, round->watch->options.accounts,
		&round->routes, round->watch->options.net, &dns);
	if (!err)
		err = domain_dns_plan(&op, round->watch->options.signer, &dns);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : op_error_copy(round->op, err);
	domain_dns_check(&op, round->watch->options.resolver, &dns);
	for (size_t i = 0; i < dns.count; i++)
		advance_rotation(round, &op, domain->name, &dns.records[i]);
	/* The MX records come first, and share one status. */
	if (domain->is_elsewhere) {
		if (dns.records[0].status == RECORD_OK)
			round->mx.first = arena_printf(&round->op->arena,
				"the MX records of " SLICE_FMT
				" lead here, but it is marked as hosted elsewhere; the provider "
				"ends that with holdfastctl domain hosted " SLICE_FMT " here",
				SLICE_ARG(domain->name), SLICE_ARG(domain->name));
		return NULL;
	}
	for (size_t i = 0; i < dns.count; i++)
		if (!i || dns.records[i].purpose != RECORD_MX)
			judge(round, &op, &dns.records[i]);
	judge_tlsa(round, domain->tenant.len != 0,
		domain_dns_check_tlsa(&op, round->watch->options.resolver, &dns));
	return NULL;
}

/* Checks one domain. The lost records of a tenant's domain are reported to that tenant, and are no
 * health finding of the server. */
static struct error *check_for_owner(struct round *round, const struct domain_info *domain)
{
	const struct losses mx = round->mx, others = round->others;
	if (domain->tenant.len)
		round->mx = round->others = (struct losses){0};
	if (!domain->is_elsewhere || domain->tenant.len)
		TRY(check_domain(round, domain));
	if (!domain->tenant.len)
		return NULL;

	tenant_note_dns_problem(round->watch->options.accounts, domain->name,
		slice_from_cstr(round->mx.first ? round->mx.first : round->others.first));
	round->mx = mx;
	round->others = others;
	return NULL;
}

static void show(struct op *op, struct health_signal *signal, struct losses losses)
{
	if (!losses.count)
		health_clear(signal);
	else if (losses.count == 1)
		health_raise(signal, losses.first);
	else
		health_raise(signal, arena_printf(&op->arena, "%zu records, such as %s",
					     losses.count, losses.first));
}

static struct error *check_all(struct round *round)
{
	struct op *op = round->op;
	const struct dns_watch_options *options = &round->watch->options;
	struct list_part part = {.limit = DOMAINS_PER_PAGE};
	struct slice recalled;
	TRY(read_saved_round(round, &recalled));
	TRY(describe_nodes(round));
	do {
		struct domain_info *domains;
		size_t count;
		part.after = part.last;
		TRY(domain_list(op, options->accounts, &part, &domains, &count));
		for (size_t i = 0; i < count; i++)
			TRY(check_for_owner(round, &domains[i]));
	} while (part.has_more);
	/* Lost MX records are an outage only for the server's own domain, or if no domain has
	 * correct ones. Otherwise a customer may just have moved a domain away. */
	const bool is_outage = round->has_lost_own_mx || !round->has_right_mx;
	const struct losses none = {0};
	show(op, &mx_gone, is_outage ? round->mx : none);
	show(op, &one_moved, is_outage ? none : round->mx);
	show(op, &other_gone, round->others);
	show(op, &tlsa_wrong, round->tlsa);
	const struct slice lines = buf_as_slice(&round->after);
	if (slice_equal(slice_trim(lines), slice_trim(recalled)))
		return NULL;
	return data_directory_write_line(
		op, options->data, SEEN_FILE, arena_cstr(&op->arena, lines));
}

static struct error *watch_once(struct op *op, void *watch, uint64_t *ret_pause_ns)
{
	struct round round = {.op = op, .watch = watch, .after = buf_in(&op->arena)};
	struct error *err = check_all(&round);
	hash_map_done(&round.before);
	err = err ? err : round.rotation_error;
	const bool is_urgent = err || round.has_rotation || round.mx.count || round.others.count ||
			       round.tlsa.count;
	*ret_pause_ns =
		(is_urgent ? MIN_OF(health_dns_interval_ms, SOON_MS) : health_dns_interval_ms) *
		NS_PER_MS;
	return err;
}

struct dns_watch *dns_watch_start(const struct dns_watch_options *options)
{
	if (!health_dns_interval_ms)
		return NULL;
	struct dns_watch *watch = HEAP_NEW(struct dns_watch);
	watch->options = *options;
	watch->job.has_long_rounds = true;
	periodic_start(&watch->job, "dns-watch",
		MIN_OF(health_dns_interval_ms, SOON_MS) * NS_PER_MS, watch_once, watch);
	return watch;
}

void dns_watch_stop(struct dns_watch *watch)
{
	if (watch)
		periodic_stop(&watch->job);
	free(watch);
}
