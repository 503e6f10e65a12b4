#include "programs/holdfastd/disabled_safeguards.h"

#include "base/buf.h"
#include "jobs/backup/settings.h"
#include "net/renewal.h"
#include "programs/runtime/search_index.h"
#include "programs/runtime/storage.h"
#include "programs/runtime/storage_monitor.h"

const char *disabled_safeguards_describe(struct arena *arena)
{
	const bool is_cluster = strcmp(storage_engine_name(), "rocksdb") != 0;
	const struct {
		bool is_off;
		const char *text;
	} promises[] = {
		{!health_dns_interval_ms, "DNS checks (health.dns_interval)"},
		{!net_renewal_interval_ms(), "checks of certificate files (tls.check_interval)"},
		{is_cluster && !backup_is_configured() && !backup_config.is_required,
			"the check for a backup (backup.required)"},
		{backup_is_configured() && !backup_config.verify_ms,
			"backup verification (backup.verify_period)"},
		{search_index_shows_mail(),
			"encryption of the search index (search.index: opensearch)"},
		{!health_notify_after_ms, "mail to the operator (health.notify_after)"},
	};

	struct buf line = buf_in(arena);
	for (size_t i = 0; i < ARRAY_SIZE(promises); i++)
		if (promises[i].is_off)
			buf_printf(&line, "%s%s", line.len ? ", " : "", promises[i].text);
	return line.len ? arena_cstr(arena, buf_as_slice(&line)) : NULL;
}
