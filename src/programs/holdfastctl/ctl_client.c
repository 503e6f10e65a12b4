#include "programs/holdfastctl/ctl_client.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/hex.h"

const char *ctl_encode(struct arena *arena, const char *text)
{
	struct buf out = buf_in(arena);
	percent_encode(&out, slice_from_cstr(text), URI_UNRESERVED);
	return arena_cstr(arena, buf_as_slice(&out));
}

static size_t take_bytes(char *bytes, size_t size, size_t count, void *context)
{
	buf_append(context, slice_of(bytes, size * count));
	return size * count;
}

static CURLcode set_up(CURL *curl, const char *socket_path, const char *method, const char *url,
	const char *body, struct curl_slist *headers, struct buf *out)
{
	CURLcode code = curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket_path);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_URL, url);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_TIMEOUT, 120L);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_bytes);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_WRITEDATA, out);
	code = code ? code : curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
	if (!code && body)
		code = curl_easy_setopt(curl, CURLOPT_COPYPOSTFIELDS, body);
	return code;
}

static bool has_no_server;

int ctl_exit_code(const struct error *err)
{
	if (has_no_server)
		return EX_UNAVAILABLE;
	return err->kind == ERR_INVALID     ? EX_USAGE
	       : err->kind == ERR_NOT_FOUND ? EX_NOINPUT
					    : EXIT_FAILURE;
}

static struct error *fail_to_connect(struct op *op, const char *socket_path, CURLcode code)
{
	has_no_server = true;
	if (access(socket_path, W_OK) == 0)
		return op_fail(op, ERR_UNAVAILABLE, "no response from the server at %s: %s",
			socket_path, curl_easy_strerror(code));
	if (errno == EACCES)
		return op_fail(op, ERR_UNAVAILABLE, "only root and the server's user may use %s",
			socket_path);
	return op_fail(op, ERR_UNAVAILABLE,
		"no server is running: %s: %s (give its data directory with --data)", socket_path,
		strerror(errno));
}

struct error *ctl_request(struct op *op, const char *socket_path, const char *method,
	const char *path, json_t *body, struct ctl_reply *ret_reply)
{
	struct buf out = buf_in(&op->arena);
	CURL *curl = curl_easy_init();
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
	if (!curl || !headers || !curl_slist_append(headers, "Prefer: return=representation")) {
		curl_slist_free_all(headers);
		curl_easy_cleanup(curl);
		return op_fail(op, ERR_INTERNAL, "cannot initialise libcurl");
	}
	char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
	CURLcode code = set_up(curl, socket_path, method,
		arena_printf(&op->arena, "http://localhost/%s", path), text, headers, &out);
	if (!code)
		code = curl_easy_perform(curl);
	if (!code)
		code = curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &ret_reply->status);
	struct curl_header *warning;
	if (!code && curl_easy_header(curl, "Holdfast-Warning", 0, CURLH_HEADER, -1, &warning) ==
			     CURLHE_OK)
		fprintf(stderr, "holdfastctl: warning: %s\n", warning->value);
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
	free(text);
	if (code)
		return fail_to_connect(op, socket_path, code);
	ret_reply->text = buf_as_slice(&out);
	ret_reply->json = json_loadb(out.ptr, out.len, JSON_REJECT_DUPLICATES, NULL);
	return NULL;
}

const char *ctl_fault(const struct ctl_reply *reply)
{
	const char *detail = json_string_value(json_object_get(reply->json, "detail"));
	if (reply->status < 400)
		return NULL;
	return detail ? detail : "the server rejected the request without a reason";
}

struct error *ctl_each_page(struct op *op, const char *socket_path, const char *method,
	const char *path, const char *after, ctl_page_visitor visit, void *context)
{
	json_t *next = json_string(after); /* NULL if `after` is NULL */
	struct error *err = NULL;
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		struct ctl_reply reply = {0};
		struct buf full = buf_in(&op->arena);
		buf_printf(&full, "%s", path);
		ctl_add_argument(&full, &op->arena, "after", json_string_value(next));
		err = ctl_request(op, socket_path, method,
			arena_cstr(&op->arena, buf_as_slice(&full)), NULL, &reply);
		json_decref(next);
		next = json_incref(json_object_get(reply.json, "next"));
		if (!err && (ctl_fault(&reply) || !next))
			err = op_fail(op, ERR_UNAVAILABLE, "the listing was interrupted: %s",
				ctl_fault(&reply) ? ctl_fault(&reply)
						  : "the response is not a page of results");
		if (!err)
			err = visit(op, reply.json, context);
		json_decref(reply.json);
		if (!err)
			arena_release(&op->arena, mark);
	} while (!err && json_is_string(next));
	json_decref(next);
	return err;
}

int ctl_ask(struct op *op, const char *socket_path, const char *method, const char *path,
	json_t *body, struct ctl_reply *ret_reply)
{
	*ret_reply = (struct ctl_reply){0};
	struct error *err = ctl_request(op, socket_path, method, path, body, ret_reply);
	if (err) {
		fprintf(stderr, "holdfastctl: %s\n", error_chain(&op->arena, err));
		return ctl_exit_code(err);
	}
	if (!ctl_fault(ret_reply))
		return EXIT_SUCCESS;
	fprintf(stderr, "holdfastctl: %s\n", ctl_fault(ret_reply));
	return EXIT_FAILURE;
}

void ctl_add_argument(struct buf *path, struct arena *arena, const char *name, const char *value)
{
	if (value)
		buf_printf(path, "%s=%s&", name, ctl_encode(arena, value));
}
