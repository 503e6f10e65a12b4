#include "base/config/listing.h"

#include <arpa/inet.h>
#include <libpq-fe.h>
#include <unistd.h>

#include "base/buf.h"

#define HIDDEN SLICE("(hidden)")

/* ---- Secrets ---- */

/* Appends `url` with its login and query hidden. `url` is the text between one "://" and the next,
 * so a password may contain anything except that sequence. */
static void add_url(struct buf *out, struct slice url)
{
	size_t host = url.len;
	while (host && AT(url, host - 1) != '@')
		host--;
	const size_t query = slice_find_char(url, '?');
	if (host)
		buf_append(out, HIDDEN);
	if (query < host)
		return;

	buf_append(out, slice_range(url, host ? host - 1 : 0, query + 1));
	if (query < url.len)
		buf_append(out, HIDDEN);
}

/* The length of a value as libpq reads it: quoted or up to a space, with escapes. */
static size_t value_length(struct slice text)
{
	const bool is_quoted =
		slice_starts_with(text, SLICE("'")) || slice_starts_with(text, SLICE("\""));
	size_t at = is_quoted;
	while (at < text.len && AT(text, at) != (is_quoted ? AT(text, 0) : ' '))
		at += 1 + (AT(text, at) == '\\');

	/* To libpq, a double quote is an ordinary character. */
	while (at < text.len && AT(text, at) != ' ')
		at += 1 + (AT(text, at) == '\\');
	return at;
}

/* libpq knows only "password", but operators also try other drivers' words. */
static bool names_secret(struct slice key)
{
	static const char *const endings[] = {
		"password", "passwd", "pass", "pwd", "secret", "_key"};
	for (size_t i = 0; i < ARRAY_SIZE(endings); i++) {
		const struct slice ending = slice_from_cstr(endings[i]);
		if (slice_equal_nocase(
			    slice_from(key, key.len - MIN_OF(key.len, ending.len)), ending))
			return true;
	}
	return false;
}

static struct slice hide_password_keys(struct arena *arena, struct slice rest)
{
	struct buf out = buf_in(arena);
	while (rest.len) {
		const size_t end = slice_find_char(rest, '=');
		const struct slice key = slice_trim(slice_range(rest, 0, end));
		buf_append(&out, slice_range(rest, 0, end + 1));
		rest = slice_from(rest, end + 1);
		if (rest.len && names_secret(key)) {
			buf_append(&out, HIDDEN);
			rest = slice_from(slice_trim(rest), value_length(slice_trim(rest)));
		}
	}
	return buf_as_slice(&out);
}

struct slice config_hide_secrets(struct arena *arena, struct slice value)
{
	const struct slice mark = SLICE("://");
	struct buf out = buf_in(arena);
	value = hide_password_keys(arena, value);
	size_t end = slice_find(value, mark);
	buf_append(&out, slice_range(value, 0, end));
	while (end < value.len) {
		value = slice_from(value, end + mark.len);
		end = slice_find(value, mark);
		buf_append(&out, mark);
		add_url(&out, slice_range(value, 0, end));
		/* Stop at a query: any further URL is part of it, and so is hidden. */
		if (slice_find_char(value, '?') < end)
			break;
	}
	return buf_as_slice(&out);
}

/* HOST, HOST:PORT, an IPv6 address, or one in brackets with or without a port. */
static bool is_host_and_port(struct arena *arena, struct slice text)
{
	static const char name[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_[]";
	struct in6_addr address;
	uint32_t port;
	const char *colon = text.len ? memrchr(text.ptr, ':', text.len) : NULL;
	struct slice host = slice_range(text, 0, colon ? (size_t)(colon - text.ptr) : text.len);
	if (!slice_parse_u32(slice_from(text, host.len + 1), &port) || port > UINT16_MAX ||
		slice_ends_with(host, SLICE(":")))
		host = text;
	if (strspn(arena_cstr(arena, host), name) == host.len ||
		inet_pton(AF_INET6, arena_cstr(arena, text), &address) == 1)
		return true;
	return slice_starts_with(host, SLICE("[")) && slice_ends_with(host, SLICE("]")) &&
	       inet_pton(AF_INET6, arena_cstr(arena, slice_range(host, 1, host.len - 1)),
		       &address) == 1;
}

bool config_is_host_list(struct arena *arena, struct slice list)
{
	for (struct slice item; slice_split(&list, ',', &item);)
		if (!is_host_and_port(arena, slice_trim(item)))
			return false;
	return true;
}

static bool takes_urls(struct slice name)
{
	return slice_ends_with(name, SLICE("url")) || slice_ends_with(name, SLICE("urls")) ||
	       slice_ends_with(name, SLICE("endpoint")) ||
	       slice_equal(name, SLICE("opensearch.hosts"));
}

/* Returns false for a single word, because it may be a URL without its scheme. */
static bool has_words_besides_urls(struct slice value)
{
	size_t words = 0, urls = 0;
	for (struct slice word; slice_split(&value, ' ', &word);) {
		words += word.len && !slice_equal(word, SLICE(","));
		urls += slice_find(word, SLICE("://")) < word.len;
	}
	return words > 1 && urls < words;
}

/* Other programs take a login beside a server's address, in many forms. A malformed address may
 * therefore hold a password anywhere, and is hidden whole. */
static bool is_malformed_address(struct arena *arena, const char *name, const char *value)
{
	const struct slice host_lists = SLICE(
		"outbound.relay redis.address bus.hosts cassandra.contact_points move.mail_host");
	if (strcmp(name, "redis.address") == 0 && strchr(value, ','))
		return true;
	if (slice_has_word(host_lists, slice_from_cstr(name)))
		return *value != '/' && !config_is_host_list(arena, slice_from_cstr(value));
	if (strcmp(name, "postgresql.connection") != 0)
		return takes_urls(slice_from_cstr(name)) &&
		       has_words_besides_urls(slice_from_cstr(value));
	PQconninfoOption *options = PQconninfoParse(value, NULL);
	const bool is_parsed = options != NULL;
	PQconninfoFree(options);
	return !is_parsed;
}

static bool is_secret(const struct setting *row, const char *value)
{
	const char *name = row->name;

	/* A monitor's token is in its URL, and some relays take their token as the user name. */
	if (strcmp(name, "health.ping_url") == 0 || strcmp(name, "outbound.relay_user") == 0)
		return true;

	/* The operator may have written the secret in place of its file's name. */
	if (strstr(value, "PRIVATE KEY") || (setting_is_file(row) && strstr(value, "://")))
		return true;
	const struct slice key = slice_from_cstr(name);
	return (slice_ends_with(key, SLICE("password_file")) ||
		       slice_ends_with(key, SLICE("secret_file")) ||
		       slice_ends_with(key, SLICE("token_file")) ||
		       slice_ends_with(key, SLICE("credentials_file")) ||
		       slice_ends_with(key, SLICE("key_file"))) &&
	       *value != '/' && access(value, F_OK) != 0;
}

/* Hides the login in USER:PASSWORD@HOST without a scheme. */
static struct slice hide_bare_login(struct arena *arena, struct slice value)
{
	const size_t end = slice_find(value, SLICE("://"));
	const struct slice bare = slice_range(value, 0, end);
	const struct slice rest = slice_from(bare, slice_find_char(bare, ':'));
	if (slice_find_char(rest, '@') == rest.len || slice_starts_with(rest, SLICE(": ")) ||
		slice_starts_with(bare, SLICE("mailto:")))
		return value;

	struct buf out = buf_in(arena);
	add_url(&out, bare);
	buf_append(&out, slice_from(value, end));
	return buf_as_slice(&out);
}

/* ---- The listing ---- */

struct listing {
	struct op *op;
	json_t *settings;
};

static json_t *text_json(struct slice text)
{
	json_t *json = json_stringn(text.len ? text.ptr : "", text.len);
	return json ? json : json_string("(not UTF-8)");
}

static json_t *value_json(struct arena *arena, const struct setting *row, const char *value)
{
	if (!value)
		return json_null();
	if (*value && (is_secret(row, value) || is_malformed_address(arena, row->name, value)))
		return text_json(HIDDEN);
	return text_json(
		hide_bare_login(arena, config_hide_secrets(arena, slice_from_cstr(value))));
}

/* The value that the program uses if it has replaced the configured one; else NULL. */
static const char *replaced_value(struct op *op, const struct config_state *state)
{
	struct setting row = *state->row;
	uint64_t configured = 0;
	if (strcmp(row.name, "data") == 0) {
		const char *used = *(const char **)row.target;
		return used && strcmp(used, state->value) != 0 ? used : NULL;
	}
	if (state->place || (row.type != SETTING_NUMBER && row.type != SETTING_BYTES))
		return NULL;

	const uint64_t used = *(const uint64_t *)row.target;
	row.target = &configured;
	return setting_store(op, &row, slice_from_cstr(state->value)) || used == configured
		       ? NULL
		       : arena_printf(&op->arena, "%s", setting_format(&row, used).chars);
}

static void add_setting(void *context, const struct config_state *state)
{
	const struct listing *listing = context;
	struct arena *arena = &listing->op->arena;
	const struct setting *row = state->row;
	const char *replaced = replaced_value(listing->op, state), *source = "default";
	if (replaced)
		source = setting_is_text(row) ? "option" : "limits";
	else if (state->place)
		source = state->is_from_environment ? "environment" : "file";

	json_array_append_new(listing->settings,
		json_pack("{s:s, s:o, s:s, s:o?, s:o, s:b, s:s}", "name", row->name, "value",
			value_json(arena, row, replaced ? replaced : state->value), "source",
			source, "place",
			state->place && !replaced ? text_json(slice_from_cstr(state->place)) : NULL,
			"pending", value_json(arena, row, state->pending), "reloadable",
			row->reloadable, "description", row->help));
}

json_t *config_listing(struct op *op, struct config *config)
{
	struct listing listing = {op, json_array()};
	const struct error *err = config_each_state(op, config, add_setting, &listing);
	return json_pack("{s:o, s:o?}", "settings", listing.settings, "file_error",
		err ? text_json(config_hide_secrets(&op->arena, slice_from_cstr(err->message)))
		    : NULL);
}
