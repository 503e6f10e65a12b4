/* Declares the setting auth.default_domain, and appends that domain to login names. */

#include "users/auth/login_name.h"

#include "base/buf.h"

static const char *default_domain;

/* clang-format off */
const struct setting login_name_settings[] = {
	{"auth.default_domain", SETTING_TEXT, &default_domain, .default_value = "",
		.help = "Domain of login names that have none, so that alice logs in as alice@DOMAIN. Empty requires the full address."},
	{},
};
/* clang-format on */

struct error *login_name_check_settings(struct op *op)
{
	struct slice rest = slice_from_cstr(default_domain), label;
	bool is_valid = true;
	while (slice_split(&rest, '.', &label)) {
		is_valid &= label.len > 0;
		for (size_t i = 0; i < label.len; i++) {
			char c = AT(label, i);
			is_valid &= ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' ||
				    c == '_' || (uint8_t)c >= 0x80;
		}
	}
	return is_valid
		       ? NULL
		       : op_fail(op, ERR_INVALID, "\"%s\" is not a domain name such as example.org",
				 default_domain);
}

struct slice login_name_qualify(struct op *op, struct slice name)
{
	if (!default_domain || !name.len || slice_find_char(name, '@') < name.len)
		return name;
	struct buf address = buf_in(&op->arena);
	buf_append(&address, name);
	buf_printf(&address, "@%s", default_domain);
	return buf_as_slice(&address);
}
