#include "programs/holdfastctl/users/ctl_lifecycle_print.h"
#include "programs/holdfastctl/ctl_run.h"

#include <stdio.h>

void ctl_print_steps(json_t *answer)
{
	const json_t *steps = json_object_get(answer, "steps");
	for (size_t i = 0; i < json_array_size(steps); i++)
		printf("- %s\n", json_string_value(json_array_get(steps, i)));
	puts(json_is_true(json_object_get(answer, "done")) ? "Done." : "Nothing was changed.");
}

void ctl_print_ended_links(json_t *answer)
{
	const json_t *commands = json_object_get(answer, "ended_links");
	if (!commands) {
		ctl_print_fields(answer);
		return;
	}
	puts("The domain's links with the tenant's other domains were ended. These commands "
	     "recreate them:");
	for (size_t i = 0; i < json_array_size(commands); i++)
		printf("    %s\n", json_string_value(json_array_get(commands, i)));
}
