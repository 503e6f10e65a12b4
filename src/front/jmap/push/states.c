/* Reads and compares the states that push reports. */

#include "front/jmap/push/states.h"

#include "front/jmap/core/json.h"
#include "front/jmap/push/delivery.h"

#define TYPES_MAX 64
#define TYPE_NAME_MAX 64

struct error *push_read_states(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, const struct account_id *accounts, size_t count,
	json_t **ret_states)
{
	json_auto_t *all = json_object();
	for (size_t i = 0; i < count; i++) {
		json_auto_t *states = json_object();
		struct error *err = jmap_states(op, service, user, accounts[i], states);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (err)
			continue;
		json_object_set(states, EMAIL_DELIVERY, json_object_get(states, "Email"));
		json_object_set(all, jmap_id_of(JMAP_ACCOUNT, accounts[i].uuid).text, states);
	}
	*ret_states = json_incref(all);
	return NULL;
}

struct error *push_read_all_states(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, json_t **ret_states)
{
	struct account_id *accounts;
	size_t count;
	TRY(jmap_accounts(op, user, &accounts, &count));
	return push_read_states(op, service, user, accounts, count, ret_states);
}

static bool is_wanted(const json_t *types, const char *type)
{
	for (size_t i = 0; i < json_array_size(types); i++)
		if (slice_equal(json_slice(json_array_get(types, i)), slice_from_cstr(type)))
			return true;
	return !types;
}

static json_t *changed_types(const json_t *before, json_t *now, const json_t *types)
{
	json_t *changed = json_object();
	const char *type;
	json_t *state;
	json_object_foreach (now, type, state)
		if (is_wanted(types, type) && !json_equal(state, json_object_get(before, type)))
			json_object_set(changed, type, state);
	return changed;
}

json_t *push_changed_states(const json_t *before, json_t *now, const json_t *types)
{
	json_t *changed = json_object();
	const char *account;
	json_t *states;
	json_object_foreach (now, account, states) {
		json_auto_t *own = changed_types(json_object_get(before, account), states, types);
		if (json_object_size(own))
			json_object_set(changed, account, own);
	}
	return changed;
}

json_t *push_state_change(json_t *changed)
{
	return json_pack("{s:s, s:O}", "@type", "StateChange", "changed", changed);
}

bool push_is_type_list(const json_t *types)
{
	for (size_t i = 0; i < json_array_size(types); i++) {
		size_t len = json_slice(json_array_get(types, i)).len;
		if (!len || len > TYPE_NAME_MAX)
			return false;
	}
	return !types || json_is_null(types) ||
	       (json_is_array(types) && json_array_size(types) <= TYPES_MAX);
}

static int append_text(const char *text, size_t len, void *out)
{
	buf_append(out, slice_of(text, len));
	return 0;
}

struct slice push_json_text(struct arena *arena, const json_t *value)
{
	struct buf text = buf_in(arena);
	if (json_dump_callback(value, append_text, &text, JSON_COMPACT | JSON_SORT_KEYS) != 0)
		return SLICE("null");
	return buf_as_slice(&text);
}
