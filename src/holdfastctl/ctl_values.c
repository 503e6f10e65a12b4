/* Converts size and duration arguments to the integers that the admin API takes. */

#include "holdfastctl/ctl_values.h"

#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "base/quantity.h"

#define MINUTE_MS UINT64_C(60000)

static void exit_if_invalid(struct op *op, const char *name, const struct error *err)
{
	if (!err)
		return;
	fprintf(stderr, "holdfastctl: %s: %s\n", name, err->message);
	op_done(op);
	exit(EX_USAGE);
}

uint64_t ctl_count_argument(const char *name, const char *text)
{
	AUTO_OP(op, "argument");
	uint64_t count = 0;
	if (!slice_parse_u64(slice_of(text, strlen(text)), &count))
		exit_if_invalid(
			&op, name, op_fail(&op, ERR_INVALID, "\"%s\" is not a number", text));
	return count;
}

uint64_t ctl_size_argument(const char *name, const char *text)
{
	AUTO_OP(op, "argument");
	uint64_t bytes;
	exit_if_invalid(&op, name, quantity_parse_size(&op, slice_from_cstr(text), 1, &bytes));
	return bytes;
}

static uint64_t count_units(const char *name, const char *text, uint64_t unit_ms, const char *units)
{
	AUTO_OP(op, "argument");
	uint64_t ms;
	struct error *err = quantity_parse_duration(&op, slice_from_cstr(text), unit_ms, &ms);
	if (!err && ms % unit_ms)
		err = op_fail(&op, ERR_INVALID, "\"%s\" is not a whole number of %s", text, units);
	exit_if_invalid(&op, name, err);
	return ms / unit_ms;
}

uint64_t ctl_days_argument(const char *name, const char *text)
{
	return count_units(name, text, MINUTE_MS * 60 * 24, "days");
}

uint64_t ctl_minutes_argument(const char *name, const char *text)
{
	return count_units(name, text, MINUTE_MS, "minutes");
}
