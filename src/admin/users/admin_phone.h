#pragma once

#include "admin/admin_private.h"

#define PHONE_PROFILE_PATH "/mail.mobileconfig"

/* Makes the Apple profile the response to a request of the phone's page. It reads no store. */
void admin_answer_phone_profile(struct admin_request *request);

/* Do the settings give a phone a page to open? */
bool admin_sets_up_phones(const struct admin_context *context);
