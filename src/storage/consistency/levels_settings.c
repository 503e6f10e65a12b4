#include "storage/consistency/levels.h"

enum preset { PRESET_SINGLE_DC, PRESET_MULTI_DC, PRESET_POP3_MULTI_DC };

static const char *const presets[] = {[PRESET_SINGLE_DC] = "single-dc",
	[PRESET_MULTI_DC] = "multi-dc",
	[PRESET_POP3_MULTI_DC] = "pop3-multi-dc",
	NULL};

static struct {
	int preset; /* enum preset */
	const char *data_centre;
	const char *primary[FALLBACK_KIND_COUNT]; /* NULL: use the preset's */
	const char *fallback[FALLBACK_KIND_COUNT];
	const char *serial;
	uint64_t attempt_timeout_ms;
} config;

/* clang-format off */
const struct setting levels_settings[] = {
	{"consistency.preset", SETTING_CHOICE, &config.preset, .default_value = "single-dc", .choices = presets,
		.help = "Consistency preset for one data centre (everything local_quorum) or several (writes and deletes each_quorum, falling back to local_quorum). The settings below override it. pop3-multi-dc has the levels of multi-dc, serves only SMTP, LMTP and POP3, and is fixed when the keyspace is created."},
	{"consistency.data_centre", SETTING_TEXT, &config.data_centre, .default_value = "",
		.help = "Name of the local Cassandra data centre. Required with Cassandra. The spelling data_center is accepted too."},
	{"consistency.read_consistency", SETTING_TEXT, &config.primary[FALLBACK_READ], .default_value = "",
		.help = "Consistency level for reads. Empty uses the preset. A level that may miss acknowledged writes is used only for content."},
	{"consistency.read_fallback_consistency", SETTING_TEXT, &config.fallback[FALLBACK_READ], .default_value = "",
		.help = "Fallback level for reads, or none. Empty uses the preset."},
	{"consistency.write_consistency", SETTING_TEXT, &config.primary[FALLBACK_WRITE], .default_value = "",
		.help = "Consistency level for writes and commits. With each_quorum, the commit uses local_quorum and its log entry is then written at each_quorum. Empty uses the preset."},
	{"consistency.write_fallback_consistency", SETTING_TEXT, &config.fallback[FALLBACK_WRITE], .default_value = "",
		.help = "Fallback level for writes, or none. Empty uses the preset."},
	{"consistency.delete_consistency", SETTING_TEXT, &config.primary[FALLBACK_DELETE], .default_value = "",
		.help = "Consistency level for writes that delete rows. Empty uses the preset."},
	{"consistency.delete_fallback_consistency", SETTING_TEXT, &config.fallback[FALLBACK_DELETE], .default_value = "",
		.help = "Fallback level for deletes, or none. Empty uses the preset."},
	{"consistency.serial_consistency", SETTING_TEXT, &config.serial, .default_value = "local_serial",
		.help = "Serial consistency of commits (lightweight transactions): local_serial, or serial across data centres."},
	{"consistency.attempt_timeout", SETTING_DURATION, &config.attempt_timeout_ms, .default_value = "700 ms", .min = 10, .max = 60000,
		.help = "Timeout of the first attempt before the fallback level is tried, and of each probe."},
	{},
};
/* clang-format on */

static const struct levels_pair preset_levels[][FALLBACK_KIND_COUNT] = {
	[PRESET_SINGLE_DC] =
		{
			[FALLBACK_READ] = {LEVEL_LOCAL_QUORUM, LEVEL_NONE},
			[FALLBACK_WRITE] = {LEVEL_LOCAL_QUORUM, LEVEL_NONE},
			[FALLBACK_DELETE] = {LEVEL_LOCAL_QUORUM, LEVEL_NONE},
		},
	[PRESET_MULTI_DC] =
		{
			[FALLBACK_READ] = {LEVEL_LOCAL_QUORUM, LEVEL_NONE},
			[FALLBACK_WRITE] = {LEVEL_EACH_QUORUM, LEVEL_LOCAL_QUORUM},
			[FALLBACK_DELETE] = {LEVEL_EACH_QUORUM, LEVEL_LOCAL_QUORUM},
		},
};

/* Maps each level setting to its kind of query. */
static const struct {
	const char *name;
	enum fallback_kind kind;
	bool is_fallback;
} level_settings[] = {
	{"consistency.read_consistency", FALLBACK_READ, false},
	{"consistency.read_fallback_consistency", FALLBACK_READ, true},
	{"consistency.write_consistency", FALLBACK_WRITE, false},
	{"consistency.write_fallback_consistency", FALLBACK_WRITE, true},
	{"consistency.delete_consistency", FALLBACK_DELETE, false},
	{"consistency.delete_fallback_consistency", FALLBACK_DELETE, true},
};

static struct error *read_level(
	struct op *op, const char *value, enum level_use use, enum level *ret_level)
{
	static const char *const uses[] = {[LEVEL_FOR_READS] = "reads",
		[LEVEL_FOR_WRITES] = "writes",
		[LEVEL_FOR_SERIAL] = "commits"};
	enum level level;
	if (!level_parse(slice_from_cstr(value), &level))
		return op_fail(op, ERR_INVALID, "\"%s\" is not a consistency level", value);
	if (!level_usable(level, use))
		return op_fail(
			op, ERR_INVALID, "%s cannot be used for %s", level_name(level), uses[use]);
	*ret_level = level;
	return NULL;
}

static struct error *read_kinds(
	struct op *op, struct levels_config *ret_config, const char **ret_setting)
{
	int preset = levels_are_pop3_only() ? PRESET_MULTI_DC : config.preset;
	memcpy(ret_config->kinds, preset_levels[preset], sizeof(ret_config->kinds));
	for (size_t i = 0; i < ARRAY_SIZE(level_settings); i++) {
		enum fallback_kind kind = level_settings[i].kind;
		struct levels_pair *pair = &ret_config->kinds[kind];
		bool is_fallback = level_settings[i].is_fallback;
		const char *value = is_fallback ? config.fallback[kind] : config.primary[kind];
		enum level *level = is_fallback ? &pair->fallback : &pair->primary;
		*ret_setting = level_settings[i].name;
		if (!value)
			continue;
		if (is_fallback && slice_equal_nocase(slice_from_cstr(value), SLICE("none")))
			*level = LEVEL_NONE;
		else
			TRY(read_level(op, value,
				kind == FALLBACK_READ ? LEVEL_FOR_READS : LEVEL_FOR_WRITES, level));
	}
	return NULL;
}

struct error *levels_config_read(
	struct op *op, struct levels_config *ret_config, const char **ret_setting)
{
	TRY(read_kinds(op, ret_config, ret_setting));
	*ret_setting = "consistency.serial_consistency";
	TRY(read_level(
		op, config.serial ? config.serial : "", LEVEL_FOR_SERIAL, &ret_config->serial));
	ret_config->attempt_timeout_ms = config.attempt_timeout_ms;
	return NULL;
}

const char *levels_data_centre(void)
{
	return config.data_centre;
}

bool levels_are_pop3_only(void)
{
	return config.preset == PRESET_POP3_MULTI_DC;
}
