/* holdfastctl dkim: manages a domain's DKIM keys. */

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "base/text_file.h"
#include "programs/holdfastctl/ctl_run.h"

#define PEM_MAX 16384

static const struct ctl_column key_columns[] = {{"SELECTOR", "selector", CTL_TEXT},
	{"ALGORITHM", "algorithm", CTL_TEXT}, {"BITS", "bits", CTL_NUMBER},
	{"STATE", "state", CTL_TEXT}, {"SINCE", "changed_us", CTL_DATE}, {0}};

static int add_key(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	const char *domain = ctl->arguments[0];
	int code = ctl_call(ctl, 0, NULL, &reply);
	if (!code)
		ctl_print(ctl, reply.json);
	if (code || ctl->wants_json)
		return code;
	printf("\nPublish the record that `holdfastctl domain dns %s` prints for this key.\n",
		domain);
	if (strcmp(json_member_text(reply.json, "state"), "pending") == 0)
		printf("Then start signing with `holdfastctl dkim activate %s %s`.\n", domain,
			json_member_text(reply.json, "selector"));
	return EXIT_SUCCESS;
}

static int read_key_file(struct ctl *ctl, const char *path, json_t *body)
{
	struct slice pem;
	struct error *err = strcmp(path, "-") == 0 ? text_stream_read(&ctl->op, stdin,
							     "standard input", MIB(1), &pem)
						   : text_file_read(&ctl->op, path, MIB(1), &pem);
	if (err) {
		fprintf(stderr, "holdfastctl: %s\n", err->message);
		return EX_NOINPUT;
	}
	json_t *text = pem.len && pem.len <= PEM_MAX ? json_stringn(pem.ptr, pem.len) : NULL;
	text_wipe(pem);
	if (!text) {
		fprintf(stderr, "holdfastctl: %s is not a private key in PEM format\n", path);
		return EXIT_FAILURE;
	}
	json_object_set_new(body, "private_key", text);
	return EXIT_SUCCESS;
}

static int read_key(struct ctl *ctl)
{
	return read_key_file(ctl, ctl->arguments[2], ctl->body);
}

/* ---- OpenDKIM's folder: DOMAIN/SELECTOR.private ---- */

static struct slice folder_of(const char *path)
{
	return slice_of(path, (size_t)(strrchr(path, '/') - path));
}

/* Imports one key file, and returns the key's state as text, or NULL after an error. With
 * `is_only`, the key is activated without a DNS check, because a domain's only key must be the
 * published one. */
static const char *import_key_file(struct ctl *ctl, const char *path, bool is_only)
{
	struct op *op = &ctl->op;
	const char *folder = arena_cstr(&op->arena, folder_of(path)),
		   *file = strrchr(path, '/') + 1;
	const char *selector =
		arena_printf(&op->arena, "%.*s", (int)(strlen(file) - strlen(".private")), file);
	const char *keys = arena_printf(
		&op->arena, "v1/domains/%s/dkim", ctl_encode(&op->arena, strrchr(folder, '/') + 1));
	json_auto_t *body = json_pack("{s:s}", "selector", selector);
	AUTO_REPLY(added);
	AUTO_REPLY(activated);
	if (!body || read_key_file(ctl, path, body))
		return NULL;
	struct error *err = ctl_request(op, ctl->socket_path, "POST", keys, body, &added);
	if (!err && added.status == 409)
		return "not imported, because the domain has this selector already";
	if (err || ctl_fault(&added)) {
		fprintf(stderr, "holdfastctl: %s: %s\n", path,
			err ? err->message : ctl_fault(&added));
		return NULL;
	}
	if (strcmp(json_member_text(added.json, "state"), "active") == 0)
		return "active";
	if (!is_only)
		return "pending; choose among the domain's keys with `dkim activate`";
	return ctl_ask(op, ctl->socket_path, "POST",
		       arena_printf(&op->arena, "%s/%s/activate?force=true", keys,
			       ctl_encode(&op->arena, selector)),
		       NULL, &activated)
		       ? NULL
		       : "active";
}

static int import_keys(struct ctl *ctl)
{
	json_auto_t *keys = json_array();
	glob_t found;
	int code = EXIT_SUCCESS;
	if (glob(arena_printf(&ctl->op.arena, "%s/*/*.private", ctl->arguments[0]), GLOB_ERR, NULL,
		    &found) != 0) {
		fprintf(stderr, "holdfastctl: cannot read files DOMAIN/SELECTOR.private in %s\n",
			ctl->arguments[0]);
		globfree(&found);
		return EX_NOINPUT;
	}
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i];
		size_t siblings = 0;
		for (size_t k = 0; k < found.gl_pathc; k++)
			siblings += slice_equal(folder_of(found.gl_pathv[k]), folder_of(path));
		const char *result = import_key_file(ctl, path, siblings == 1);
		if (!result)
			code = EXIT_FAILURE;
		json_array_append_new(keys, json_pack("{s:s, s:s}", "file", path, "result",
						    result ? result : "failed"));
	}
	globfree(&found);
	json_auto_t *report = json_pack("{s:O}", "keys", keys);
	ctl_print(ctl, report);
	return code;
}

static const struct ctl_column file_columns[] = {
	{"FILE", "file", CTL_TEXT}, {"RESULT", "result", CTL_TEXT}, {0}};

static void print_rotation(json_t *answer)
{
	const json_t *keys = json_object_get(answer, "keys");
	puts("Publish these TXT records. Each key signs once the server's DNS check has found it "
	     "for "
	     "a day.");
	for (size_t i = 0; i < json_array_size(keys); i++) {
		const json_t *key = json_array_get(keys, i);
		if (json_is_true(json_object_get(key, "rotating")))
			printf("\n%s\n    %s\n", json_member_text(key, "record_name"),
				json_member_text(key, "record_value"));
	}
}

static void print_private_key(json_t *answer)
{
	fputs(json_member_text(answer, "private_key"), stdout);
}

/* clang-format off */
const struct ctl_command ctl_dkim_commands[] = {
	{"dkim", "list", "DOMAIN", {"GET /v1/domains/{domain}/dkim"},
		"Lists a domain's DKIM keys and their states.",
		"example.org", .run = ctl_run_once, .list = "keys", .columns = key_columns},
	{"dkim", "show", "DOMAIN SELECTOR", {"GET /v1/domains/{domain}/dkim/{selector}"},
		"Shows one key and its DNS record.",
		"example.org mail2027", .run = ctl_run_once},
	{"dkim", "generate", "DOMAIN [--algorithm rsa|ed25519{algorithm}] [--bits BITS{bits}] [--selector SELECTOR{selector}]",
		{"POST /v1/domains/{domain}/dkim"},
		"Generates a key, by default RSA with 2048 bits. A domain's first key signs at once. A later key is pending until you activate it.",
		"example.org", .run = add_key},
	{"dkim", "import", "DOMAIN SELECTOR{selector} FILE", {"POST /v1/domains/{domain}/dkim"},
		"Imports an unencrypted PEM private key, from standard input if FILE is -. A domain's first key signs at once. A later key is pending until you activate it.",
		"example.org mail2027 mail2027.private", .prepare = read_key, .run = add_key},
	{"dkim", "import-all", "FOLDER", {"POST /v1/domains/{domain}/dkim", "POST /v1/domains/{domain}/dkim/{selector}/activate"},
		"Imports every key FOLDER/DOMAIN/SELECTOR.private, as OpenDKIM keeps them. A domain's only key in the folder signs at once.",
		"/etc/opendkim/keys", .run = import_keys, .list = "keys", .columns = file_columns},
	{"dkim", "export", "DOMAIN SELECTOR", {"POST /v1/domains/{domain}/dkim/{selector}/export"},
		"Prints a private key as unencrypted PEM, for another server.",
		"example.org mail2027", .run = ctl_run_once, .print = print_private_key},
	{"dkim", "rotate", "DOMAIN", {"POST /v1/domains/{domain}/dkim-rotation"},
		"Generates a successor for each active key, and prints the records to publish. The server activates each key when DNS has shown it for a day; that requires health.dns_interval.",
		"example.org", .run = ctl_run_once, .print = print_rotation},
	{"dkim", "activate", "DOMAIN SELECTOR [--force{?force}]", {"POST /v1/domains/{domain}/dkim/{selector}/activate"},
		"Signs with this key, and retires the active key of the same algorithm. Without --force, it refuses a key that DNS lacks.",
		"example.org mail2027", .run = ctl_run_once, .done = "$1 now signs with $2."},
	{"dkim", "retire", "DOMAIN SELECTOR", {"POST /v1/domains/{domain}/dkim/{selector}/retire"},
		"Stops signing with a key. Keep its DNS record while mail that it signed may be in transit.",
		"example.org mail2026", .run = ctl_run_once, .done = "$1 no longer signs with $2."},
	{"dkim", "remove", "DOMAIN SELECTOR", {"DELETE /v1/domains/{domain}/dkim/{selector}"},
		"Deletes a key that is not active.",
		"example.org mail2026", .run = ctl_run_once, .done = "Deleted the key $2."},
	{0},
};
/* clang-format on */
