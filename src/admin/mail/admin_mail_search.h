#pragma once

/* The routes that search across mailboxes, and recall, put back and export the hits. */

#include "admin/admin_private.h"

extern const struct admin_routes admin_mail_search_routes;
