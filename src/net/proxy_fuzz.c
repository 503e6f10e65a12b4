#include <assert.h>

#include "net/proxy.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* A header is complete at exactly one length, and the bytes after it do not matter. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct peer_address peer = {0}, again = {0};
	struct slice all = slice_of((const char *)bytes, size);
	size_t len = proxy_header(all, &peer);
	assert(len <= size);
	assert(memchr(peer.text, '\0', sizeof(peer.text)));
	if (!len)
		return 0;
	assert(proxy_header(slice_range(all, 0, len), &again) == len);
	assert(strcmp(peer.text, again.text) == 0 && peer.port == again.port);
	assert(proxy_header(slice_range(all, 0, len - 1), &again) == 0);
	assert(!proxy_header_is_partial(slice_range(all, 0, len)));
	return 0;
}
