/* An Autodiscover request or a phone's login of any bytes gives a response in UTF-8. */

#include <assert.h>

#include "format/client_setup.h"
#include "format/text/charset.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct client_setup setup = {SLICE("mail.example.org"), {993}};
	struct arena arena = {0};
	const char *response = client_setup_autodiscover(&arena, &setup, slice_of(data, size));
	assert(utf8_is_valid(slice_from_cstr(response)) && strstr(response, "</Autodiscover>"));
	struct client_login login;
	if (client_login_parse(&arena, slice_of(data, size), &login))
		assert(utf8_is_valid(
			slice_from_cstr(client_setup_apple_profile(&arena, &setup, &login))));
	arena_done(&arena);
	return 0;
}
