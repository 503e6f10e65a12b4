#include "mta/scan/probe.h"

#include "base/secret_file.h"
#include "mta/scan/internal.h"

/* Only a missing response, 401 and 403 fail the probe, because rspamd's proxy and web servers need
 * not know these paths. */
static struct error *ask(struct op *op, const char *origin, const char *path, const char *password)
{
	if (!origin)
		return NULL;
	const char *header =
		password ? rspamd_header(&op->arena, "Password", slice_from_cstr(password)) : NULL;
	struct http_request request = {.method = "GET",
		.url = rspamd_url(&op->arena, origin, path),
		.headers = &header,
		.header_count = header != NULL,
		.answer_max = KIB(64)};
	struct http_client *client = rspamd_client_new();
	http_send(op, client, &request);
	http_client_free(client);

	if (request.status && request.status != 401 && request.status != 403)
		return NULL;
	return op_fail(
		op, ERR_UNAVAILABLE, "%s: %s", request.url, rspamd_problem(&op->arena, &request));
}

struct error *rspamd_probe(struct op *op)
{
	const char *password = NULL;
	if (scan_config.password_file)
		TRY(secret_file_read(op, scan_config.password_file, &password));
	if (!scan_is_failing(&op->arena))
		TRY(ask(op, scan_config.url, "ping", NULL));
	return ask(op, scan_config.learn_url, "auth", password);
}

struct error *milters_probe(struct op *op)
{
	struct filter milters[MILTERS_MAX];
	size_t count;
	if (scan_is_failing(&op->arena))
		return NULL;

	TRY(milters_parse(op, &op->arena, milters, &count));
	for (size_t i = 0; i < count; i++) {
		struct error *err = milter_greet(op, &milters[i]);
		if (err)
			return op_wrap(op, err, SLICE_FMT, SLICE_ARG(milters[i].name));
	}
	return NULL;
}
