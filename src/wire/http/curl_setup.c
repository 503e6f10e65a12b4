#include "wire/http/curl_setup.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/ca_file.h"
#include "base/tls_client.h"

static void init_library(void)
{
	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		abort();
}

void curl_start(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, init_library);
}

CURL *curl_handle_new(void)
{
	curl_start();
	CURL *easy = curl_easy_init();
	if (!easy)
		abort();
	return easy;
}

/* A CA file replaces only the default file. The default directory has the same authorities. */
void curl_handle_distrust_system(CURL *easy)
{
	curl_easy_setopt(easy, CURLOPT_CAPATH, (char *)NULL);
}

static CURLcode prepare_tls(CURL *easy, void *context, void *unused)
{
	tls_client_offer_groups(context);
	return CURLE_OK;
}

void curl_handle_prepare(CURL *easy, const char *protocols, const char *ca_file)
{
	curl_easy_reset(easy);
	curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, protocols);
	curl_easy_setopt(easy, CURLOPT_PATH_AS_IS, 1L);
	curl_easy_setopt(easy, CURLOPT_PROXY, "");
	curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, prepare_tls);
	curl_easy_setopt(easy, CURLOPT_USERAGENT, "holdfast/" HOLDFAST_VERSION);
	if (ca_file) {
		curl_easy_setopt(easy, CURLOPT_CAINFO, ca_file_current(ca_file));
		curl_handle_distrust_system(easy);
	}
}

void curl_handle_isolate(CURL *easy)
{
	curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, 1L);
	curl_easy_setopt(easy, CURLOPT_FORBID_REUSE, 1L);
	curl_easy_setopt(easy, CURLOPT_SSL_SESSIONID_CACHE, 0L);
}
