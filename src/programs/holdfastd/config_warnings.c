#include "programs/holdfastd/config_warnings.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/time_text.h"
#include "storage/consistency/levels.h"
#include "net/net.h"

const char *describe_expiry(struct arena *arena, uint64_t end_us)
{
	uint64_t now_us = clock_realtime_us();
	if (!end_us)
		return NULL;
	const char *date = time_text_utc(arena, "%Y-%m-%d", (int64_t)(end_us / US_PER_S));
	return arena_printf(arena, "%s on %s", end_us <= now_us ? "expired" : "expires", date);
}

static const char *on_certificates(struct op *op, const struct config *config)
{
	uint64_t end_us;
	/* With tls.self_sign the certificate may not exist yet. server_check reports every other
	 * problem. */
	if (access(config_value(config, "tls.certificate"), F_OK) != 0 ||
		net_check_certificates(op, &end_us))
		return NULL;
	const char *end = describe_expiry(&op->arena, end_us);
	return end ? arena_printf(&op->arena, "tls.certificate %s", end) : NULL;
}

static const char *on_listener(struct op *op, const struct config *config, const char *setting)
{
	if (!net_reaches_out(op, config_value(config, setting)))
		return NULL;
	return arena_printf(&op->arena,
		"%s is reachable from other machines, but without tls.certificate no user can log "
		"in from them",
		setting);
}

/* Returns a warning if reads may miss acknowledged writes. The fallback level for reads is not
 * checked, because it is meant to be weaker. */
static const char *on_overlap(struct op *op, const struct levels_config *levels)
{
	const struct {
		const char *setting;
		enum level level;
	} writes[] = {
		{"write_consistency", levels->kinds[FALLBACK_WRITE].primary},
		{"write_fallback_consistency", levels->kinds[FALLBACK_WRITE].fallback},
		{"delete_consistency", levels->kinds[FALLBACK_DELETE].primary},
		{"delete_fallback_consistency", levels->kinds[FALLBACK_DELETE].fallback},
	};
	enum level read = levels->kinds[FALLBACK_READ].primary;
	for (size_t i = 0; i < ARRAY_SIZE(writes); i++)
		if (writes[i].level != LEVEL_NONE && !level_sees(read, writes[i].level))
			return arena_printf(&op->arena,
				"consistency.read_consistency (%s) and consistency.%s (%s) do not "
				"overlap in every topology, so a read at that level may miss an "
				"acknowledged change; use local_quorum for both",
				level_name(read), writes[i].setting, level_name(writes[i].level));
	return NULL;
}

static const char *on_data_centres(const struct config *config, const struct levels_config *levels)
{
	struct slice rest = slice_from_cstr(config_value(config, "cassandra.replication")), entry;
	size_t count = 0;
	while (slice_split(&rest, ',', &entry))
		count += slice_trim(entry).len > 0;
	enum level write = levels->kinds[FALLBACK_WRITE].primary;
	if (count < 2 || strcmp(config_value(config, "consistency.preset"), "single-dc") != 0 ||
		write == LEVEL_EACH_QUORUM || write == LEVEL_ALL)
		return NULL;
	return "cassandra.replication names several data centres, but consistency.preset is "
	       "single-dc, so acknowledged mail may exist in only one of them; use multi-dc";
}

static const char *on_own_data_centre(struct op *op, const struct config *config)
{
	struct slice rest = slice_from_cstr(config_value(config, "cassandra.replication")), entry,
		     name;
	const char *own = config_value(config, "consistency.data_centre");
	if (!rest.len || !*own)
		return NULL;
	while (slice_split(&rest, ',', &entry))
		if (slice_split(&entry, '=', &name) &&
			slice_equal(slice_trim(name), slice_from_cstr(own)))
			return NULL;
	return arena_printf(&op->arena,
		"consistency.data_centre is %s, which cassandra.replication does not name, so the "
		"node cannot start",
		own);
}

static const char *on_stale_mailboxes(struct op *op, const struct config *config)
{
	bool is_allowed = false;
	const struct setting row = {
		.name = "imap.risk_stale_mailboxes", .type = SETTING_BOOL, .target = &is_allowed};
	if (!strchr(config_value(config, "cassandra.replication"), ',') || levels_are_pop3_only() ||
		setting_store(op, &row, slice_from_cstr(config_value(config, row.name))) ||
		!is_allowed)
		return NULL;
	return "imap.risk_stale_mailboxes is on, so a client that changes data centres during a "
	       "cut may see an older mailbox and delete its own copies of newer mail; set it to no";
}

static size_t on_levels(struct op *op, const struct config *config, const char **ret_lines)
{
	struct levels_config levels;
	const char *setting, *line;
	size_t count = 0;
	/* Invalid levels give no warning, because server_check() reports them. */
	if (strcmp(config_value(config, "engine.kind"), "cassandra") != 0 ||
		levels_config_read(op, &levels, &setting))
		return 0;
	if ((line = on_overlap(op, &levels)))
		ret_lines[count++] = line;
	if ((line = on_data_centres(config, &levels)))
		ret_lines[count++] = line;
	if ((line = on_own_data_centre(op, config)))
		ret_lines[count++] = line;
	if ((line = on_stale_mailboxes(op, config)))
		ret_lines[count++] = line;
	return count;
}

struct null_search {
	const struct config *config;
	const char *setting; /* the first setting that was found */
};

static void find_null(void *context, const struct setting *row)
{
	struct null_search *search = context;
	struct slice value = slice_from_cstr(config_value(search->config, row->name));
	if (!search->setting && slice_equal_nocase(value, SLICE("null")))
		search->setting = row->name;
}

static const char *on_null(struct op *op, const struct config *config)
{
	struct null_search search = {.config = config};
	config_each(config, find_null, &search);
	if (!search.setting)
		return NULL;
	return arena_printf(&op->arena, "%s is the text \"null\"; write \"\" for an empty value",
		search.setting);
}

size_t config_warnings(
	struct op *op, const struct config *config, const char *ret_lines[CONFIG_WARNINGS_MAX])
{
	static const char *const for_signing_in[] = {
		"submission.listen", "imap.listen", "pop3.listen"};
	size_t count = on_levels(op, config, ret_lines);
	const char *line = on_certificates(op, config);
	if (line)
		ret_lines[count++] = line;
	if ((line = on_null(op, config)))
		ret_lines[count++] = line;
	for (size_t i = 0; i < ARRAY_SIZE(for_signing_in); i++)
		if (!*config_value(config, "tls.certificate") &&
			(line = on_listener(op, config, for_signing_in[i])))
			ret_lines[count++] = line;
	if (net_reaches_out(op, config_value(config, "admin.listen")))
		ret_lines[count++] = "admin.listen is reachable from other machines, so tokens and "
				     "passwords are sent unencrypted; use admin.listen_tls";
	if (geteuid() == 0 && !*config_value(config, "user"))
		ret_lines[count++] =
			"starting as root requires the setting \"user\"; to check what that user "
			"can read, run: runuser -u USER -- holdfastd --check";
	return count;
}
