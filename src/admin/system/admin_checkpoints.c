/* Routes for checkpoints: consistent snapshots of the data directory, which a backup copies. */

#include "storage/checkpoint/checkpoint.h"
#include "admin/admin_private.h"
#include "node/disk_room.h"

static const struct admin_field checkpoint_fields[] = {
	{"id", ADMIN_UUID, "The checkpoint"},
	{"folder", ADMIN_TEXT, "Its directory on the server"},
	{"content", ADMIN_TEXT, "The content directory, if content is stored in files",
		ADMIN_NULLABLE},
	{"content_store", ADMIN_TEXT, "The value of content.store"},
	{"version", ADMIN_TEXT, "The server's version"},
	{"taken_us", ADMIN_TIME, "When it was taken"},
	{"held_until_us", ADMIN_TIME, "When it expires unless renewed"},
	{"keep_free_bytes", ADMIN_NUMBER,
		"The space that a copy must leave free on the data's disk"},
	{0},
};
static const struct admin_field checkpoints_fields[] = {
	{"checkpoints", ADMIN_LIST, "Oldest first", .fields = checkpoint_fields}, {0}};

static json_t *checkpoint_json(struct admin_request *request, const struct checkpoint *point)
{
	return json_pack("{s:s, s:s, s:s?, s:s, s:s, s:I, s:I, s:I}", "id",
		uuid_text(&request->op.arena, point->id), "folder", point->folder, "content",
		point->content, "content_store", point->content_store, "version",
		request->context->version, "taken_us", (json_int_t)point->taken_us, "held_until_us",
		(json_int_t)point->held_until_us, "keep_free_bytes",
		(json_int_t)disk_room_kept_bytes());
}

static struct error *parse_id(struct admin_request *request, struct uuid *ret_id)
{
	if (uuid_parse(request->parts[2], ret_id))
		return NULL;
	return op_fail(&request->op, ERR_NOT_FOUND, "the checkpoint id must be a UUID");
}

static struct error *list_checkpoints(struct admin_request *request)
{
	struct checkpoint *points;
	size_t count;
	json_t *list = json_array();
	checkpoints_list(&request->op, request->context->checkpoints, &points, &count);
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, checkpoint_json(request, &points[i]));
	request->answer = json_pack("{s:o}", "checkpoints", list);
	return NULL;
}

static struct error *take_checkpoint(struct admin_request *request)
{
	struct checkpoint point;
	TRY(checkpoints_take(&request->op, request->context->checkpoints, &point));
	request->answer = checkpoint_json(request, &point);
	return NULL;
}

static struct error *renew_checkpoint(struct admin_request *request)
{
	struct uuid id;
	struct checkpoint point;
	TRY(parse_id(request, &id));
	TRY(checkpoints_renew(&request->op, request->context->checkpoints, id, &point));
	request->answer = checkpoint_json(request, &point);
	return NULL;
}

static struct error *mark_saved(struct admin_request *request)
{
	struct uuid id;
	TRY(parse_id(request, &id));
	return checkpoints_mark_saved(&request->op, request->context->checkpoints, id);
}

static struct error *drop_checkpoint(struct admin_request *request)
{
	struct uuid id;
	TRY(parse_id(request, &id));
	return checkpoints_drop(&request->op, request->context->checkpoints, id);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/checkpoints", ADMIN_READ, ADMIN_SERVER, 200, list_checkpoints, "Lists checkpoints", NULL, NULL, checkpoints_fields},
	{"POST", "v1/checkpoints", ADMIN_ADMIN, ADMIN_SERVER, 201, take_checkpoint, "Creates a consistent snapshot of all data on the server's disk", NULL, NULL, checkpoint_fields},
	{"POST", "v1/checkpoints/{checkpoint}/renew", ADMIN_ADMIN, ADMIN_SERVER, 200, renew_checkpoint, "Renews a checkpoint", NULL, NULL, checkpoint_fields},
	{"POST", "v1/checkpoints/{checkpoint}/saved", ADMIN_ADMIN, ADMIN_SERVER, 204, mark_saved, "Records that a backup of a checkpoint is complete"},
	{"DELETE", "v1/checkpoints/{checkpoint}", ADMIN_ADMIN, ADMIN_SERVER, 204, drop_checkpoint, "Deletes a checkpoint"},
};
/* clang-format on */
const struct admin_routes admin_checkpoint_routes = ADMIN_ROUTES(routes);
