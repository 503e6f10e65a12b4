#pragma once

/* The state that the stages of the compiler share. lexer.c makes tokens, compile.c builds the tree,
 * bind.c checks each node against the grammar, and strings.c resolves what is inside strings.
 * A function that returns false or NULL has set `problem`. */

#include "format/sieve/grammar.h"

#define NESTING_MAX 32
#define LOOP_NESTING_MAX 4

enum token_kind { TOKEN_END, TOKEN_WORD, TOKEN_TAG, TOKEN_NUMBER, TOKEN_STRING, TOKEN_SYMBOL };

struct token {
	enum token_kind kind;
	struct place place;
	struct slice text; /* a string is decoded and in the program's arena */
	uint64_t number;
};

struct compiler {
	struct arena *messages; /* the operation's arena, for error messages */
	struct sieve_program *program;
	struct sieve_problem problem;

	struct slice rest;
	struct place place; /* of `rest` */
	struct token token; /* the next token */

	uint64_t extensions;
	bool is_past_requires;
	bool has_failed_ihave; /* unknown names then become runtime errors */
	bool is_unknown;       /* an unsupported extension could explain `problem` */
	const struct node *loops[LOOP_NESTING_MAX];
	size_t loop_count;
	struct variable_name variables[VARIABLES_MAX];
};

bool compile_fail(struct compiler *c, struct place place, const char *format, ...)
	PRINTF_LIKE(3, 4);

/* Zeroed memory that belongs to the program and counts towards its size. */
void *compile_alloc(struct compiler *c, size_t size);

static inline bool compile_has(const struct compiler *c, enum extension extension)
{
	return c->extensions & BIT(extension);
}

/* Reads the next token into c->token. */
bool lexer_advance(struct compiler *c);

/* The length of the identifier at the start of the text; 0 if there is none. */
size_t identifier_length(struct slice text);

/* Resolves the node's name and checks its arguments. */
bool bind_node(struct compiler *c, struct node *node, struct slice name, bool is_test);

/* Decodes encoded characters and finds variable references, if those extensions are in use. */
bool string_resolve(struct compiler *c, struct string *string);

/* For a string that names a variable: sets its index, or declares it as global. */
bool string_name_variable(struct compiler *c, struct string *string);
bool string_declare_global(struct compiler *c, const struct string *string);
