/* The X commands that Lua scripts register. */

#include "base/json_text.h"
#include "events/extension/extension.h"
#include "format/imap/imap_string.h"
#include "front/imap/imap_private.h"

#define ARGUMENTS_MAX 100

static struct error *take_arguments(struct op *op, struct imap_args *args, json_t *arguments)
{
	while (!imap_at_end(args)) {
		struct slice argument;
		if (json_array_size(arguments) == ARGUMENTS_MAX)
			return imap_bad(op, args, "Too many arguments");
		TRY(imap_space(op, args));
		TRY(imap_astring(op, args, &argument));
		json_array_append_new(arguments, extension_string(argument));
	}
	return NULL;
}

static void write_value(struct imap_session *session, const json_t *value)
{
	buf_append_char(session->out, ' ');
	if (json_is_integer(value))
		buf_printf(session->out, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
	else if (json_is_string(value))
		imap_print_string(session->out, json_slice(value));
	else
		buf_append(session->out, SLICE("NIL"));
}

/* Each row of the script's result is one response. The server quotes the values, so none can end
 * its line. */
struct error *imap_extension(struct op *op, struct imap_session *session, struct imap_args *args)
{
	struct imap_args again;
	struct slice verb, user;
	json_t *result;
	imap_args_begin(args->line, &again, &verb);
	const char *name = extension_find(EXTENSION_IMAP, verb);
	TRY(account_address(op, session->accounts, session->account, &user));
	json_t *request = json_pack("{s:o, s:[]}", "user", extension_string(user), "arguments");
	struct error *err = take_arguments(op, args, json_object_get(request, "arguments"));
	if (err) {
		json_decref(request);
		return err;
	}
	TRY(extension_call(op, EXTENSION_IMAP, name, request, &result));
	for (size_t i = 0; i < json_array_size(result); i++) {
		const json_t *row = json_array_get(result, i);
		buf_printf(session->out, "* %s", name);
		for (size_t k = 0; k < json_array_size(row); k++)
			write_value(session, json_array_get(row, k));
		if (!json_is_array(row))
			write_value(session, row);
		buf_append(session->out, SLICE("\r\n"));
	}
	json_decref(result);
	args->ok_text = slice_printf(&op->arena, "%s completed", name);
	return NULL;
}
