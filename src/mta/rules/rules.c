/* The rules service: loads the file, and replaces the rules while they are in use. */

#include <stdlib.h>

#include "base/text_file.h"
#include "mail/store/store.h"
#include "mta/rules/lists.h"
#include "mta/rules/redis.h"
#include "mta/rules/rule.h"
#include "mta/rules/settings.h"
#include "mta/transport/routes.h"

#define RULES_FILE_MAX MIB(1)
#define DROP_LIST_RULE \
	"- {name: " RULE_OF_DROP_LISTS ", stage: rcpt, if: {drop_list: yes}, then: reject}"

const char *const rule_stage_names[] = {
	"login", "connect", "helo", "auth", "mail", "rcpt", "data", "send", "result", NULL};

static struct error *load_environment(
	struct op *op, struct rule_environment *ret_environment, const char **ret_setting)
{
	struct routes routes;
	TRY(routes_load(op, &routes, ret_setting));
	const char **names = ARENA_ARRAY(&op->arena, const char *, routes.count + 1);
	for (size_t i = 0; i < routes.count; i++)
		names[i] = routes.items[i].name;
	names[routes.count] = routes.fallback.name;
	*ret_environment = (struct rule_environment){sending_is_enabled, names, routes.count + 1};
	return NULL;
}

static struct error *read_file(
	struct op *op, const struct rule_environment *environment, struct rule_set **ret_set)
{
	struct slice text = SLICE("");
	*ret_set = NULL;
	if (rules_config.file)
		TRY(text_file_read(op, rules_config.file, RULES_FILE_MAX, &text));
	struct error *err = rule_set_parse(op, text, environment, ret_set);
	if (err)
		return op_fail(op, err->kind, "%s: %s", rules_config.file, err->message);
	(*ret_set)->applies_drop_lists = !(*ret_set)->tests_drop_lists;
	if ((*ret_set)->applies_drop_lists)
		err = rule_set_prepend(op, SLICE(DROP_LIST_RULE), environment, *ret_set);
	if (err)
		rule_set_release(*ret_set);
	return err;
}

struct error *rules_check(struct op *op, const char **ret_setting)
{
	struct rule_environment environment;
	struct rule_set *set;
	TRY(redis_check(op, ret_setting));
	TRY(load_environment(op, &environment, ret_setting));
	*ret_setting = "rules.file";
	TRY(read_file(op, &environment, &set));
	rule_set_release(set);
	return NULL;
}

struct error *rules_read(struct op *op, struct rules *rules, struct rule_set **ret_set)
{
	return read_file(op, &rules->environment, ret_set);
}

void rules_install(struct rules *rules, struct rule_set *set)
{
	AUTO_LOCK(&rules->lock);
	rule_set_release(rules->set);
	rules->set = set;
	rules->waiting_stages = set->waiting_stages;
	rules->stages = set->stages;
	rules->applies_drop_lists = set->applies_drop_lists;
}

struct rule_set *rules_acquire(struct rules *rules)
{
	AUTO_LOCK(&rules->lock);
	rules->set->references++;
	return rules->set;
}

struct error *rules_open(
	struct op *op, const struct rules_options *options, struct rules **ret_rules)
{
	struct rules *rules = HEAP_NEW(struct rules);
	struct rule_set *set;
	const char *setting;
	rules->options = *options;
	op_init(&rules->memory, "rules");
	mutex_init(&rules->lock);
	rules->lists = rule_lists_new(mail_store_engine(options->store));
	struct error *err = load_environment(&rules->memory, &rules->environment, &setting);
	err = err ? op_error_copy(op, err) : limiter_open(op, &rules->limiter);
	if (!err)
		err = rules_read(op, rules, &set);
	if (err) {
		rules_close(rules);
		return err;
	}
	rules_install(rules, set);
	*ret_rules = rules;
	return NULL;
}

void rules_close(struct rules *rules)
{
	if (!rules)
		return;
	rule_set_release(rules->set);
	limiter_close(rules->limiter);
	rule_lists_free(rules->lists);
	mutex_done(&rules->lock);
	op_done(&rules->memory);
	free(rules);
}

struct rule_lists *rules_lists(struct rules *rules)
{
	return rules->lists;
}

bool rules_exist(const struct rules *rules, enum rule_stage stage)
{
	return rules && rules->stages & AT_STAGE(stage);
}

bool rules_apply_drop_lists(const struct rules *rules)
{
	return rules && rules->applies_drop_lists;
}

bool rules_may_wait(const struct rules *rules, enum rule_stage stage)
{
	return rules && rules->waiting_stages & AT_STAGE(stage);
}

size_t rules_describe(struct arena *arena, struct rules *rules, struct rule_info **ret_rules)
{
	struct rule_set *set = rules_acquire(rules);
	size_t count = set->count;
	*ret_rules = ARENA_ARRAY(arena, struct rule_info, count + 1);
	for (size_t i = 0; i < count; i++) {
		const struct rule *rule = &set->rules[i];
		(*ret_rules)[i] = (struct rule_info){arena_printf(arena, "%s", rule->name),
			rule->stage, rule->line, rule->fired};
	}
	rule_set_release(set);
	return count;
}
