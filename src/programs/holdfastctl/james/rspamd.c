/* Converts James's rspamd extension: the mailet that scans, and the listener that teaches. */

#include "programs/holdfastctl/james/convert.h"

#include "wire/http/http.h"

#define CONTROLLER_PORT ":11334"
#define WORKER_PORT ":11333"

static const char *controller_url(struct draft *d, struct element *at)
{
	const char *url = take(d, at, "rspamdUrl", take(d, d->rspamd, "rspamdUrl", ""));
	return http_is_origin(slice_from_cstr(url)) ? url : NULL;
}

/* James scans through rspamd's controller, and Holdfast through its normal worker. */
bool convert_rspamd_scanner(struct draft *d, struct element *mailet)
{
	const char *url = controller_url(d, mailet);
	const char *port = url ? strstr(url, CONTROLLER_PORT) : NULL;
	const char *timeout =
		take(d, mailet, "rspamdTimeout", take(d, d->rspamd, "rspamdTimeout", NULL));
	uint32_t seconds;
	take_all(mailet, "rspamdPassword rewriteSubject rejectSpamProcessor perUserBayes");
	if (!url)
		return false;

	draft_set(d, mailet, "rspamd.url",
		port ? draft_text(d, "%.*s" WORKER_PORT, (int)(port - url), url) : url);
	draft_note(d, FINDING_NEXT, mailet,
		"check that rspamd.url names rspamd's normal worker, and not its controller");
	if (take(d, mailet, "virusProcessor", NULL))
		draft_note(d, FINDING_NEXT, mailet,
			"virusProcessor is not copied; set action = \"reject\" in rspamd's "
			"antivirus module");
	if (timeout && slice_parse_u32(slice_from_cstr(timeout), &seconds) && seconds)
		draft_set(
			d, mailet, "rspamd.timeout", draft_text(d, "%u s", MIN_OF(seconds, 240U)));
	if (strcmp(take(d, mailet, "onMailetException", ""), "ignore") == 0)
		draft_set(d, mailet, "rspamd.on_failure", "accept");
	return true;
}

bool convert_rspamd_listener(struct draft *d, struct element *listener)
{
	const char *url = controller_url(d, NULL);
	const char *password = take(d, d->rspamd, "rspamdPassword", "");
	if (!url)
		return false;
	draft_set(d, listener, "rspamd.learn_url", url);
	if (*password)
		draft_set(d, listener, "rspamd.password_file",
			draft_file(d, "rspamd.password", draft_text(d, "%s\n", password)));
	return true;
}
