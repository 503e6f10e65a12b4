/* A command's syntax is one string, such as "DOMAIN FILE|- [--force{force}]", which is also its
 * usage line. Brackets mark what is optional, "..." what repeats, and "|" before an option an
 * alternative. A name in braces is the request field that gets the value. That field is in the body
 * of a POST or PUT, and otherwise, or after "?", in the query. So parsing also builds the request,
 * and many commands need no code of their own. */

#include "programs/holdfastctl/ctl_syntax.h"

#include <assert.h>

#include "format/text/charset.h"
#include "programs/holdfastctl/ctl_values.h"

/* Other names of options, which are accepted but not shown in the help. */
static const struct {
	const char *synonym, *option;
	const char *group; /* the command group that accepts the synonym; NULL: all */
} synonyms[] = {{"--mailbox", "--folder"}, {"--domain", "--recipient", "queue"}};

/* ---- The notation ---- */

static bool skip(const char **at, const char *text)
{
	bool is_there = strncmp(*at, text, strlen(text)) == 0;
	*at += is_there ? strlen(text) : 0;
	return is_there;
}

static const char *read_name(struct arena *arena, const char **at)
{
	const char *start = *at;
	while (**at && !strchr(" [].{}", **at) && strncmp(*at, "|--", 3) != 0)
		++*at;
	return arena_cstr(arena, slice_of(start, (size_t)(*at - start)));
}

struct ctl_syntax ctl_syntax_of(struct arena *arena, const struct ctl_command *command)
{
	struct ctl_syntax syntax = {0};
	int depth = 0;
	for (const char *at = command->syntax; *at; skip(&at, " ")) {
		assert(syntax.count < CTL_PARAMETERS_MAX);
		struct ctl_parameter *parameter = &syntax.parameters[syntax.count++];
		parameter->excludes_previous = skip(&at, "|");
		depth += skip(&at, "[");
		parameter->is_optional = depth > 0;
		if (*at == '-')
			parameter->option = read_name(arena, &at);
		if (!parameter->option || (*at == ' ' && ascii_is_alpha(at[1]) && skip(&at, " ")))
			parameter->type = read_name(arena, &at);
		if (skip(&at, "{"))
			parameter->field = read_name(arena, &at);
		for (; *at && strchr("}].", *at); at++) {
			depth -= *at == ']';
			parameter->repeats |= *at == '.';
		}
	}
	return syntax;
}

/* ---- The command line ---- */

static const struct ctl_parameter *find_by_prefix(
	const struct ctl_syntax *syntax, struct slice name)
{
	const struct ctl_parameter *found = NULL, *folder = NULL;
	size_t count = 0;
	for (size_t i = 0; i < syntax->count; i++) {
		const struct ctl_parameter *one = &syntax->parameters[i];
		if (!one->option || !slice_starts_with(slice_from_cstr(one->option), name))
			continue;
		if (strlen(one->option) == name.len)
			return one;
		/* A prefix means --folder only if it fits no other option, because scripts that use
		 * the synonym --mailbox may write --f for --from or --flags. */
		if (strcmp(one->option, "--folder") == 0)
			folder = one;
		else
			found = count++ ? NULL : one;
	}
	return count ? found : folder;
}

const struct ctl_parameter *ctl_find_option(
	const struct ctl_command *command, const struct ctl_syntax *syntax, const char *word)
{
	struct slice name = slice_of(word, strcspn(word, "="));
	if (name.len <= strlen("--"))
		return NULL;
	const struct ctl_parameter *found = find_by_prefix(syntax, name);
	if (command->needs_whole_options)
		return found && strlen(found->option) == name.len ? found : NULL;
	for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++) {
		if (!slice_starts_with(slice_from_cstr(synonyms[i].synonym), name) ||
			(synonyms[i].group && strcmp(synonyms[i].group, command->group) != 0))
			continue;
		const struct ctl_parameter *meant =
			find_by_prefix(syntax, slice_from_cstr(synonyms[i].option));
		if (meant)
			return found ? NULL : meant;
	}
	return found;
}

static bool has_body(const struct ctl_command *command)
{
	const char *route = command->routes[0];
	return route && (skip(&route, "POST ") || skip(&route, "PUT "));
}

static bool is_in_body(const struct ctl *ctl, const struct ctl_parameter *parameter)
{
	return parameter->field && parameter->field[0] != '?' && has_body(ctl->command);
}

static const char *name_of(const struct ctl_parameter *parameter)
{
	return parameter->option ? parameter->option : parameter->type;
}

/* `text` is NULL for a flag. */
static struct error *set_value(
	struct ctl *ctl, const struct ctl_parameter *parameter, const char *text)
{
	struct op *op = &ctl->op;
	const char *name = name_of(parameter), *field = parameter->field;
	json_auto_t *value = json_true();
	json_t *earlier = json_object_get(ctl->options, name);
	struct error *err =
		text ? ctl_value_parse(op, parameter->type, text, ctl->command->unit_ms, &value)
		     : NULL;
	if (err)
		return op_fail(op, ERR_INVALID, "%s: %s", name, err->message);
	if (text && is_in_body(ctl, parameter) && !utf8_is_valid(slice_from_cstr(text)))
		return op_fail(op, ERR_INVALID, "%s is not valid UTF-8", name);
	if (parameter->repeats && earlier) {
		json_array_append(earlier, value);
		return NULL;
	}
	if (parameter->option && earlier && !json_equal(earlier, value))
		return op_fail(op, ERR_INVALID, "%s can be given only once", name);
	if (parameter->repeats)
		value = json_pack("[o]", value);
	json_object_set(ctl->options, name, value);
	if (field)
		json_object_set(is_in_body(ctl, parameter) ? ctl->body : ctl->query,
			field + (*field == '?'), value);
	return NULL;
}

static struct error *read_option(
	struct ctl *ctl, const struct ctl_syntax *syntax, char **words, int count, int *at)
{
	struct op *op = &ctl->op;
	const struct ctl_parameter *parameter = ctl_find_option(ctl->command, syntax, words[*at]);
	const char *equals = strchr(words[*at], '='), *text = equals ? equals + 1 : NULL;
	if (!parameter)
		return op_fail(
			op, ERR_NOT_FOUND, "%s is not an option of this command", words[*at]);
	if (!parameter->type && text)
		return op_fail(op, ERR_INVALID, "%s takes no value", parameter->option);
	if (parameter->type && !text && *at + 1 < count)
		text = words[++*at];
	/* An empty value is refused, because an unset shell variable must not produce a filter that
	 * selects everything. */
	if (parameter->type && (!text || (!*text && !ctl->command->allows_empty)))
		return op_fail(op, ERR_INVALID, "%s requires a value", parameter->option);
	return set_value(ctl, parameter, text);
}

/* Returns true if the word is meant as an option. In a command without options, an argument may
 * start with a dash, as a negative ACL entry does. */
static bool is_option(const struct ctl_command *command, const char *word)
{
	return word[0] == '-' && word[1] &&
	       (strstr(command->syntax, "--") || (word[1] == '-' && ascii_is_alpha(word[2])));
}

static struct error *read_arguments(struct ctl *ctl, const struct ctl_syntax *syntax)
{
	int next = 0;
	for (size_t i = 0; i < syntax->count && next < ctl->argument_count;) {
		const struct ctl_parameter *parameter = &syntax->parameters[i];
		if (!parameter->option)
			TRY(set_value(ctl, parameter, ctl->arguments[next++]));
		i += parameter->option || !parameter->repeats;
	}
	return next < ctl->argument_count ? op_fail(&ctl->op, ERR_LIMIT, "too many arguments")
					  : NULL;
}

static struct error *check_presence(struct ctl *ctl, const struct ctl_syntax *syntax)
{
	int position = 0;
	const char *given = NULL; /* the alternative of the current "A|B" that was given */
	for (size_t i = 0; i < syntax->count; i++) {
		const struct ctl_parameter *one = &syntax->parameters[i];
		if (one->option ? ctl_has(ctl, one->option) : position++ < ctl->argument_count) {
			if (given)
				return op_fail(&ctl->op, ERR_INVALID,
					"%s cannot be combined with %s", name_of(one), given);
			given = name_of(one);
		}
		if (i + 1 < syntax->count && one[1].excludes_previous)
			continue;
		if (!given && !one->is_optional)
			return op_fail(&ctl->op, ERR_LIMIT, "%s is missing", name_of(one));
		given = NULL;
	}
	return NULL;
}

static void begin_request(struct ctl *ctl, const struct ctl_syntax *syntax)
{
	const char *defaults = ctl->command->defaults;
	bool sends_body = has_body(ctl->command) && (defaults || ctl->command->prepare);
	for (size_t i = 0; i < syntax->count; i++)
		sends_body |= is_in_body(ctl, &syntax->parameters[i]);
	ctl->options = json_object();
	ctl->query = json_object();
	ctl->body = sends_body ? json_object() : NULL;
	if (defaults)
		json_object_update_new(
			sends_body ? ctl->body : ctl->query, json_loads(defaults, 0, NULL));
}

struct error *ctl_parse(
	struct ctl *ctl, const struct ctl_command *command, char **words, int count, int *ret_read)
{
	const struct ctl_syntax syntax = ctl_syntax_of(&ctl->op.arena, command);
	bool takes_options = true;
	ctl_parse_done(ctl);
	ctl->command = command;
	ctl->arguments = ARENA_ARRAY(&ctl->op.arena, char *, count + 1);
	ctl->argument_count = 0;
	begin_request(ctl, &syntax);
	for (*ret_read = 0; *ret_read < count; ++*ret_read) {
		char *word = words[*ret_read];
		if (takes_options && strcmp(word, "--") == 0)
			takes_options = false;
		else if (takes_options && is_option(command, word))
			TRY(read_option(ctl, &syntax, words, count, ret_read));
		else
			ctl->arguments[ctl->argument_count++] = word;
	}
	ctl->arguments[ctl->argument_count] = NULL;
	TRY(check_presence(ctl, &syntax));
	return read_arguments(ctl, &syntax);
}

void ctl_parse_done(struct ctl *ctl)
{
	json_decref(ctl->options);
	json_decref(ctl->query);
	json_decref(ctl->body);
	ctl->options = ctl->query = ctl->body = NULL;
}

bool ctl_has(const struct ctl *ctl, const char *option)
{
	return json_object_get(ctl->options, option) != NULL;
}

const char *ctl_option(const struct ctl *ctl, const char *option)
{
	return json_string_value(json_object_get(ctl->options, option));
}

uint64_t ctl_number(const struct ctl *ctl, const char *option, uint64_t otherwise)
{
	const json_t *value = json_object_get(ctl->options, option);
	return value ? (uint64_t)json_integer_value(value) : otherwise;
}
