/* Finds http://, https:// and www. links in the text parts of a message. */

#include "mta/rules/links.h"

#include "format/text/html_text.h"
#include "mta/mailauth/spf.h"
#include "mta/transport/names.h"

#define AUTHORITY_MAX 1000
/* The limit bounds the work for a text that repeats a few hosts endlessly. */
#define LINKS_MAX 10000

static void add(struct link_domains *domains, struct slice name)
{
	for (size_t i = 0; i < domains->count; i++)
		if (slice_equal(domains->names[i], name))
			return;
	if (domains->count < LINK_DOMAINS_MAX)
		domains->names[domains->count++] = name;
}

static void add_host(struct arena *arena, struct slice host, struct link_domains *domains)
{
	struct ip_address ip;
	struct slice name;
	if (ip_address_parse(host, &ip) && ip.len == 4) {
		add(domains, slice_printf(arena, "%u.%u.%u.%u", ip.bytes[3], ip.bytes[2],
				     ip.bytes[1], ip.bytes[0]));
		return;
	}
	if (!name_to_ascii(arena, host, &name))
		return;
	for (size_t at = name.len, labels = 0; at-- && labels < 3;)
		if ((!at || AT(name, at - 1) == '.') && ++labels > 1)
			add(domains, slice_from(name, at));
}

/* The host in "user@host:port/path". *inout_at moves past it. */
static struct slice take_host(struct slice text, size_t *inout_at)
{
	struct slice rest = slice_range(text, *inout_at, *inout_at + AUTHORITY_MAX);
	size_t start = 0, end = 0;
	for (; end < rest.len && (unsigned char)AT(rest, end) > ' ' &&
		!strchr("/\\?#\"<>", AT(rest, end));
		end++)
		if (AT(rest, end) == '@')
			start = end + 1;
	*inout_at += end;
	size_t stop = start;
	while (stop < end && (ascii_is_alpha(AT(rest, stop)) || ascii_is_digit(AT(rest, stop)) ||
				     AT(rest, stop) & 0x80 || strchr(".-_", AT(rest, stop))))
		stop++;
	while (stop > start && AT(rest, stop - 1) == '.')
		stop--;
	return slice_range(rest, start, stop);
}

void link_domains_add(
	struct message_view *view, struct view_part *part, struct link_domains *domains)
{
	if (!view_part_is_text(part))
		return;
	struct slice text = view_part_content(view, part);
	if (slice_equal_nocase(part->mime->subtype, SLICE("html")))
		text = html_to_text(view->arena, text);
	for (size_t at = 0, links = 0;
		at < text.len && links < LINKS_MAX && domains->count < LINK_DOMAINS_MAX; at++) {
		struct slice rest = slice_from(text, at);
		char first = ascii_lower(AT(rest, 0));
		if (first == 'h' && slice_starts_with_nocase(rest, SLICE("http://")))
			at += strlen("http://");
		else if (first == 'h' && slice_starts_with_nocase(rest, SLICE("https://")))
			at += strlen("https://");
		else if (first == 'w' && slice_starts_with_nocase(rest, SLICE("www.")))
			at += strlen("www.");
		else
			continue;
		add_host(view->arena, take_host(text, &at), domains);
		links++;
	}
}
