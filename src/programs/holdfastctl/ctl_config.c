/* holdfastctl config: the settings of the running server, or else those of the file. */

#include <stdlib.h>
#include <unistd.h>

#include "base/config/listing.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/help.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/memory_plan.h"

/* Returns the configuration file to read. Without --config, a holdfast.conf in the data directory
 * is preferred, because the script ./run keeps it there. */
static const char *find_file(struct ctl *ctl)
{
	const char *in_data =
		ctl->data ? arena_printf(&ctl->op.arena, "%s/holdfast.conf", ctl->data) : NULL;
	return !ctl->config_path && in_data && access(in_data, F_OK) == 0
		       ? in_data
		       : config_find(ctl->config_path);
}

static struct error *read_file(struct ctl *ctl, const struct error *why, json_t **ret_listing)
{
	const char *path = find_file(ctl);
	if (!path && ctl->data)
		return op_fail(&ctl->op, ERR_NOT_FOUND,
			"%s, and no configuration file was found; name it with --config",
			why->message);
	fprintf(stderr,
		"holdfastctl: %s\nShowing %s instead. This command cannot see the service's "
		"environment "
		"variables, options or limits.\n",
		why->message, path ? path : "the defaults");

	struct config *config = server_config_new();
	struct error *err = config_load(&ctl->op, config, path);
	if (!err)
		err = memory_plan_make(&ctl->op, config);
	if (!err)
		*ret_listing = config_listing(&ctl->op, config);
	config_free(config);
	return err;
}

static bool has(const json_t *setting, const char *field)
{
	return json_is_string(json_object_get(setting, field));
}

static bool is_wanted(const struct ctl *ctl, const json_t *setting, const char *word)
{
	const char *source = json_member_text(setting, "source");
	if (word)
		return help_matches(json_member_text(setting, "name"),
			json_member_text(setting, "description"), ctl->arguments,
			(size_t)ctl->argument_count);
	/* The source "limits" means that the value is derived from memory.limit. */
	return has(setting, "pending") ||
	       (strcmp(source, "default") != 0 && strcmp(source, "limits") != 0);
}

/* Returns the settings to show. A word that is a setting's full name selects only that setting, and
 * not others that mention it. */
static json_t *select_settings(const struct ctl *ctl, const json_t *all, const char *word)
{
	json_t *wanted = json_array();
	for (size_t i = 0; i < json_array_size(all); i++) {
		json_t *setting = json_array_get(all, i);
		const bool is_named = word && ctl->argument_count == 1 &&
				      strcmp(json_member_text(setting, "name"), word) == 0;
		if (is_named)
			json_array_clear(wanted);
		if (is_wanted(ctl, setting, word))
			json_array_append(wanted, setting);
		if (is_named)
			break;
	}
	return wanted;
}

/* Prints the value as a JSON string, so that an empty value is visible and a line break is
 * escaped. */
static void print_value(const char *before, const json_t *setting, const char *field)
{
	fputs(before, stdout);
	json_dumpf(json_object_get(setting, field), stdout, JSON_ENCODE_ANY);
}

static const char *source_of(const json_t *setting)
{
	const char *source = json_member_text(setting, "source");
	if (has(setting, "place"))
		return json_member_text(setting, "place");
	if (strcmp(source, "limits") == 0)
		return strcmp(json_member_text(setting, "name"), "rocksdb.open_files") == 0
			       ? "from the limit on files"
			       : "from memory.limit";
	return strcmp(source, "option") == 0 ? "from the command line" : source;
}

static void print_setting(const json_t *setting, bool describes)
{
	fputs(json_member_text(setting, "name"), stdout);
	print_value(": ", setting, "value");
	printf("  # %s", source_of(setting));
	if (has(setting, "pending")) {
		print_value("; ", setting, "pending");
		printf(" waits for a %s", json_is_true(json_object_get(setting, "reloadable"))
						  ? "reload"
						  : "restart");
	}
	putchar('\n');
	if (describes)
		help_print_wrapped("    ", json_member_text(setting, "description"));
}

static int show_config(struct ctl *ctl)
{
	const char *word = ctl->argument_count ? ctl->arguments[0] : NULL;
	AUTO_REPLY(reply);
	struct error *err = ctl_request(
		&ctl->op, ctl->socket_path, "GET", ctl_path(ctl, 0, NULL), NULL, &reply);
	if (err)
		err = read_file(ctl, err, &reply.json);
	else if (ctl_fault(&reply))
		err = op_fail(&ctl->op, ERR_DENIED, "%s", ctl_fault(&reply));
	if (err)
		return ctl_complain(&ctl->op, err);

	json_t *settings = select_settings(ctl, json_object_get(reply.json, "settings"), word);
	if (json_object_set_new(reply.json, "settings", settings) != 0)
		return ctl_complain(&ctl->op,
			op_fail(&ctl->op, ERR_DENIED, "the server's response is not JSON"));
	if (ctl->wants_json)
		ctl_print(ctl, reply.json);
	for (size_t i = 0; !ctl->wants_json && i < json_array_size(settings); i++)
		print_setting(json_array_get(settings, i), word != NULL);

	if (has(reply.json, "file_error"))
		fprintf(stderr,
			"holdfastctl: the server cannot read its file now, so pending changes are "
			"not shown: %s\n",
			json_member_text(reply.json, "file_error"));
	if (json_array_size(settings))
		return EXIT_SUCCESS;
	fputs(word ? "holdfastctl: no setting matches\n" : "No setting differs.\n", stderr);
	return word ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_config_commands[] = {
	{"config", "", "[WORD...]", {"GET /v1/config"},
		"Lists the settings that were changed, with their sources, and changes that wait for a reload or restart. With a name or words, it lists the matching settings with their descriptions. Secrets are hidden. If the server is stopped, it reads the file.",
		"quota", .run = show_config},
	{0},
};
/* clang-format on */
