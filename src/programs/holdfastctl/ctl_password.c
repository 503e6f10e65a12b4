#include "programs/holdfastctl/ctl_password.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "base/json_text.h"
#include "base/text_file.h"

/* Room for the longest password in UTF-32. */
#define LINE_BYTES_MAX (4 * (CTL_PASSWORD_SIZE + 2))

/* Reads a password from standard input. On failure it prints the reason and returns false. */
static bool read_line(char ret_line[CTL_PASSWORD_SIZE])
{
	AUTO_OP(op, "password");
	struct slice text;
	struct error *err =
		text_stream_read_line(&op, stdin, "the password", LINE_BYTES_MAX, &text);
	size_t length = slice_find_char(text, '\n');
	json_t *as_json = json_stringn(text.ptr, length);
	const char *problem = NULL;
	if (err)
		problem = err->message;
	else if (!text.len)
		problem = "expected a password on standard input";
	else if (length >= CTL_PASSWORD_SIZE)
		problem = "the password is longer than 1,023 bytes";
	else if (!as_json || memchr(text.ptr, '\0', length))
		problem = "the password is not UTF-8 text";
	else
		snprintf(ret_line, CTL_PASSWORD_SIZE, "%.*s", (int)length, text.ptr);
	if (problem)
		fprintf(stderr, "holdfastctl: %s\n", problem);
	text_wipe(json_slice(as_json));
	json_decref(as_json);
	text_wipe(text);
	return !problem;
}

static bool ask_once(char ret_password[CTL_PASSWORD_SIZE])
{
	fputs("Password: ", stderr);
	bool is_there = read_line(ret_password);
	fputs("\n", stderr);
	return is_there;
}

/* Asks twice, because the terminal does not echo. */
static bool ask(char ret_password[CTL_PASSWORD_SIZE], bool *ret_differs)
{
	char again[CTL_PASSWORD_SIZE] = "";
	fputs("Password: ", stderr);
	bool has_both = read_line(ret_password);
	fputs("\nAgain: ", stderr);
	has_both = has_both && read_line(again);
	fputs("\n", stderr);
	*ret_differs = has_both && strcmp(ret_password, again) != 0;
	explicit_bzero(again, sizeof(again));
	return has_both;
}

bool ctl_read_password(char ret_password[CTL_PASSWORD_SIZE], bool is_new)
{
	struct termios before;
	bool differs = false;
	bool is_there;
	if (tcgetattr(STDIN_FILENO, &before) == 0) {
		struct termios silent = before;
		silent.c_lflag &= (tcflag_t)~ECHO;
		tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
		is_there = is_new ? ask(ret_password, &differs) : ask_once(ret_password);
		tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
	} else {
		is_there = read_line(ret_password);
	}
	if (differs)
		fputs("holdfastctl: the passwords do not match\n", stderr);
	return is_there && !differs;
}
