/* Parses the routes file: a YAML list of mappings. */

#include "base/buf.h"
#include "base/setting.h"
#include "base/yaml_file.h"
#include "mta/transport/routes.h"
#include "mta/transport/settings.h"

#define ROUTES_MAX 1000
#define ROUTE_NAME_MAX 40
#define VALUE_MAX KIB(64)

static size_t line_of(const yaml_node_t *node)
{
	return node->start_mark.line + 1;
}

static struct error *at_line(struct op *op, const yaml_node_t *node, struct error *err)
{
	return err ? op_wrap(op, err, "line %zu", line_of(node)) : NULL;
}

static struct slice scalar(const yaml_node_t *node)
{
	return node->type == YAML_SCALAR_NODE
		       ? slice_of(node->data.scalar.value, node->data.scalar.length)
		       : SLICE_NONE;
}

/* Reads a text, or a list of texts, which it joins with commas. */
static struct error *read_value(
	struct op *op, yaml_document_t *document, const yaml_node_t *node, struct slice *ret_value)
{
	struct buf out = buf_in(&op->arena);
	buf_append(&out, scalar(node));
	if (node->type == YAML_SEQUENCE_NODE)
		for (const yaml_node_item_t *item = node->data.sequence.items.start;
			item < node->data.sequence.items.top && out.len <= VALUE_MAX; item++) {
			struct slice text = scalar(yaml_document_get_node(document, *item));
			if (!text.len)
				return op_fail(op, ERR_INVALID, "a list must contain only texts");
			if (out.len)
				buf_append_char(&out, ',');
			buf_append(&out, text);
		}
	*ret_value = buf_as_slice(&out);
	if (!out.len || out.len > VALUE_MAX || slice_find_char(*ret_value, '\0') < out.len)
		return op_fail(
			op, ERR_INVALID, "a value must be a text or a list, of 1 B to 64 KiB");
	return NULL;
}

static struct error *parse_domain(struct op *op, struct slice text, struct slice *ret_domain)
{
	if (!name_to_ascii(&op->arena, text, ret_domain))
		return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" must be a domain name",
			SLICE_ARG(text));
	return NULL;
}

static struct error *parse_patterns(
	struct op *op, struct slice list, struct domain_patterns *ret_patterns)
{
	size_t capacity = 1;
	for (size_t i = 0; i < list.len; i++)
		capacity += AT(list, i) == ',';
	*ret_patterns =
		(struct domain_patterns){.items = ARENA_ARRAY(&op->arena, struct slice, capacity)};
	struct slice entry;
	while (slice_split(&list, ',', &entry)) {
		entry = slice_trim(entry);
		bool is_below = slice_starts_with(entry, SLICE("."));
		struct slice domain;
		TRY(parse_domain(op, slice_from(entry, is_below), &domain));
		ret_patterns->items[ret_patterns->count++] = slice_printf(
			&op->arena, "%s" SLICE_FMT, is_below ? "." : "", SLICE_ARG(domain));
	}
	return NULL;
}

static struct error *set_name(struct op *op, struct route *route, struct slice name)
{
	bool is_valid = name.len <= ROUTE_NAME_MAX && !slice_equal(name, SLICE("default"));
	for (size_t i = 0; i < name.len; i++)
		is_valid &= (AT(name, i) >= 'a' && AT(name, i) <= 'z') ||
			    ascii_is_digit(AT(name, i)) || AT(name, i) == '-';
	route->name = arena_cstr(&op->arena, name);
	return is_valid ? NULL
			: op_fail(op, ERR_INVALID,
				  "the name must be at most %d lower-case letters, digits or '-', "
				  "and not \"default\"",
				  ROUTE_NAME_MAX);
}

/* Sets a key whose value has the same syntax as in the configuration file. */
static struct error *set_typed(
	struct op *op, struct route *route, struct slice key, struct slice value)
{
	int tls = (int)route->tls;
	int family = (int)route->family;
	int protocol = (int)route->protocol;
	const struct setting rows[] = {
		{"tls", SETTING_CHOICE, &tls, .choices = route_tls_names},
		{"protocol", SETTING_CHOICE, &protocol, .choices = route_protocol_names},
		{"address_family", SETTING_CHOICE, &family, .choices = route_family_names},
		{"insecure_auth", SETTING_BOOL, &route->allows_insecure_auth},
		{"sign", SETTING_BOOL, &route->signs},
		{"inbound", SETTING_BOOL, &route->is_inbound},
		{"rules_only", SETTING_BOOL, &route->is_for_rules},
		{"concurrency", SETTING_NUMBER, &route->concurrency, .min = 1, .max = 1000},
		{"rate", SETTING_NUMBER, &route->mails_per_minute, .min = 1, .max = 100000000},
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (slice_equal(key, slice_from_cstr(rows[i].name))) {
			TRY(setting_store(op, &rows[i], value));
			route->tls = (enum route_tls)tls;
			route->family = (enum route_family)family;
			route->protocol = (enum route_protocol)protocol;
			return NULL;
		}
	return op_fail(op, ERR_INVALID,
		"unknown key \"" SLICE_FMT "\"; use name, senders, recipients, relay, tls, user, "
		"password_file, oauth_url, oauth_client_id, oauth_scope, "
		"insecure_auth, source_address, address_family, helo, bounce_domain, sign, "
		"protocol, inbound, rules_only, concurrency or rate",
		SLICE_ARG(key));
}

struct error *route_set_bounce_domain(struct op *op, struct route *route, struct slice text)
{
	TRY(parse_domain(op, text, &text));
	route->bounce_domain = arena_cstr(&op->arena, text);
	return NULL;
}

static struct error *set_key(
	struct op *op, struct route *route, struct slice key, struct slice value)
{
	if (slice_equal(key, SLICE("name")))
		return set_name(op, route, value);
	if (slice_equal(key, SLICE("senders")))
		return parse_patterns(op, value, &route->senders);
	if (slice_equal(key, SLICE("recipients")))
		return parse_patterns(op, value, &route->recipients);
	if (slice_equal(key, SLICE("relay")))
		return route_set_relays(
			op, route, slice_equal(value, SLICE("mx")) ? SLICE_NONE : value);
	if (slice_equal(key, SLICE("source_address")))
		return route_set_sources(op, route, value);
	if (slice_equal(key, SLICE("bounce_domain")))
		return route_set_bounce_domain(op, route, value);
	if (slice_equal(key, SLICE("helo"))) {
		TRY(parse_domain(op, value, &value));
		route->helo = arena_cstr(&op->arena, value);
	} else if (slice_equal(key, SLICE("user"))) {
		route->user = arena_cstr(&op->arena, value);
	} else if (slice_equal(key, SLICE("password_file"))) {
		route->password_file = arena_cstr(&op->arena, value);
	} else if (slice_equal(key, SLICE("oauth_url"))) {
		route->oauth_url = arena_cstr(&op->arena, value);
	} else if (slice_equal(key, SLICE("oauth_client_id"))) {
		route->oauth_client_id = arena_cstr(&op->arena, value);
	} else if (slice_equal(key, SLICE("oauth_scope"))) {
		route->oauth_scope = arena_cstr(&op->arena, value);
	} else {
		return set_typed(op, route, key, value);
	}
	return NULL;
}

/* Does one of the pairs before `end` have this key? */
static bool has_key(yaml_document_t *document, const yaml_node_t *mapping,
	const yaml_node_pair_t *end, struct slice key)
{
	for (const yaml_node_pair_t *pair = mapping->data.mapping.pairs.start; pair < end; pair++)
		if (slice_equal(scalar(yaml_document_get_node(document, pair->key)), key))
			return true;
	return false;
}

/* An inbound route takes any client's mail, so it must name its recipient domains exactly. */
static const char *fault_of_inbound(const struct route *route)
{
	if (route->senders.count || route->is_for_rules)
		return "an inbound route cannot have senders or rules_only";
	for (size_t i = 0; i < route->recipients.count; i++)
		if (AT(route->recipients.items[i], 0) == '.')
			return "an inbound route must name each domain, without a leading dot";
	return route->recipients.count ? NULL : "an inbound route requires recipients";
}

static struct error *check_inner(struct op *op, const struct route *route, bool has_own_relay)
{
	const char *fault = route->is_inbound ? fault_of_inbound(route) : NULL;
	if (!has_own_relay && (route->is_inbound || route->protocol == ROUTE_LMTP))
		fault = "an inbound or LMTP route requires its own relay, as HOST:PORT";
	return fault ? op_fail(op, ERR_INVALID, "%s", fault) : NULL;
}

static struct error *parse_route(
	struct op *op, yaml_document_t *document, const yaml_node_t *node, struct route *route)
{
	if (node->type != YAML_MAPPING_NODE)
		return at_line(op, node, op_fail(op, ERR_INVALID, "a route must be a mapping"));
	const yaml_node_pair_t *end = node->data.mapping.pairs.top;
	route->name = NULL;
	route->line = line_of(node);
	const bool names_relay = has_key(document, node, end, SLICE("relay"));
	/* The default relay's password must not go to another host. */
	if (names_relay) {
		route->user = route->password_file = route->bounce_domain = NULL;
		route->oauth_url = route->oauth_client_id = route->oauth_scope = NULL;
		route->allows_insecure_auth = false;
		route->tls = ROUTE_TLS_AUTO;
	}
	for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start; pair < end; pair++) {
		const yaml_node_t *key = yaml_document_get_node(document, pair->key);
		if (has_key(document, node, pair, scalar(key)))
			return at_line(op, key, op_fail(op, ERR_INVALID, "duplicate key"));
		struct slice value = SLICE_NONE;
		TRY(at_line(op, key,
			read_value(op, document, yaml_document_get_node(document, pair->value),
				&value)));
		TRY(at_line(op, key, set_key(op, route, scalar(key), value)));
	}
	if (!route->name)
		return at_line(op, node, op_fail(op, ERR_INVALID, "the route needs a name"));
	TRY(at_line(op, node, check_inner(op, route, names_relay && route->relay_count)));
	return at_line(op, node, route_check(op, route));
}

static struct error *parse_document(struct op *op, yaml_document_t *document, struct routes *routes)
{
	const yaml_node_t *root = yaml_document_get_root_node(document);
	if (!root)
		return NULL;
	const yaml_node_item_t *items = root->data.sequence.items.start;
	if (root->type != YAML_SEQUENCE_NODE || root->data.sequence.items.top - items > ROUTES_MAX)
		return at_line(op, root,
			op_fail(op, ERR_INVALID, "the file must be one list of at most %d routes",
				ROUTES_MAX));
	size_t count = (size_t)(root->data.sequence.items.top - items);
	routes->items = ARENA_ARRAY(&op->arena, struct route, count + 1);
	for (size_t i = 0; i < count; i++) {
		const yaml_node_t *node = yaml_document_get_node(document, items[i]);
		routes->items[i] = routes->fallback;
		TRY(parse_route(op, document, node, &routes->items[i]));
		for (size_t k = 0; k < i; k++)
			if (strcmp(routes->items[k].name, routes->items[i].name) == 0)
				return at_line(
					op, node, op_fail(op, ERR_INVALID, "duplicate name"));
	}
	routes->count = count;
	return NULL;
}

struct error *routes_parse(struct op *op, struct slice text, struct routes *routes)
{
	yaml_document_t document;
	TRY(yaml_file_load(op, text, &document));
	struct error *err = parse_document(op, &document, routes);
	yaml_document_delete(&document);
	return err;
}
