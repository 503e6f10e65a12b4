/* Keeps the templates as the YAML document that was checked: kind, domain, then subject and text.
 */

#include "mail/texts/texts.h"

#include <stdlib.h>

#include "base/sync.h"
#include "base/text_file.h"
#include "base/yaml_file.h"

#define FILE_MAX MIB(1)
#define TEXT_MAX KIB(16)
#define SUBJECT_MAX 300
#define DOMAINS_MAX 2000

struct site_texts {
	yaml_document_t document;
};

static const char *path;
static struct mutex lock = MUTEX_INIT;
static struct site_texts *installed;

/* clang-format off */
const struct setting site_text_settings[] = {
	{"templates.file", SETTING_FILE, (void *)&path, .default_value = "", .reloadable = true,
		.help = "YAML file with your own wording for bounces, delay warnings and quota warnings, by domain. A reload reads it again."},
	{},
};
/* clang-format on */

static const char *const kind_names[TEXT_KIND_COUNT] = {"bounce", "delay", "quota"};
static const char *const report_names[REPORT_VARIABLE_COUNT + 1] = {
	"sender", "recipient", "subject", "details", "until", "server", "id"};
static const char *const quota_names[QUOTA_TEXT_VARIABLE_COUNT + 1] = {
	"user", "percent", "used", "limit", "messages", "message_limit", "advice"};

static const char *const *variables_of(size_t kind)
{
	return kind == TEXT_QUOTA ? quota_names : report_names;
}

/* Empty for NULL, and for a node that is not a scalar. */
static struct slice text_of(const yaml_node_t *node)
{
	return node && node->type == YAML_SCALAR_NODE
		       ? slice_of(node->data.scalar.value, node->data.scalar.length)
		       : SLICE("");
}

static size_t pair_count(const yaml_node_t *node)
{
	return node && node->type == YAML_MAPPING_NODE
		       ? (size_t)(node->data.mapping.pairs.top - node->data.mapping.pairs.start)
		       : 0;
}

static const yaml_node_t *key_at(struct site_texts *texts, const yaml_node_t *node, size_t index)
{
	return yaml_document_get_node(&texts->document, node->data.mapping.pairs.start[index].key);
}

static const yaml_node_t *value_at(struct site_texts *texts, const yaml_node_t *node, size_t index)
{
	return yaml_document_get_node(
		&texts->document, node->data.mapping.pairs.start[index].value);
}

/* `node` and the result may be NULL. */
static const yaml_node_t *find(struct site_texts *texts, const yaml_node_t *node, struct slice key)
{
	for (size_t i = 0; i < pair_count(node); i++)
		if (slice_equal_nocase(text_of(key_at(texts, node, i)), key))
			return value_at(texts, node, i);
	return NULL;
}

struct site_text site_text_make(struct arena *arena, enum text_kind kind,
	const struct slice *domains, size_t domain_count, const struct template_value *values)
{
	AUTO_LOCK(&lock);
	if (!installed)
		return (struct site_text){0};
	const yaml_node_t *all = find(installed, yaml_document_get_root_node(&installed->document),
		slice_from_cstr(kind_names[kind]));
	const yaml_node_t *chosen = NULL;
	for (size_t i = 0; i <= domain_count && !chosen; i++)
		chosen = find(installed, all, i < domain_count ? domains[i] : SLICE("default"));
	struct slice subject = text_of(find(installed, chosen, SLICE("subject")));
	struct slice text = text_of(find(installed, chosen, SLICE("text")));
	return (struct site_text){template_fill(arena, subject, variables_of(kind), values),
		template_fill(arena, text, variables_of(kind), values)};
}

/* ---- Checking ---- */

static struct error *fault(struct op *op, const yaml_node_t *node, const char *problem)
{
	return op_fail(op, ERR_INVALID, "line %zu: %s", node->start_mark.line + 1, problem);
}

static struct error *check_mapping(
	struct op *op, struct site_texts *texts, const yaml_node_t *node, const char *expected)
{
	if (!pair_count(node))
		return fault(op, node, expected);
	if (pair_count(node) > DOMAINS_MAX)
		return fault(op, node, "a mapping can have at most 2000 keys");
	for (size_t i = 0; i < pair_count(node); i++)
		for (size_t k = 0; k < i; k++)
			if (slice_equal_nocase(text_of(key_at(texts, node, i)),
				    text_of(key_at(texts, node, k))))
				return fault(op, key_at(texts, node, i), "duplicate key");
	return NULL;
}

static struct error *check_text(
	struct op *op, const yaml_node_t *node, size_t kind, bool is_subject)
{
	struct slice text = text_of(node);
	if (!text.len || text.len > (is_subject ? SUBJECT_MAX : TEXT_MAX))
		return fault(op, node,
			is_subject ? "expected a subject of at most 300 bytes"
				   : "expected a text of at most 16 KiB");
	for (size_t i = 0; i < text.len; i++)
		if ((unsigned char)AT(text, i) < ' ' && AT(text, i) != '\n' && AT(text, i) != '\t')
			return fault(op, node, "the text must not contain control characters");
	if (is_subject && slice_find(text, SLICE("${details}")) < text.len)
		return fault(op, node, "${details} has several lines, so it belongs in the text");
	const char *problem = template_check(&op->arena, text, variables_of(kind));
	return problem ? fault(op, node, problem) : NULL;
}

static struct error *check_template(
	struct op *op, struct site_texts *texts, const yaml_node_t *node, size_t kind)
{
	static const char expected[] = "expected the key subject or text";
	TRY(check_mapping(op, texts, node, expected));
	for (size_t i = 0; i < pair_count(node); i++) {
		struct slice key = text_of(key_at(texts, node, i));
		bool is_subject = slice_equal(key, SLICE("subject"));
		if (!is_subject && !slice_equal(key, SLICE("text")))
			return fault(op, key_at(texts, node, i), expected);
		TRY(check_text(op, value_at(texts, node, i), kind, is_subject));
	}
	return NULL;
}

static struct error *check_domains(
	struct op *op, struct site_texts *texts, const yaml_node_t *node, size_t kind)
{
	static const char expected[] = "expected a domain such as example.org, or default";
	TRY(check_mapping(op, texts, node, expected));
	for (size_t i = 0; i < pair_count(node); i++) {
		struct slice key = text_of(key_at(texts, node, i));
		if (!key.len || slice_equal(key, SLICE("subject")) ||
			slice_equal(key, SLICE("text")) ||
			strpbrk(arena_cstr(&op->arena, key), "@*, "))
			return fault(op, key_at(texts, node, i), expected);
		TRY(check_template(op, texts, value_at(texts, node, i), kind));
	}
	return NULL;
}

static struct error *check_document(struct op *op, struct site_texts *texts)
{
	static const char expected[] = "expected the key bounce, delay or quota";
	const yaml_node_t *root = yaml_document_get_root_node(&texts->document);
	if (!root)
		return NULL;
	TRY(check_mapping(op, texts, root, expected));
	for (size_t i = 0; i < pair_count(root); i++) {
		struct slice key = text_of(key_at(texts, root, i));
		size_t kind = 0;
		while (kind < TEXT_KIND_COUNT &&
			!slice_equal(key, slice_from_cstr(kind_names[kind])))
			kind++;
		if (kind == TEXT_KIND_COUNT)
			return fault(op, key_at(texts, root, i), expected);
		TRY(check_domains(op, texts, value_at(texts, root, i), kind));
	}
	return NULL;
}

/* ---- Loading ---- */

struct error *site_texts_parse(struct op *op, struct slice text, struct site_texts **ret_texts)
{
	yaml_document_t document;
	TRY(yaml_file_load(op, text, &document));
	struct site_texts *texts = HEAP_NEW(struct site_texts);
	texts->document = document;
	struct error *err = check_document(op, texts);
	if (err)
		site_texts_free(texts);
	else
		*ret_texts = texts;
	return err;
}

struct error *site_texts_read(struct op *op, struct site_texts **ret_texts)
{
	struct slice text;
	*ret_texts = NULL;
	if (!path)
		return NULL;
	TRY(text_file_read(op, path, FILE_MAX, &text));
	struct error *err = site_texts_parse(op, text, ret_texts);
	return err ? op_fail(op, err->kind, "%s: %s", path, err->message) : NULL;
}

void site_texts_install(struct site_texts *texts)
{
	AUTO_LOCK(&lock);
	site_texts_free(installed);
	installed = texts;
}

void site_texts_free(struct site_texts *texts)
{
	if (texts)
		yaml_document_delete(&texts->document);
	free(texts);
}
