/* The route that lists this node's settings with their values and sources. */

#include "admin/system/admin_config.h"

#include "admin/admin_private.h"
#include "base/config/listing.h"

static struct config *shown;

static const char *const sources[] = {"default", "limits", "file", "environment", "option", NULL};
static const struct admin_field setting_fields[] = {
	{"name", ADMIN_TEXT, "The section and the key"},
	{"value", ADMIN_TEXT, "The value in force, without secrets"},
	{"source", ADMIN_TEXT,
		"Where it comes from; limits are memory.limit and the limit on files",
		.choices = sources},
	{"place", ADMIN_TEXT, "The file and line, or the variable", ADMIN_NULLABLE},
	{"pending", ADMIN_TEXT, "Another value that the file has now", ADMIN_NULLABLE},
	{"reloadable", ADMIN_BOOL, "Whether a reload takes that up; otherwise it needs a restart"},
	{"description", ADMIN_TEXT, "What it means"},
	{0},
};
static const struct admin_field config_fields[] = {
	{"settings", ADMIN_LIST, "All settings", .fields = setting_fields},
	{"file_error", ADMIN_TEXT, "Why the file cannot be read now", ADMIN_NULLABLE},
	{0},
};

void admin_config_use(struct config *config)
{
	shown = config;
}

static struct error *get_config(struct admin_request *request)
{
	request->answer = config_listing(&request->op, shown);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/config", ADMIN_ADMIN, ADMIN_SERVER, 200, get_config, "Lists this node's settings with their values and sources", NULL, NULL, config_fields},
};
/* clang-format on */
const struct admin_routes admin_config_routes = ADMIN_ROUTES(routes);
