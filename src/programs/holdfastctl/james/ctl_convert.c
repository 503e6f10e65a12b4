/* holdfastctl convert james: reads James's conf directory, and writes the draft and its report. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file_list.h"
#include "base/text_file.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/james/convert.h"
#include "programs/holdfastctl/james/properties.h"

/* James's files that configure its stores and the JVM. The conversion never opens them. */
#define FOREIGN_FILES                                                                           \
	"batchsizes blob blobstore cassandra elasticsearch opensearch search rabbitmq queue "   \
	"redis "                                                                                \
	"pulsar postgres james-database mailrepositorystore mailbox indexer events hbase-site " \
	"sqlResources jetm-monitoring jmx log4j log4j2 logback logback-cli"

static const char *const kind_names[] = {"left", "differs", "next"};

struct trees {
	struct element **roots;
	size_t count;
};

static struct element *tree_named(void *context, const char *name)
{
	const struct trees *trees = context;
	for (size_t i = 0; i < trees->count; i++)
		if (strncmp(trees->roots[i]->file, name, strlen(name)) == 0)
			return trees->roots[i];
	return NULL;
}

/* Expat gets the bytes as they are, because the file names its own encoding. */
static struct error *read_tree(struct op *op, const char *path, struct trees *trees)
{
	struct element *root = NULL;
	FILE *file = fopen(path, "rbe");
	if (!file)
		return op_fail(op, ERR_INVALID, "cannot read %s: %s", path, strerror(errno));
	char *bytes = heap_alloc(XML_TREE_BYTES_MAX + 1);
	const size_t len = fread(bytes, 1, XML_TREE_BYTES_MAX + 1, file);
	struct error *err =
		ferror(file)
			? op_fail(op, ERR_INVALID, "cannot read %s: %s", path, strerror(errno))
			: xml_tree_parse(op, strrchr(path, '/') + 1, slice_of(bytes, len), &root);
	free(bytes);
	fclose(file);
	if (!err)
		*ARENA_PUSH(&op->arena, trees->roots, trees->count) = root;
	return err;
}

static struct error *read_properties(struct op *op, const char *path, struct trees *trees)
{
	struct slice text;
	TRY(text_file_read(op, path, XML_TREE_BYTES_MAX, &text));
	struct element *root = properties_parse(&op->arena, strrchr(path, '/') + 1, text);
	*ARENA_PUSH(&op->arena, trees->roots, trees->count) = root;
	return NULL;
}

static struct error *read_folder(struct draft *d, const char *folder, struct trees *trees)
{
	const char **paths, *foreign = NULL;
	size_t count;
	TRY(file_list(d->op, draft_text(d, "%s/.", folder), "", &paths, &count));
	for (size_t i = 0; i < count; i++) {
		const char *name = strrchr(paths[i], '/') + 1, *dot = strrchr(name, '.');
		if (!dot || !is_one_of(dot, ".xml .properties") || strstr(name, "-template."))
			continue;
		const char *stem = draft_text(d, "%.*s", (int)(dot - name), name);
		if (strcmp(dot, ".xml") == 0 && is_one_of(stem, JAMES_FILES))
			TRY(read_tree(d->op, paths[i], trees));
		else if (strcmp(dot, ".properties") == 0 && is_one_of(stem, JAMES_PROPERTIES))
			TRY(read_properties(d->op, paths[i], trees));
		else if (is_one_of(stem, FOREIGN_FILES))
			foreign = foreign ? draft_text(d, "%s, %s", foreign, name) : name;
		else
			draft_note(d, FINDING_UNTRANSLATED, &(struct element){name},
				"this file is not read; see james-manual.md in the reference");
	}
	if (!tree_named(trees, "mailetcontainer"))
		return op_fail(d->op, ERR_INVALID, "%s has no mailetcontainer.xml", folder);
	if (!tree_named(trees, "smtpserver"))
		draft_note(d, FINDING_UNTRANSLATED, &(struct element){"smtpserver.xml"},
			"this file is missing, so the draft receives no mail");
	if (foreign)
		draft_note(d, FINDING_NEXT, &(struct element){"conf"},
			"choose Holdfast's own stores; nothing is copied from %s", foreign);
	return NULL;
}

/* The files may hold passwords and keys, so only their owner can read them. */
static struct error *write_file(struct draft *d, const struct draft_entry *file)
{
	char *path = arena_printf(&d->op->arena, "%s/%s", d->folder, file->name);
	for (char *slash = path + strlen(d->folder); (slash = strchr(slash + 1, '/'));) {
		*slash = '\0';
		if (mkdir(path, 0700) != 0 && errno != EEXIST)
			return op_fail(
				d->op, ERR_INVALID, "cannot create %s: %s", path, strerror(errno));
		*slash = '/';
	}
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	const bool is_written = fd >= 0 && dprintf(fd, "%s", file->value) >= 0;
	if (fd < 0 || close(fd) != 0 || !is_written)
		return op_fail(d->op, ERR_INVALID, "cannot write %s: %s", path, strerror(errno));
	return NULL;
}

static const char *report_text(struct draft *d)
{
	static const char *const headings[] = {"Not translated", "Differences", "Next steps"};
	struct buf out = buf_in(&d->op->arena);
	for (size_t kind = 0; kind < ARRAY_SIZE(headings); kind++) {
		size_t shown = 0;
		for (size_t i = 0; i < d->finding_count; i++) {
			if (d->findings[i].kind != kind)
				continue;
			if (!shown++)
				buf_printf(&out, "%s%s:\n", out.len ? "\n" : "", headings[kind]);
			buf_printf(&out, "  %s: %s\n", d->findings[i].where, d->findings[i].text);
		}
	}
	return arena_cstr(&d->op->arena, buf_as_slice(&out));
}

static struct error *absolute(struct draft *d, const char *path, const char **ret_path)
{
	char *resolved = realpath(path, NULL);
	if (!resolved)
		return op_fail(d->op, ERR_INVALID, "cannot read %s: %s", path, strerror(errno));
	*ret_path = draft_text(d, "%s", resolved);
	free(resolved);
	return NULL;
}

static struct error *fill(struct draft *d, struct trees *trees, const char *folder)
{
	TRY(absolute(d, folder, &d->folder));
	TRY(james_convert(d, tree_named, trees));
	*ARENA_PUSH(&d->op->arena, d->files, d->file_count) =
		(struct draft_entry){"report.txt", report_text(d)};
	for (size_t i = 0; i < d->file_count; i++)
		TRY(write_file(d, &d->files[i]));
	return NULL;
}

static struct error *convert(struct draft *d, const char *conf, const char *folder)
{
	struct trees trees = {0};
	TRY(read_folder(d, conf, &trees));
	TRY(absolute(d, draft_text(d, "%s/..", conf), &d->james_folder));
	if (mkdir(folder, 0700) != 0)
		return op_fail(d->op, ERR_INVALID, "cannot create %s: %s", folder, strerror(errno));
	struct error *err = fill(d, &trees, folder);
	if (err)
		rmdir(folder); /* succeeds only if nothing was written */
	return err;
}

static int convert_james(struct ctl *ctl)
{
	struct draft d = {&ctl->op, .uses_environment = ctl_has(ctl, "--environment")};
	const struct error *err = convert(&d, ctl->arguments[0], ctl->arguments[1]);
	if (err)
		return ctl_complain(&ctl->op, err);
	json_auto_t *report = json_pack("{s:[], s:[], s:[]}", "left", "differs", "next");
	for (size_t i = 0; i < d.finding_count; i++)
		json_array_append_new(json_object_get(report, kind_names[d.findings[i].kind]),
			json_pack("{s:s, s:s}", "where", d.findings[i].where, "text",
				d.findings[i].text));
	if (ctl->wants_json)
		ctl_print(ctl, report);
	else
		printf("%s\nThe draft and this report are in %s.\n", report_text(&d), d.folder);
	return json_array_size(json_object_get(report, "left")) ? EXIT_FAILURE : EXIT_SUCCESS;
}

static json_t *json_of(struct slice text)
{
	return json_stringn(text.len ? text.ptr : "", text.len);
}

static int print_equivalents(struct ctl *ctl)
{
	struct draft d = {&ctl->op};
	json_auto_t *rows = json_array(), *translated = json_array();
	struct slice rest = SLICE_NONE;
	struct equivalent row;
	while (equivalent_next(&rest, &row))
		json_array_append_new(
			rows, json_pack("{s:o, s:o, s:o, s:o}", "section", json_of(row.section),
				      "james", json_of(row.names), "holdfast",
				      json_of(row.holdfast), "missing", json_of(row.missing)));
	for (const char *names = translated_classes(&d), *name;
		(name = next_word(&d, &names, " "));)
		json_array_append_new(translated, json_string(name));
	json_auto_t *table = json_pack("{s:O, s:O}", "rows", rows, "translated", translated);
	if (ctl->wants_json)
		ctl_print(ctl, table);
	else
		for (size_t i = 0; i < json_array_size(translated); i++)
			puts(json_string_value(json_array_get(translated, i)));
	return EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_convert_commands[] = {
	{"convert", "james", "CONF DRAFT [--environment]", {0},
		"Reads the conf directory of Apache James, and writes a draft of the configuration and the rules into the new directory DRAFT. It lists what it could not translate, and then exits with 1. --environment takes James's env variables from this command's environment. No server is needed.",
		"/opt/james/conf /root/draft", .run = convert_james, .ignores_settings = true},
	{"convert", "mailets", "", {0},
		"Lists the mailets and matchers that `convert james` translates. With --json, it also says how each of the others is done here.",
		"", .run = print_equivalents, .ignores_settings = true},
	{0},
};
/* clang-format on */
