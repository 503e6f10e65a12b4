#pragma once

/* The state of the interpreter, shared by the files that implement commands and tests. After a
 * runtime error every function returns harmless values, and the run ends at the next node. */

#include "base/buf.h"
#include "format/sieve/message.h"
#include "format/sieve/values.h"

#define VARIABLE_BYTES_MAX KIB(16)
#define DUPLICATE_TESTS_MAX 16

/* One script that is running. Its buffers are on the heap. */
struct frame {
	const struct frame *parent; /* the script that included this one */
	struct slice name;
	bool is_global;
	const struct sieve_program *program;
	struct buf *locals;
	struct buf **variables; /* each points to a local or a global one */
	struct buf captures[MATCH_CAPTURES];
};

struct global_variable {
	struct slice name;
	struct buf value;
	struct global_variable *next;
};

struct inclusion {
	struct slice name;
	bool is_global;
	struct inclusion *next;
};

/* The part of the run's state that is rolled back after a runtime error. */
struct outcome {
	size_t action_count;
	struct slice flags;       /* imap4flags' internal variable */
	struct sieve_action keep; /* the last explicit keep; `line` is 0 without one */
	struct slice keep_flags;
	struct view_header header; /* after editheader; `fields` is NULL before */
	struct slice content;      /* with that header; `ptr` is NULL until it is needed */
	size_t size;
};

/* What one script of the input shares with those that it includes. */
struct script_state {
	size_t first_action;
	bool is_beside, is_keep_cancelled, is_keep_explicit, has_vacation, has_reject;
	unsigned suppressed_redirects;
	size_t header_room; /* 0: the header has not been copied for editing yet */
	struct global_variable *globals;
	struct inclusion *inclusions;
	unsigned global_count, inclusion_count, depth;
	struct view_part *part; /* the current part of the innermost foreverypart loop, or NULL */
	const struct node *loop_to_leave;
};

struct run {
	struct op *op;
	struct arena *arena;  /* the operation's, for the result and the view */
	struct arena scratch; /* released after each command and test */
	const struct sieve_input *input;
	struct sieve_result *result;
	struct message_view view;

	struct frame *frame;
	const struct node *node;
	struct script_state script;
	struct outcome outcome;
	size_t action_room;

	bool has_failed;
	struct error *error; /* an error from the sieve_host */
	uint64_t steps;
	size_t scratch_bytes, kept_bytes;

	bool has_folders;
	const struct sieve_folder *folders;
	size_t folder_count;
	struct {
		struct slice key;
		bool is_known;
	} duplicates[DUPLICATE_TESTS_MAX];
	size_t duplicate_count;
};

/* run.c. Each returns false once the run has failed. */
bool run_fail(struct run *run, const char *format, ...) PRINTF_LIKE(2, 3);
bool run_check_host(struct run *run, struct error *err);
bool run_fail_steps(struct run *run);
bool run_use_scratch(struct run *run, size_t bytes); /* held until the command or test ends */
bool run_use_memory(struct run *run, size_t bytes);  /* held until the run ends */

static inline bool run_spend(struct run *run, uint64_t steps)
{
	return match_spend(&run->steps, steps) ? !run->has_failed : run_fail_steps(run);
}

/* variables.c. Expanded strings are in the scratch arena. */
typedef void (*variable_writer)(struct buf *out, struct slice value);
struct slice run_expand_with(struct run *run, const struct argument *argument,
	const struct string *string, variable_writer write);

static inline struct slice run_expand(
	struct run *run, const struct argument *argument, const struct string *string)
{
	return run_expand_with(run, argument, string, buf_append);
}

/* Returns an argument's single string, expanded. Its `ptr` is NULL if `argument` is NULL. */
static inline struct slice run_string(struct run *run, const struct argument *argument)
{
	return argument ? run_expand(run, argument, argument->strings) : SLICE_NONE;
}

void variables_begin(struct run *run, struct frame *frame);
void variables_end(struct frame *frame);
void variable_assign(struct run *run, struct buf *variable, struct slice value);
void do_set(struct run *run, const struct node *node);
void do_extracttext(struct run *run, const struct node *node);

/* matcher.c: offers the values of a test to its keys, or counts them for :count. */
struct matcher {
	struct run *run;
	const struct node *node;
	const struct match_key *keys;
	size_t key_count;
	uint64_t count;
	bool has_matched;
};
struct matcher matcher_begin(struct run *run, const struct node *node);
/* Returns true if the test needs no further values. */
bool matcher_offer(struct matcher *matcher, struct slice value);
bool matcher_end(struct matcher *matcher);
bool match_single(struct run *run, const struct node *node, struct slice value, bool counts);

/* fields.c */
struct field_walk {
	struct run *run;
	const struct node *node;
	const struct argument *names;
	/* Returns true to end the walk. */
	bool (*visit)(struct matcher *matcher, struct view_field *field);
	struct matcher *matcher;
	uint64_t index; /* only this field, from 1; 0: all */
};
bool fields_walk(struct field_walk walk);
struct view_field *run_find_field(
	struct run *run, struct slice name, const struct view_field *previous);
bool test_header(struct run *run, const struct node *node);
bool test_address(struct run *run, const struct node *node);
bool test_exists(struct run *run, const struct node *node);
bool test_envelope(struct run *run, const struct node *node);
bool test_size(struct run *run, const struct node *node);

/* body.c, dates.c */
bool test_body(struct run *run, const struct node *node);
bool test_date(struct run *run, const struct node *node);
bool test_currentdate(struct run *run, const struct node *node);

/* environment.c */
bool test_string(struct run *run, const struct node *node);
bool test_environment(struct run *run, const struct node *node);
bool test_spamtest(struct run *run, const struct node *node);
bool test_virustest(struct run *run, const struct node *node);
bool test_duplicate(struct run *run, const struct node *node);

/* folders.c */
bool test_mailboxexists(struct run *run, const struct node *node);
bool test_mailboxidexists(struct run *run, const struct node *node);
bool test_specialuse_exists(struct run *run, const struct node *node);
struct slice folder_canonical(struct arena *arena, struct slice path);
const struct sieve_folder *folder_by_id(struct run *run, struct slice id);
const struct sieve_folder *folder_by_use(struct run *run, struct slice use);

/* flags.c. A set of flags is a text with single spaces between them. */
void do_change_flags(struct run *run, const struct node *node);
void do_mark(struct run *run, const struct node *node);
bool test_hasflag(struct run *run, const struct node *node);
struct slice flags_of_action(struct run *run, const struct node *node);
void action_set_flags(struct run *run, struct sieve_action *action, struct slice flags);

/* editheader.c */
void do_addheader(struct run *run, const struct node *node);
void do_deleteheader(struct run *run, const struct node *node);
struct slice run_content(struct run *run);

/* actions.c */
struct sieve_action *action_add(struct run *run, enum sieve_action_kind kind);
struct sieve_action *action_find(struct run *run, enum sieve_action_kind kind, size_t first);
void action_add_recipient(struct run *run, struct sieve_action *action, struct slice address);
size_t action_recipient_count(const struct run *run, enum sieve_action_kind kind);
bool action_is_sent_to(const struct run *run, enum sieve_action_kind kind, struct slice address);
struct slice action_key(struct arena *arena, const struct slice *parts, size_t count);
void actions_add_keep(struct run *run);
void do_keep(struct run *run, const struct node *node);
void do_discard(struct run *run, const struct node *node);
void do_fileinto(struct run *run, const struct node *node);
void do_redirect(struct run *run, const struct node *node);

/* outgoing.c: what the messages that a script sends have in common. */
struct buf outgoing_begin(struct run *run, struct mailbox from, const char *auto_submitted);
struct mailbox outgoing_from(struct run *run, const struct node *node, struct slice otherwise);
void outgoing_refer(struct run *run, struct buf *out);
struct slice outgoing_subject(struct run *run); /* of the incoming message */
void outgoing_end(struct run *run, struct sieve_action *action, const struct buf *message);
bool message_is_automatic(struct run *run);

/* reject.c, vacation.c, notify.c */
void do_reject(struct run *run, const struct node *node);
void do_vacation(struct run *run, const struct node *node);
void do_notify(struct run *run, const struct node *node);
void do_old_notify(struct run *run, const struct node *node);
bool test_valid_notify_method(struct run *run, const struct node *node);
bool test_notify_method_capability(struct run *run, const struct node *node);
