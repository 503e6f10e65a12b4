/* Finds the files of the console and of the self-service page. */

#include "admin/admin_private.h"

static const char *const self_service_files[] = {"/self_service.html", "/self_service.js",
	"/action.js", "/api.js", "/app.css", "/app_passwords.js", "/client_setup.js", "/phone.html",
	"/phone.js", "/qr_code.js", "/own_quarantine.js", "/sign_in.js", "/totp.js", "/dialog.js",
	"/dom.js", "/form.js", "/format.js", "/forward.js", "/icon.svg", "/journal.js",
	"/progress.js", "/router.js", "/table.js", "/unicode.js", "/user_summary.js",
	"/vacation.js", "/vault.js", "/link.html", "/link.js", "/recovery.js", "/drop_list.js",
	"/scheduled.js", "/throwaways.js", "/texts.js", "/texts_de.js", "/texts_es.js",
	"/texts_fr.js"};

static bool is_self_service_file(const char *path)
{
	for (size_t i = 0; i < ARRAY_SIZE(self_service_files); i++)
		if (strcmp(self_service_files[i], path) == 0)
			return true;
	return false;
}

const struct admin_page_file *admin_page_find(
	const char *method, const char *url, bool is_self_service)
{
	const char *root = is_self_service ? "/self_service.html" : "/index.html";
	const char *path = strcmp(url, "/") == 0 ? root : url;
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return NULL;
	if (is_self_service && !is_self_service_file(path))
		return NULL;
	for (const struct admin_page_file *file = admin_page_files; file->path; file++)
		if (strcmp(file->path, path) == 0)
			return file;
	return NULL;
}
