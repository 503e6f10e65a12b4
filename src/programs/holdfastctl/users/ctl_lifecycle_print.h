#pragma once

/* Prints the responses that commands for users, domains and tenants share. */

#include <jansson.h>

/* Prints the steps of a procedure, and whether they were taken. */
void ctl_print_steps(json_t *answer);
/* Prints the commands that recreate the links which a domain has lost by leaving its tenant. */
void ctl_print_ended_links(json_t *answer);
