#pragma once

/* holdfastctl import report: shows what the import of a domain has and has not copied for each
 * user. */

#include "programs/holdfastctl/ctl_run.h"

/* The row's routes list the users and one user's findings. Exits with 1 unless every user's import
 * is complete. */
int import_report_print(struct ctl *ctl);
