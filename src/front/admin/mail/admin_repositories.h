#pragma once

/* Mail repositories in the admin interface. */

#include "front/admin/admin_private.h"
#include "mta/repository/manage.h"

struct delivery_service;

extern const struct admin_routes admin_repository_routes;

/* Delivers a mail, which has its content, and then deletes it. After an error it stays in its
 * repository for the recipients that may not have it. ERR_EXISTS: a delivery has failed. */
MUST_CHECK struct error *admin_release_mail(
	struct op *op, const struct delivery_service *service, const struct repository_mail *mail);
