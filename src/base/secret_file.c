#include "base/secret_file.h"

#include "base/text_file.h"

#define LENGTH_MAX 1023
#define FILE_MAX MIB(1)
#define TOKEN_MIN 16

struct error *secret_file_read(struct op *op, const char *path, const char **ret_secret)
{
	struct slice text;
	*ret_secret = NULL;
	TRY(text_file_read(op, path, FILE_MAX, &text));
	size_t length = strcspn(text.ptr, "\n");
	if (length && length <= LENGTH_MAX)
		*ret_secret = arena_cstr(&op->arena, slice_range(text, 0, length));
	text_wipe(text);
	return *ret_secret ? NULL
			   : op_fail(op, ERR_INVALID,
				     "the first line of %s is empty or not a valid secret", path);
}

struct error *secret_file_read_token(struct op *op, const char *path, struct slice *ret_token)
{
	TRY(text_file_read(op, path, FILE_MAX, ret_token));
	*ret_token = slice_trim(*ret_token);
	if (ret_token->len < TOKEN_MIN)
		return op_fail(op, ERR_INVALID, "the token in %s is shorter than %d characters",
			path, TOKEN_MIN);
	return NULL;
}
