#pragma once

/* Prints the responses that commands for users, domains and tenants share. */

#include <jansson.h>

/* The steps of a procedure, and whether they were taken. */
void ctl_print_steps(json_t *answer);
/* What a domain that has left a tenant was linked with. */
void ctl_print_ended_links(json_t *answer);
