/* Declares calendars.status_path, and turns the calendar service's status file into health
 * findings. */

#include "users/directory/calendar_service.h"

#include <sys/stat.h>

#include "base/clock.h"
#include "base/text_file.h"
#include "users/directory/tenants/tenants.h"

#define SILENCE_MAX_S 300
#define STATUS_MAX 65536

static const char *status_path;

/* clang-format off */
const struct setting calendar_settings[] = {
	{"calendars.status_path", SETTING_TEXT, &status_path, .default_value = "",
		.help = "The file in which the calendar service reports its problems. The set-up of calendars sets it. The server then checks that service's logins, and tells clients of it."},
	{},
};
/* clang-format on */

bool calendars_are_set_up(void)
{
	return status_path != NULL;
}

struct error *calendars_are_offered(
	struct op *op, struct accounts *accounts, struct slice address, bool *ret_are)
{
	struct slice tenant;
	*ret_are = false;
	if (!calendars_are_set_up())
		return NULL;
	TRY(tenant_of(op, accounts, address, &tenant));
	*ret_are = !tenant.len;
	return NULL;
}

void calendars_find_faults(struct op *op, struct health_report *report)
{
	struct stat facts;
	struct slice text, line;
	if (!status_path)
		return;
	if (stat(status_path, &facts) != 0 ||
		facts.st_mtime + SILENCE_MAX_S < (time_t)(clock_realtime_us() / 1000000) ||
		text_file_read(op, status_path, STATUS_MAX, &text)) {
		health_report_add(report, HEALTH_SERVICE,
			"calendar backups and user updates have stopped; see `systemctl "
			"status holdfast-calendars-sync`");
		return;
	}
	while (slice_split(&text, '\n', &line))
		if (line.len)
			health_report_add(report, HEALTH_SERVICE, arena_cstr(report->arena, line));
}
