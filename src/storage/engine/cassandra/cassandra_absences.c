#include "storage/engine/cassandra/cassandra_absences.h"

#include "base/buf.h"
#include "base/time_text.h"

#define HOSTS_MAX 4096
#define DAY_S 86400

static const char *describe_refusal(struct arena *arena, const struct cql_host *host)
{
	return arena_printf(arena,
		"refuses this node; check cassandra.password_file and the certificates, and "
		"reload: %s",
		host->trouble);
}

static const struct absence *find(const struct absences *absences, struct uuid host)
{
	for (size_t i = 0; i < absences->count; i++)
		if (uuid_equal(absences->items[i].host, host))
			return &absences->items[i];
	return NULL;
}

static uint64_t length_s(const struct absence *absence, const struct ring_view *view)
{
	return absence && absence->since_s && view->now_s > absence->since_s
		       ? view->now_s - absence->since_s
		       : 0;
}

struct absences absences_observe(
	struct arena *arena, const struct absences *before, const struct ring_view *view)
{
	struct absences now = {ARENA_ARRAY(arena, struct absence, view->count + 1), 0,
		before->repair_after_s, view->factor ? view->factor : before->factor};
	bool is_any_up = false;
	/* A changed replication factor calls for a repair, because Cassandra moves no rows for
	 * it. */
	if (before->factor && now.factor != before->factor)
		now.repair_after_s = view->now_s;

	for (const struct cql_host *host = view->hosts; host < view->hosts + view->count; host++) {
		if (!host->is_local || uuid_is_nil(host->id))
			continue;
		const struct absence *known = find(before, host->id);
		struct absence *absence = &now.items[now.count++];
		*absence = known ? *known : (struct absence){host->id};
		is_any_up |= host->is_up;

		/* The host may have returned long ago, while this node was stopped. So a long
		 * absence calls for a repair, but not for replacing the host. */
		if (host->is_up || host->is_refused) {
			if (length_s(absence, view) > view->hint_window_s)
				now.repair_after_s = view->now_s;
			absence->since_s = 0;
		} else if (absence->since_s) {
			absence->is_outdated |= length_s(absence, view) >= view->grace_s;
		} else {
			absence->since_s = view->now_s;
		}
	}

	/* A host that has left calls for a repair, because its successors copied its rows from one
	 * replica only. */
	for (size_t i = 0; i < before->count; i++)
		if (!find(&now, before->items[i].host))
			now.repair_after_s = view->now_s;

	/* If no host is up, the record stays as it was: either nothing is being written, or it is
	 * this node that is disconnected. */
	return is_any_up ? now : *before;
}

static const char *advise_on_absent(
	struct arena *arena, const struct absence *absence, const struct ring_view *view)
{
	if (!absence || length_s(absence, view) <= view->hint_window_s)
		return arena_printf(arena,
			"start it, or check the network (replace it instead if it has been down "
			"for %llu days)",
			(unsigned long long)(view->grace_s / DAY_S));

	const char *date = time_text_utc(
		arena, "%Y-%m-%d %H:%M UTC", (int64_t)(absence->since_s + view->grace_s));
	return arena_printf(arena,
		"it has missed writes, so stop no other host; start it and finish `nodetool repair "
		"--full` before %s, after which it must be replaced",
		date);
}

static const char *describe(struct arena *arena, const struct cql_host *host,
	const struct absence *absence, const struct ring_view *view)
{
	if (host->is_foreign && !host->is_up)
		return "belongs to a different Cassandra cluster and is not used: check which "
		       "machine has this address";
	if (absence && absence->is_outdated)
		return arena_printf(arena,
			"was away for longer than gc_grace_seconds, so its disk brings deleted "
			"rows back, such as revoked passwords; %s, and replace it with an empty "
			"host at another address",
			host->is_up ? "stop it now, run no repair before that" : "do not start it");
	if (host->is_up || !host->is_local)
		return NULL;
	if (host->is_refused)
		return describe_refusal(arena, host);
	return arena_printf(arena, "of the local data centre cannot be reached; %s",
		advise_on_absent(arena, absence, view));
}

bool absences_report(
	const struct absences *absences, const struct ring_view *view, struct health_report *report)
{
	bool forbids_repair = false;
	for (const struct cql_host *host = view->hosts; host < view->hosts + view->count; host++) {
		const struct absence *absence = find(absences, host->id);
		const char *text = describe(report->arena, host, absence, view);
		if (text)
			health_report_add(report, HEALTH_STORAGE,
				arena_printf(report->arena, "host %s %s", host->address, text));
		forbids_repair |= absence && absence->is_outdated && host->is_up;
	}
	return forbids_repair;
}

const char *absences_advise_on_outage(
	struct arena *arena, const struct cql_host *hosts, size_t count)
{
	struct buf absent = buf_in(arena);
	const char *refusal = NULL;
	for (size_t i = 0; i < count; i++) {
		const struct cql_host *host = &hosts[i];
		if (host->is_local && host->is_refused)
			refusal = arena_printf(
				arena, "%s %s", host->address, describe_refusal(arena, host));
		else if (host->is_local && !host->is_up)
			buf_printf(&absent, "%s%s", absent.len ? ", " : "", host->address);
	}

	if (!absent.len)
		return refusal;
	return arena_printf(arena, "start these hosts, or check the network: " SLICE_FMT "%s%s",
		SLICE_ARG(buf_as_slice(&absent)), refusal ? "; " : "", refusal ? refusal : "");
}

const char *absences_format(struct arena *arena, const struct absences *absences)
{
	struct buf text = buf_in(arena);
	buf_printf(&text, "%llu", (unsigned long long)absences->repair_after_s);
	if (absences->factor)
		buf_printf(&text, " %u", absences->factor);
	for (size_t i = 0; i < absences->count; i++) {
		const struct absence *absence = &absences->items[i];
		buf_printf(&text, "\n%s %llu%s", uuid_text(arena, absence->host),
			(unsigned long long)absence->since_s,
			absence->is_outdated ? " outdated" : "");
	}
	return arena_cstr(arena, buf_as_slice(&text));
}

bool absences_parse(struct arena *arena, struct slice text, struct absences *ret_absences)
{
	struct absences found = {0};
	struct slice line, host, since;
	text = slice_trim(text);
	if (!slice_split(&text, '\n', &line) || !slice_split(&line, ' ', &since) ||
		!slice_parse_u64(since, &found.repair_after_s) ||
		(line.len && !slice_parse_u32(line, &found.factor)))
		return false;

	while (slice_split(&text, '\n', &line)) {
		struct absence absence = {0};
		if (found.count == HOSTS_MAX || !slice_split(&line, ' ', &host) ||
			!uuid_parse(host, &absence.host) || !slice_split(&line, ' ', &since) ||
			!slice_parse_u64(since, &absence.since_s))
			return false;
		absence.is_outdated = slice_equal(line, SLICE("outdated"));
		if (line.len && !absence.is_outdated)
			return false;
		*ARENA_PUSH(arena, found.items, found.count) = absence;
	}
	*ret_absences = found;
	return true;
}
