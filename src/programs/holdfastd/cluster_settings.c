#include "programs/holdfastd/cluster_settings.h"

#include "base/clock.h"
#include "base/health.h"
#include "jobs/backup/settings.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/discovery.h"
#include "programs/runtime/storage.h"
#include "storage/cluster/running.h"

#define SILENT_US (60 * US_PER_S)
#define CLOCKS_DIFFER_US (60 * US_PER_S)
#define NONE "none"

HEALTH_SIGNAL(backups_differ, HEALTH_STORAGE, 1,
	"backup: every node needs the same backup.s3_bucket, or a backup.directory that all share");
HEALTH_SIGNAL(contents_differ, HEALTH_STORAGE, 1,
	"the nodes keep content in different stores, so they cannot read each other's mail; stop "
	"the "
	"node whose content.store, s3.bucket or s3.prefix is wrong",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(names_differ, HEALTH_NODES, 1,
	"the nodes give mail programs different names; set the same autoconfig.host on all");
HEALTH_SIGNAL(policies_differ, HEALTH_NODES, 1,
	"the nodes serve different MTA-STS policies, so senders may refuse an MX host; list all in "
	"mta_sts.mx, and give every node the same mta_sts settings and autoconfig.host");
HEALTH_SIGNAL(modes_differ, HEALTH_NODES, 1,
	"the nodes disagree on what a failover may lose; set the same postgresql.replication on "
	"all");
HEALTH_SIGNAL(followers_differ, HEALTH_NODES, 1,
	"the nodes have different consumers, so events are late; give every node the same "
	"webhooks, listeners and search.index");
HEALTH_SIGNAL(clocks_differ, HEALTH_NODES, 1,
	"the clocks of the nodes differ; synchronise them with NTP");

HEALTH_SIGNAL(no_worker, HEALTH_NODES, 1,
	"no worker is running in this data centre, so tasks, backups and garbage collection have "
	"stopped; start a node whose node.role is worker or both");

/* Describes the backup's destination. The S3 endpoint is left out, because each node may know it by
 * another name. */
static const char *backup_destination(struct arena *arena)
{
	if (backup_config.s3.bucket)
		return arena_printf(arena, "bucket %s/%s", backup_config.s3.bucket,
			backup_config.s3_prefix ? backup_config.s3_prefix : "");
	if (!backup_config.directory)
		return NONE;
	struct slice path = slice_from_cstr(backup_config.directory);
	while (path.len > 1 && slice_ends_with(path, SLICE("/")))
		path.len--;
	return arena_cstr(arena, path);
}

/* A front node announces no backup, because it makes none. A worker announces no settings for
 * clients, because it has none. */
struct node_settings cluster_settings_describe(
	struct arena *arena, const struct client_setup *clients, const char *durability)
{
	const struct slice mode = slice_from_cstr(durability);
	struct node_settings own = {.replication = slice_range(mode, 0, slice_find_char(mode, ':')),
		.content = slice_from_cstr(storage_describe_content(arena))};
	if (app_config.role != ROLE_FRONT)
		own.backup = slice_from_cstr(backup_destination(arena));
	if (app_config.role == ROLE_WORKER)
		return own;
	own.shared_name =
		discovery_has_shared_name() && clients->host.len ? clients->host : SLICE(NONE);
	own.sts_id = slice_from_cstr(clients->sts_id ? clients->sts_id : NONE);
	return own;
}

/* Sets *inout_difference if the two values differ. An empty value is not compared: the setting does
 * not concern that node, or its release does not announce it. */
static void compare(struct op *op, const struct node_info *other, struct slice ours,
	struct slice theirs, const char **inout_difference)
{
	if (ours.len && theirs.len && !slice_equal(ours, theirs))
		*inout_difference = arena_printf(&op->arena,
			"this node has " SLICE_FMT ", and " SLICE_FMT " has " SLICE_FMT,
			SLICE_ARG(ours), SLICE_ARG(other->name), SLICE_ARG(theirs));
}

static void show(struct health_signal *signal, const char *text)
{
	if (text)
		health_raise(signal, text);
	else
		health_clear(signal);
}

/* A front node is recognised by announcing an MTA-STS policy but no backup destination. */
static bool is_front(const struct node_info *node)
{
	return node->settings.sts_id.len && !node->settings.backup.len;
}

/* Returns true if this is a front node and its data centre has no live worker. A front node that
 * has just started is exempt, because the workers may start later. */
static bool lacks_worker(const struct node_info *self, const struct node_info *nodes, size_t count)
{
	const uint64_t now_us = clock_realtime_us();
	for (const struct node_info *other = nodes; other < nodes + count; other++)
		if (!is_front(other) && slice_equal(other->datacenter, self->datacenter) &&
			other->seen_us + SILENT_US >= now_us)
			return false;
	return is_front(self) && self->started_us + SILENT_US < now_us;
}

/* Returns true if `other` has sent a heartbeat since this node started. An older heartbeat may have
 * come with a copied database, from a node of the original. If this node's start is dated in the
 * future, every heartbeat counts. */
static bool is_heard_since_start(const struct node_info *self, const struct node_info *other)
{
	return other->seen_us >= self->started_us || self->started_us > clock_realtime_us();
}

void cluster_settings_check(
	struct op *op, const struct node_info *self, const struct node_info *nodes, size_t count)
{
	const struct node_settings *own = &self->settings;
	const char *backup = NULL, *name = NULL, *policy = NULL, *mode = NULL, *content = NULL;
	bool has_backup = backup_is_configured();
	for (const struct node_info *other = nodes; other < nodes + count; other++) {
		const struct node_settings *theirs = &other->settings;
		if (uuid_equal(other->id, self->id))
			continue;
		/* One data centre's backup covers all data centres, and counts even while its nodes
		 * are silent. */
		has_backup |= theirs->backup.len && !slice_equal(theirs->backup, SLICE(NONE));
		if (other->seen_us + SILENT_US < clock_realtime_us())
			continue;

		/* Different content stores are reported even from a heartbeat that predates this
		 * node's start, because they are an outage. */
		const bool is_local = slice_equal(other->datacenter, self->datacenter);
		if (is_local && !node_contents_agree(own->content, theirs->content))
			compare(op, other, own->content, theirs->content, &content);
		if (!is_heard_since_start(self, other))
			continue;

		compare(op, other, own->sts_id, theirs->sts_id, &policy);
		if (!is_local)
			continue;
		compare(op, other, own->replication, theirs->replication, &mode);
		compare(op, other, own->backup, theirs->backup, &backup);
		compare(op, other, own->shared_name, theirs->shared_name, &name);
	}
	if (!has_backup && backup_config.is_required)
		backup = "no node has one, so there is no backup (backup.required)";
	show(&contents_differ, content);
	show(&backups_differ, backup);
	show(&no_worker, lacks_worker(self, nodes, count) ? "" : NULL);
	show(&modes_differ, mode);
	show(&names_differ, name);
	show(&policies_differ, policy);
}

static bool has_name(struct slice names, struct slice wanted)
{
	struct slice name;
	while (slice_split(&names, ' ', &name))
		if (slice_equal(name, wanted))
			return true;
	return false;
}

/* Does `node` lack a follower that `other` has? */
static bool lacks_follower(const struct node_info *node, const struct node_info *other)
{
	struct slice names = other->followers, name;
	while (names.len && slice_split(&names, ' ', &name))
		if (!has_name(node->followers, name))
			return true;
	return false;
}

struct sweep_share cluster_settings_share_sweep(struct op *op, const struct node_info *self,
	const struct node_info *nodes, size_t count, const struct roster *roster)
{
	struct sweep_share share = {roster->index, roster->live, roster->fingerprint};
	const char *followers = NULL, *clock = NULL;
	for (const struct node_info *other = nodes; other < nodes + count; other++) {
		uint64_t lag_us;
		if (uuid_equal(other->id, self->id) ||
			!slice_equal(other->datacenter, self->datacenter))
			continue;
		/* The dirty markers are kept even for a silent node's followers, which will need
		 * them when the node returns. */
		share.keeps_markers |= lacks_follower(self, other);
		if (!roster_is_live(roster, other->id, &lag_us))
			continue;

		if (lacks_follower(self, other) || lacks_follower(other, self))
			compare(op, other, self->followers, other->followers, &followers);
		/* If the other node lacks one of our followers, its sweep would not wake that
		 * follower, so this node sweeps all markers. */
		if (lacks_follower(other, self)) {
			share.index = 0;
			share.count = 1;
		}

		share.clock_lag_us = MAX_OF(share.clock_lag_us, lag_us);
		if (lag_us > CLOCKS_DIFFER_US ||
			other->seen_us > clock_realtime_us() + CLOCKS_DIFFER_US)
			clock = arena_printf(&op->arena, SLICE_FMT " is over a minute %s this node",
				SLICE_ARG(other->name), lag_us ? "behind" : "ahead of");
	}
	share.followers_differ = followers != NULL;
	show(&followers_differ, followers);
	show(&clocks_differ, clock);
	return share;
}
