#pragma once

/* What holdfastctl does when it is called as sendmail, mailq or newaliases. */

#include <stdbool.h>

/* The command connects from this address. outbound.networks can list it without trusting a proxy
 * on 127.0.0.1. */
#define SENDMAIL_SOURCE_ADDRESS "127.0.0.25"

bool sendmail_is_program(const char *path);

/* Returns a code of <sysexits.h>. */
int sendmail_main(int argc, char **argv);

/* The attempts are a second apart, and together outlast a restart of the server. */
#define SENDMAIL_CONNECT_ATTEMPTS 30

/* sendmail -bs. Returns the exit status. */
int sendmail_pipe(unsigned port);
