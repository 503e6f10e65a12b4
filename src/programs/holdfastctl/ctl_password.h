#pragma once

/* Reads a password that an administrator types. */

#include <stdbool.h>

#define CTL_PASSWORD_SIZE 1024

/* Reads one line of standard input; the command line would be visible to other users. With
 * `is_new`, a terminal is asked twice. Prints an error and returns false if there is no password.
 * The caller wipes the buffer. */
bool ctl_read_password(char ret_password[CTL_PASSWORD_SIZE], bool is_new);
