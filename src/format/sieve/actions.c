/* The list of actions, and the commands that deliver: keep, discard, fileinto and redirect. */

#include "base/digest.h"
#include "format/header.h"
#include "format/sieve/run.h"

#define FILEINTO_MAX 31 /* with the keep, a message is stored at most 32 times */
#define ACTION_COST 500
#define REDIRECT_MEMORY_S (12 * 3600)

struct sieve_action *action_add(struct run *run, enum sieve_action_kind kind)
{
	struct sieve_result *result = run->result;
	struct sieve_action *action = ARENA_PUSH_SIZED(
		run->arena, result->actions, run->outcome.action_count, run->action_room);
	*action = (struct sieve_action){.kind = kind};
	if (run->frame) {
		action->script = run->frame->name;
		action->line = run->node->place.line;
		action->program = run->frame->program;
	}
	return action;
}

struct sieve_action *action_find(struct run *run, enum sieve_action_kind kind, size_t first)
{
	for (size_t i = first; i < run->outcome.action_count; i++)
		if (run->result->actions[i].kind == kind)
			return &run->result->actions[i];
	return NULL;
}

void action_add_recipient(struct run *run, struct sieve_action *action, struct slice address)
{
	struct slice *recipients =
		ARENA_ARRAY(run->arena, struct slice, action->recipient_count + 1);
	for (size_t i = 0; i < action->recipient_count; i++)
		recipients[i] = action->recipients[i];
	recipients[action->recipient_count++] = arena_dup(run->arena, address);
	action->recipients = recipients;
}

size_t action_recipient_count(const struct run *run, enum sieve_action_kind kind)
{
	size_t count = 0;
	for (size_t i = 0; i < run->outcome.action_count; i++)
		if (run->result->actions[i].kind == kind)
			count += run->result->actions[i].recipient_count;
	return count;
}

bool action_is_sent_to(const struct run *run, enum sieve_action_kind kind, struct slice address)
{
	for (size_t i = 0; i < run->outcome.action_count; i++) {
		const struct sieve_action *action = &run->result->actions[i];
		for (size_t j = 0; action->kind == kind && j < action->recipient_count; j++)
			if (slice_equal_nocase(action->recipients[j], address))
				return true;
	}
	return false;
}

/* Keys are stored, so the encoding of the parts must not change. */
struct slice action_key(struct arena *arena, const struct slice *parts, size_t count)
{
	_Static_assert(SIEVE_KEY_SIZE == SHA256_SIZE, "a key is a digest");
	struct buf text = buf_heap();
	for (size_t i = 0; i < count; i++)
		buf_slice(&text, parts[i]);
	uint8_t *key = arena_alloc_raw(arena, SHA256_SIZE);
	sha256_of(buf_as_slice(&text), key);
	buf_done(&text);
	return slice_of(key, SHA256_SIZE);
}

static struct sieve_action *find_store(struct run *run, struct slice folder, size_t *ret_count)
{
	*ret_count = 0;
	for (size_t i = 0; i < run->outcome.action_count; i++) {
		struct sieve_action *action = &run->result->actions[i];
		if (action->kind == SIEVE_STORE && slice_equal(action->folder, folder))
			return action;
		*ret_count += action->kind == SIEVE_STORE;
	}
	return NULL;
}

static bool may_deliver(struct run *run, const char *command)
{
	if (action_find(run, SIEVE_REJECT, 0))
		return run_fail(run, "%s cannot be combined with reject", command);
	return run_spend(run, ACTION_COST);
}

/* Returns the message with its edited header. The run fails if the copies made for that exceed its
 * memory limit. */
static struct slice content_to_deliver(struct run *run)
{
	struct slice content = run_content(run);
	run_use_memory(run, 0);
	return content;
}

/* Only an action of the current script may be changed by a later one, whose flags then win (RFC
 * 5232 3). An earlier script's action stays as it is, because a runtime error could not undo the
 * change. */
static bool is_of_this_script(const struct run *run, const struct sieve_action *action)
{
	return action && (size_t)(action - run->result->actions) >= run->script.first_action;
}

/* The keep becomes an action only after the last script, which may still cancel it. */
void do_keep(struct run *run, const struct node *node)
{
	if (run->script.is_beside || !may_deliver(run, "keep"))
		return;
	struct outcome *outcome = &run->outcome;
	if (!run->script.is_keep_explicit)
		outcome->keep = (struct sieve_action){.script = run->frame->name,
			.line = node->place.line,
			.content = content_to_deliver(run)};
	run->script.is_keep_explicit = true;
	outcome->keep_flags = flags_of_action(run, node);
	size_t count;
	struct sieve_action *inbox = find_store(run, SLICE("INBOX"), &count);
	if (is_of_this_script(run, inbox) && run_use_memory(run, 0))
		action_set_flags(run, inbox, outcome->keep_flags);
}

void actions_add_keep(struct run *run)
{
	size_t count;
	if (find_store(run, SLICE("INBOX"), &count))
		return;
	struct sieve_action *action = action_add(run, SIEVE_STORE);
	*action = run->outcome.keep;
	action->is_implicit = !action->line;
	if (!action->content.ptr)
		action->content = run_content(run);
	action_set_flags(run, action, run->outcome.flags);
}

void do_discard(struct run *run, const struct node *node)
{
	run->script.is_keep_cancelled = true;
}

void do_fileinto(struct run *run, const struct node *node)
{
	struct slice path = folder_canonical(&run->scratch, run_string(run, node->at[0]));
	struct slice id = run_string(run, node_value(node, TAG_MAILBOXID));
	struct slice use = run_string(run, node_value(node, TAG_SPECIALUSE));
	const struct sieve_folder *found = id.len    ? folder_by_id(run, id)
					   : use.len ? folder_by_use(run, use)
						     : NULL;
	if (!may_deliver(run, "fileinto"))
		return;
	if (found)
		path = found->path;
	run->script.is_keep_cancelled |= !node_has(node, TAG_COPY);
	size_t count;
	struct sieve_action *action = find_store(run, path, &count);
	if (!action) {
		if (count == FILEINTO_MAX)
			run_fail(run, "the script files the message into more than %d folders",
				FILEINTO_MAX);
		action = action_add(run, SIEVE_STORE);
		action->folder = arena_dup(run->arena, path);
		action->content = content_to_deliver(run);
	}
	if (!is_of_this_script(run, action) || !run_use_memory(run, 0))
		return;
	action_set_flags(run, action, flags_of_action(run, node));
	if (!found && !action->creates && node_has(node, TAG_CREATE)) {
		action->creates = true;
		action->special_use = use.len ? arena_dup(run->arena, use) : SLICE_NONE;
	}
}

static bool was_redirected_by_user(struct run *run)
{
	struct view_field *field = NULL;
	while ((field = run_find_field(run, SLICE("X-Sieve-Redirected-From"), field))) {
		const struct view_address *addresses;
		size_t count = view_addresses(&run->view, field, &addresses);
		for (size_t i = 0; i < count; i++)
			if (slice_equal_nocase(addresses[i].all, run->input->user) ||
				slice_equal_nocase(addresses[i].all, run->input->recipient))
				return true;
	}
	return false;
}

/* Returns a key that identifies the message and the target address. Each hop adds header fields, so
 * a message without a Message-ID is identified by its subject and body. */
static struct slice redirect_key(struct run *run, struct slice address)
{
	struct slice content = run->input->content;
	const struct view_field *id = run_find_field(run, SLICE("Message-ID"), NULL);
	const struct view_field *subject = run_find_field(run, SLICE("Subject"), NULL);
	uint8_t body[SHA256_SIZE] = {0};
	char *to = arena_cstr(&run->scratch, address);
	for (char *c = to; *c; c++)
		*c = ascii_lower(*c);
	struct slice name = id ? slice_trim(id->value) : SLICE_NONE;
	if (!name.len) {
		sha256_of(slice_from(content, header_length(content)), body);
		name = subject ? subject->value : SLICE_NONE;
	}
	const struct slice parts[] = {
		SLICE("redirect"), slice_from_cstr(to), name, slice_of(body, sizeof(body))};
	return action_key(run->arena, parts, ARRAY_SIZE(parts));
}

/* A user redirects a message to an address only once, which ends loops through groups (RFC 5228
 * 4.2). A suppressed redirect does not cancel the implicit keep, because different messages can
 * share a Message-ID. */
void do_redirect(struct run *run, const struct node *node)
{
	const struct sieve_input *input = run->input;
	const struct sieve_host *host = input->host;
	struct mailbox to;
	bool was_sent = false;
	if (!mailbox_parse(&run->scratch, run_string(run, node->at[0]), &to) ||
		!may_deliver(run, "redirect"))
		return;
	if (action_is_sent_to(run, SIEVE_REDIRECT, to.address)) {
		run->script.is_keep_cancelled |= !node_has(node, TAG_COPY);
		return;
	}
	if (!input->may_send)
		run_fail(run, "redirect is not available, because sending mail is disabled");
	else if (action_recipient_count(run, SIEVE_REDIRECT) + run->script.suppressed_redirects >=
		 input->max_redirects)
		run_fail(run, "the script redirects to more than %u addresses",
			input->max_redirects);
	else if (was_redirected_by_user(run))
		run_fail(run, "mail loop: this user has already redirected the message");
	if (run->has_failed)
		return;
	struct slice key = redirect_key(run, to.address);
	if (host && host->remembers)
		run_check_host(run, host->remembers(run->op, host->context, key, &was_sent));
	if (was_sent) {
		run->script.suppressed_redirects++;
		run->result->note = arena_printf(run->arena,
			"no redirect: the message has been sent to %s before",
			shown(run->arena, to.address));
		return;
	}
	run->script.is_keep_cancelled |= !node_has(node, TAG_COPY);
	struct sieve_action *action = action_add(run, SIEVE_REDIRECT);
	action->sender = input->sender;
	action->content = content_to_deliver(run);
	action->key = key;
	action->seconds = REDIRECT_MEMORY_S;
	action_add_recipient(run, action, to.address);
}
