/* The interpreter's control flow: scripts in sequence, blocks, loops, includes, and the limits. */

#include "format/sieve/run.h"

#define STEPS_DEFAULT 1000000000
#define NODE_COST 50
#define SCRATCH_BYTES_MAX MIB(8)
/* A run may keep this much memory, plus KEPT_COPIES_MAX copies of the message. */
#define KEPT_BYTES_MAX MIB(16)
#define KEPT_COPIES_MAX 4
#define INCLUDE_DEPTH_MAX 10
#define INCLUDES_MAX 255

enum flow { FLOW_NEXT, FLOW_BREAK, FLOW_RETURN, FLOW_STOP };

bool run_fail(struct run *run, const char *format, ...)
{
	if (run->has_failed)
		return false;
	run->has_failed = true;
	struct place place = run->node ? run->node->place : (struct place){1, 1};
	va_list args;
	va_start(args, format);
	run->result->problem = (struct sieve_problem){
		place.line, place.column, arena_vprintf(run->arena, format, args)};
	va_end(args);
	run->result->problem_script = arena_dup(run->arena, run->frame->name);
	return false;
}

bool run_check_host(struct run *run, struct error *err)
{
	if (err && !run->error) {
		run->error = err;
		run->has_failed = true;
	}
	return !run->has_failed;
}

bool run_fail_steps(struct run *run)
{
	return run_fail(run, "the script needs too much CPU time for this message");
}

static bool fail_memory(struct run *run)
{
	return run_fail(run, "the script needs too much memory for this message");
}

bool run_use_scratch(struct run *run, size_t bytes)
{
	run->scratch_bytes += bytes;
	return run->scratch_bytes <= SCRATCH_BYTES_MAX ? run_spend(run, bytes) : fail_memory(run);
}

bool run_use_memory(struct run *run, size_t bytes)
{
	run->kept_bytes += bytes;
	if (run->kept_bytes > KEPT_BYTES_MAX + KEPT_COPIES_MAX * run->input->content.len)
		return fail_memory(run);
	return !run->has_failed;
}

static void do_error(struct run *run, const struct node *node)
{
	run_fail(run, "the script reports the error %s",
		shown(&run->scratch, run_string(run, node->at[0])));
}

static void (*const commands[NODE_KIND_COUNT])(struct run *, const struct node *) = {
	[DO_ERROR] = do_error,
	[DO_KEEP] = do_keep,
	[DO_DISCARD] = do_discard,
	[DO_FILEINTO] = do_fileinto,
	[DO_REDIRECT] = do_redirect,
	[DO_REJECT] = do_reject,
	[DO_EREJECT] = do_reject,
	[DO_VACATION] = do_vacation,
	[DO_NOTIFY] = do_notify,
	[DO_OLD_NOTIFY] = do_old_notify,
	[DO_SET] = do_set,
	[DO_EXTRACTTEXT] = do_extracttext,
	[DO_SETFLAG] = do_change_flags,
	[DO_ADDFLAG] = do_change_flags,
	[DO_REMOVEFLAG] = do_change_flags,
	[DO_MARK] = do_mark,
	[DO_UNMARK] = do_mark,
	[DO_ADDHEADER] = do_addheader,
	[DO_DELETEHEADER] = do_deleteheader,
};

static bool (*const tests[NODE_KIND_COUNT])(struct run *, const struct node *) = {
	[TEST_ADDRESS] = test_address,
	[TEST_HEADER] = test_header,
	[TEST_EXISTS] = test_exists,
	[TEST_SIZE] = test_size,
	[TEST_ENVELOPE] = test_envelope,
	[TEST_BODY] = test_body,
	[TEST_STRING] = test_string,
	[TEST_HASFLAG] = test_hasflag,
	[TEST_DATE] = test_date,
	[TEST_CURRENTDATE] = test_currentdate,
	[TEST_MAILBOXEXISTS] = test_mailboxexists,
	[TEST_MAILBOXIDEXISTS] = test_mailboxidexists,
	[TEST_SPECIALUSE_EXISTS] = test_specialuse_exists,
	[TEST_DUPLICATE] = test_duplicate,
	[TEST_VALID_NOTIFY_METHOD] = test_valid_notify_method,
	[TEST_NOTIFY_METHOD_CAPABILITY] = test_notify_method_capability,
	[TEST_SPAMTEST] = test_spamtest,
	[TEST_VIRUSTEST] = test_virustest,
	[TEST_ENVIRONMENT] = test_environment,
};

static bool enter_node(struct run *run, const struct node *node)
{
	run->node = node;
	if (node->kind == NODE_UNSUPPORTED)
		return run_fail(run, "%s", node->problem);
	return run_spend(run, NODE_COST);
}

static void leave_node(struct run *run)
{
	arena_done(&run->scratch);
	run->scratch_bytes = 0;
	if (run->view.is_incomplete)
		run_fail(run, "the message has too many header fields or addresses to be filtered");
}

static bool run_test(struct run *run, const struct node *node)
{
	if (!enter_node(run, node))
		return false;
	if (tests[node->kind]) {
		bool result = tests[node->kind](run, node);
		leave_node(run);
		return result;
	}
	if (node->kind == TEST_NOT)
		return !run_test(run, node->tests);
	bool is_all = node->kind == TEST_ALLOF || node->kind == TEST_TRUE;
	for (const struct node *test = node->tests; test && !run->has_failed; test = test->next)
		if (run_test(run, test) != is_all)
			return !is_all;
	return is_all;
}

static enum flow run_block(struct run *run, const struct node *node);

static enum flow run_if(struct run *run, const struct node *node)
{
	for (; node && !run->has_failed; node = node->otherwise)
		if (!node->tests || run_test(run, node->tests))
			return run_block(run, node->block);
	return FLOW_NEXT;
}

/* RFC 5703 3: the outermost loop visits the message too, an inner one only what is inside. */
static enum flow run_loop(struct run *run, const struct node *node)
{
	struct view_part *parts, *outer = run->script.part;
	size_t count = view_parts(&run->view, &parts);
	const struct view_part *end = parts + (outer ? outer->end : count);
	enum flow flow = FLOW_NEXT;
	for (struct view_part *part = outer ? outer + 1 : parts; part < end && flow == FLOW_NEXT;
		part++) {
		run->script.part = part;
		flow = run_spend(run, NODE_COST) ? run_block(run, node->block) : FLOW_STOP;
	}
	run->script.part = outer;
	return flow == FLOW_BREAK && run->script.loop_to_leave == node ? FLOW_NEXT : flow;
}

static enum flow run_frame(struct run *run, struct frame frame)
{
	struct frame *parent = run->frame;
	frame.parent = parent;
	run->frame = &frame;
	variables_begin(run, &frame);
	enum flow flow = run_block(run, frame.program->commands);
	variables_end(&frame);
	run->frame = parent;
	return flow == FLOW_STOP ? FLOW_STOP : FLOW_NEXT;
}

static bool is_running(const struct run *run, struct slice name, bool is_global)
{
	for (const struct frame *frame = run->frame; frame; frame = frame->parent)
		if (frame->parent && frame->is_global == is_global &&
			slice_equal(frame->name, name))
			return true;
	return false;
}

static bool was_included(struct run *run, struct slice name, bool is_global)
{
	run_spend(run, run->script.inclusion_count * (name.len + 1));
	for (const struct inclusion *one = run->script.inclusions; one; one = one->next)
		if (one->is_global == is_global && slice_equal(one->name, name))
			return true;
	return false;
}

/* NULL: there is nothing to run. */
static const struct sieve_program *load_included(
	struct run *run, const struct node *node, struct slice name, bool is_global)
{
	const struct sieve_host *host = run->input->host;
	const struct sieve_program *program = NULL;
	if (run->script.inclusion_count++ == INCLUDES_MAX)
		run_fail(run, "the script includes more than %d scripts", INCLUDES_MAX);
	else if (host && host->include)
		run_check_host(
			run, host->include(run->op, host->context, name, is_global, &program));
	if (!program && !node_has(node, TAG_OPTIONAL))
		run_fail(run, "the included %s script %s does not exist",
			is_global ? "global" : "personal", shown(run->arena, name));
	return run->has_failed ? NULL : program;
}

static enum flow run_include(struct run *run, const struct node *node)
{
	struct slice name = node->at[0]->strings->text;
	bool is_global = node_has(node, TAG_GLOBAL), is_once = node_has(node, TAG_ONCE);
	if (is_once && was_included(run, name, is_global))
		return FLOW_NEXT;
	const struct sieve_program *program = load_included(run, node, name, is_global);
	if (!program)
		return FLOW_NEXT;
	/* The top script is recognised by its program and not by its name, because the input does
	 * not say whether it is personal or global. */
	const struct frame *top = run->frame;
	while (top->parent)
		top = top->parent;
	if (program == top->program || is_running(run, name, is_global)) {
		if (!is_once)
			run_fail(run, "the script %s includes itself", shown(run->arena, name));
		return FLOW_NEXT;
	}
	if (run->script.depth == INCLUDE_DEPTH_MAX) {
		run_fail(run, "includes are nested more than %d deep", INCLUDE_DEPTH_MAX);
		return FLOW_STOP;
	}
	struct inclusion *inclusion = ARENA_NEW(run->arena, struct inclusion);
	*inclusion =
		(struct inclusion){arena_dup(run->arena, name), is_global, run->script.inclusions};
	run->script.inclusions = inclusion;
	run->script.depth++;
	enum flow flow = run_frame(
		run, (struct frame){
			     .name = inclusion->name, .is_global = is_global, .program = program});
	run->script.depth--;
	return flow;
}

static enum flow run_command(struct run *run, const struct node *node)
{
	if (!enter_node(run, node) || node->kind == DO_STOP)
		return FLOW_STOP;
	if (node->kind == DO_IF)
		return run_if(run, node);
	if (node->kind == DO_FOREVERYPART)
		return run_loop(run, node);
	if (node->kind == DO_INCLUDE)
		return run_include(run, node);
	if (node->kind == DO_RETURN)
		return FLOW_RETURN;
	if (node->kind == DO_BREAK) {
		run->script.loop_to_leave = node->loop;
		return FLOW_BREAK;
	}
	if (commands[node->kind]) {
		commands[node->kind](run, node);
		leave_node(run);
	}
	return FLOW_NEXT;
}

static enum flow run_block(struct run *run, const struct node *node)
{
	enum flow flow = FLOW_NEXT;
	for (; node && flow == FLOW_NEXT && !run->has_failed; node = node->next)
		flow = run_command(run, node);
	return run->has_failed ? FLOW_STOP : flow;
}

/* Returns whether the keep is still in effect. */
static bool run_script(struct run *run, const struct sieve_script *script)
{
	const struct outcome before = run->outcome;
	run->script = (struct script_state){
		.first_action = before.action_count, .is_beside = script->is_beside};
	run->steps = run->input->max_steps ? run->input->max_steps : STEPS_DEFAULT;
	run->node = NULL;
	run_frame(run, (struct frame){.name = script->name, .program = script->program});
	for (struct global_variable *global = run->script.globals; global; global = global->next)
		buf_done(&global->value);

	if (run->has_failed || script->is_beside) {
		size_t count = run->has_failed ? before.action_count : run->outcome.action_count;
		run->outcome = before;
		run->outcome.action_count = count;
		if (before.header.fields)
			*view_header(&run->view) = before.header;
		else if (run->script.header_room)
			run->view = message_view_of(run->arena, run->input->content);
		return true;
	}
	if (run->script.is_keep_explicit)
		run->outcome.flags = run->outcome.keep_flags;
	else if (run->script.header_room)
		run->outcome.keep.content = SLICE_NONE;
	return run->script.is_keep_explicit || !run->script.is_keep_cancelled;
}

struct error *sieve_run(
	struct op *op, const struct sieve_input *input, struct sieve_result *ret_result)
{
	*ret_result = (struct sieve_result){0};
	struct run run = {.op = op,
		.arena = &op->arena,
		.input = input,
		.result = ret_result,
		.view = message_view_of(&op->arena, input->content),
		.outcome = {.content = input->content, .size = input->content.len}};
	bool keeps = true, reaches_user = true;
	for (size_t i = 0; i < input->script_count && !run.has_failed; i++) {
		const struct sieve_script *script = &input->scripts[i];
		if (script->is_beside && reaches_user) {
			run_script(&run, script);
		} else if (!script->is_beside && keeps) {
			keeps = run_script(&run, script);
			reaches_user = keeps || i >= input->leading_count;
			ret_result->final_script = keeps ? SLICE_NONE : script->name;
		}
	}
	if (run.error)
		return run.error;
	if ((keeps || run.has_failed) && !action_find(&run, SIEVE_REJECT, 0))
		actions_add_keep(&run);
	ret_result->count = run.outcome.action_count;
	return NULL;
}
