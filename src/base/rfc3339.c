#include "base/rfc3339.h"

#include <time.h>

bool rfc3339_parse(struct slice text, int64_t *ret_seconds)
{
	char upper[48];
	struct tm time = {0};
	if (text.len >= sizeof(upper))
		return false;
	for (size_t i = 0; i < text.len; i++)
		upper[i] = ascii_upper(AT(text, i));
	upper[text.len] = '\0';
	const char *rest = strptime(upper, "%Y-%m-%dT%H:%M:%S", &time);
	if (rest && *rest == '.')
		rest += 1 + strspn(rest + 1, "0123456789");
	rest = rest ? strptime(rest, "%z", &time) : NULL;
	if (rest != upper + text.len)
		return false;
	long offset = time.tm_gmtoff;
	*ret_seconds = timegm(&time) - offset;
	return true;
}
