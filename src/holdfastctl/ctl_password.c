#include "holdfastctl/ctl_password.h"

#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

static bool read_line(char ret_line[CTL_PASSWORD_SIZE])
{
	if (!fgets(ret_line, CTL_PASSWORD_SIZE, stdin))
		return false;
	ret_line[strcspn(ret_line, "\r\n")] = '\0';
	return true;
}

static bool ask_once(char ret_password[CTL_PASSWORD_SIZE])
{
	fputs("Password: ", stderr);
	bool is_there = read_line(ret_password);
	fputs("\n", stderr);
	return is_there;
}

/* Who cannot see what he types, types it twice. */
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
	if (!is_there)
		fputs("holdfastctl: expected a password on standard input\n", stderr);
	if (differs)
		fputs("holdfastctl: the passwords do not match\n", stderr);
	return is_there && !differs;
}
