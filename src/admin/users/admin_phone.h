#pragma once

/* Serves the Apple profile that sets up a phone. */

#include "admin/admin_private.h"

#define PHONE_PROFILE_PATH "/mail.mobileconfig"

/* Answers a request from the phone's set-up page with the Apple profile. No store is read. */
void admin_answer_phone_profile(struct admin_request *request);

/* Returns whether the settings provide a set-up page that a phone can open. */
bool admin_sets_up_phones(const struct admin_context *context);
