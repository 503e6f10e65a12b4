#include "wire/s3/s3_private.h"

#include "base/rfc3339.h"

/* Parses S3's XML responses in one pass. Elements are matched by their position as well as their
 * name, so one with the same name elsewhere is ignored. An element's text may arrive in pieces. */

struct walk {
	struct xml xml;
	struct buf text;   /* of the element that is open */
	struct slice leaf; /* the element that was just closed; `value` is its text */
	struct slice value;
	enum xml_event event;
};

static void walk_begin(struct walk *walk, struct arena *arena, struct slice body)
{
	*walk = (struct walk){.text = buf_in(arena)};
	xml_init(&walk->xml, arena, body);
}

/* Advances to the next opening or closing tag. Returns false at the end or on an error. */
static bool walk_next(struct walk *walk)
{
	for (;;) {
		walk->event = xml_next(&walk->xml);
		switch (walk->event) {
		case XML_TEXT:
			buf_append(&walk->text, walk->xml.text);
			break;
		case XML_OPEN:
			walk->text = buf_in(walk->xml.arena);
			return true;
		case XML_CLOSE:
			walk->leaf = walk->xml.name;
			walk->value = buf_as_slice(&walk->text);
			walk->text = buf_in(walk->xml.arena);
			return true;
		case XML_END:
		case XML_BROKEN:
			return false;
		}
	}
}

/* The element just closed is `name`, right inside the root. */
static bool is_top(const struct walk *walk, struct slice name)
{
	return walk->event == XML_CLOSE && walk->xml.depth == 1 && slice_equal(walk->leaf, name);
}

/* The element just closed is `name`, inside a `parent` that is right inside the root. */
static bool is_within(const struct walk *walk, struct slice parent, struct slice name)
{
	return walk->event == XML_CLOSE && walk->xml.depth == 2 &&
	       slice_equal(walk->xml.open[1], parent) && slice_equal(walk->leaf, name);
}

static bool has_root(const struct walk *walk, struct slice name)
{
	return walk->event != XML_OPEN || walk->xml.depth != 1 || slice_equal(walk->xml.name, name);
}

bool s3_parse_listing(struct arena *arena, struct slice body, struct s3_listing *ret_listing)
{
	struct walk walk;
	struct s3_listing listing = {0};
	size_t class_count = 0;
	bool is_archived = false;
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, SLICE("ListBucketResult")))
			return false;
		if (is_top(&walk, SLICE("IsTruncated")))
			listing.is_truncated = slice_equal_nocase(walk.value, SLICE("true"));
		if (is_top(&walk, SLICE("NextContinuationToken")))
			listing.next_token = walk.value;
		uint64_t size;
		if (is_within(&walk, SLICE("Contents"), SLICE("Size")) &&
			slice_parse_u64(walk.value, &size))
			*ARENA_PUSH(arena, listing.sizes, listing.size_count) = size;
		if (is_within(&walk, SLICE("Contents"), SLICE("StorageClass")))
			is_archived = slice_equal(walk.value, SLICE("GLACIER")) ||
				      slice_equal(walk.value, SLICE("DEEP_ARCHIVE"));
		if (is_top(&walk, SLICE("Contents"))) {
			while (class_count < listing.count)
				*ARENA_PUSH(arena, listing.is_archived, class_count) = is_archived;
			is_archived = false;
		}
		if (!is_within(&walk, SLICE("Contents"), SLICE("Key")))
			continue;
		*ARENA_PUSH(arena, listing.keys, listing.count) = walk.value;
	}
	*ret_listing = listing;
	return walk.event == XML_END;
}

bool s3_parse_versions(struct arena *arena, struct slice body, struct s3_versions *ret_versions)
{
	struct walk walk;
	struct s3_versions page = {0};
	struct s3_object object = {.size = UINT64_MAX};
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, SLICE("ListVersionsResult")))
			return false;
		if (is_top(&walk, SLICE("IsTruncated")))
			page.is_truncated = slice_equal_nocase(walk.value, SLICE("true"));
		else if (is_top(&walk, SLICE("NextKeyMarker")))
			page.next_key = walk.value;
		else if (is_top(&walk, SLICE("NextVersionIdMarker")))
			page.next_version = walk.value;
		else if (is_within(&walk, SLICE("Version"), SLICE("Key")))
			object.key = walk.value;
		else if (is_within(&walk, SLICE("Version"), SLICE("VersionId")))
			object.version = walk.value;
		if (!is_top(&walk, SLICE("Version")))
			continue;
		if (!object.key.len)
			return false;
		*ARENA_PUSH(arena, page.objects.items, page.objects.count) = object;
		object.key = object.version = SLICE_NONE;
	}
	*ret_versions = page;
	return walk.event == XML_END;
}

/* The root element's name is not checked, because it differs between stores. */
bool s3_parse_retention(struct arena *arena, struct slice body, uint64_t *ret_until_us)
{
	struct walk walk;
	struct slice until = SLICE_NONE;
	walk_begin(&walk, arena, body);
	while (walk_next(&walk))
		if (is_top(&walk, SLICE("RetainUntilDate")))
			until = walk.value;
	return walk.event == XML_END && s3_parse_time(until, ret_until_us);
}

bool s3_parse_default_retention(
	struct arena *arena, struct slice body, struct s3_retention *ret_retention)
{
	struct walk walk;
	uint32_t number;
	*ret_retention = (struct s3_retention){0};
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (walk.event != XML_CLOSE || walk.xml.depth != 3 ||
			!slice_equal(walk.xml.open[2], SLICE("DefaultRetention")))
			continue;
		if (slice_equal(walk.leaf, SLICE("Mode")))
			ret_retention->is_compliance = slice_equal(walk.value, SLICE("COMPLIANCE"));
		else if (slice_equal(walk.leaf, SLICE("Days")) &&
			 slice_parse_u32(walk.value, &number) && number)
			ret_retention->days = number;
		else if (slice_equal(walk.leaf, SLICE("Years")) &&
			 slice_parse_u32(walk.value, &number) && number)
			ret_retention->days = (uint64_t)number * 365;
	}
	return walk.event == XML_END && ret_retention->days;
}

bool s3_parse_uploads(struct arena *arena, struct slice body, struct s3_uploads *ret_uploads)
{
	struct walk walk;
	struct s3_uploads uploads = {0};
	struct s3_upload upload = {0};
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, SLICE("ListMultipartUploadsResult")))
			return false;
		if (is_top(&walk, SLICE("IsTruncated")))
			uploads.is_truncated = slice_equal_nocase(walk.value, SLICE("true"));
		else if (is_top(&walk, SLICE("NextKeyMarker")))
			uploads.next_key = walk.value;
		else if (is_top(&walk, SLICE("NextUploadIdMarker")))
			uploads.next_upload_id = walk.value;
		else if (is_within(&walk, SLICE("Upload"), SLICE("Key")))
			upload.key = walk.value;
		else if (is_within(&walk, SLICE("Upload"), SLICE("UploadId")))
			upload.upload_id = walk.value;
		else if (is_within(&walk, SLICE("Upload"), SLICE("Initiated")) &&
			 !s3_parse_time(walk.value, &upload.begun_us))
			return false;
		if (!is_top(&walk, SLICE("Upload")))
			continue;
		if (!upload.key.len || !upload.upload_id.len || !upload.begun_us)
			return false;
		*ARENA_PUSH(arena, uploads.items, uploads.count) = upload;
		upload = (struct s3_upload){0};
	}
	*ret_uploads = uploads;
	return walk.event == XML_END;
}

bool s3_parse_upload_id(struct arena *arena, struct slice body, struct slice *ret_upload_id)
{
	struct walk walk;
	struct slice found = SLICE_NONE;
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, SLICE("InitiateMultipartUploadResult")))
			return false;
		if (is_top(&walk, SLICE("UploadId")))
			found = walk.value;
	}
	*ret_upload_id = found;
	return walk.event == XML_END && found.len;
}

/* False unless the body is a complete document with this root. *ret_value is the text of the root's
 * child `name`, and *ret_found says whether there is one. */
static bool parse_child(struct arena *arena, struct slice body, struct slice root,
	struct slice name, bool *ret_found, struct slice *ret_value)
{
	struct walk walk;
	*ret_found = false;
	*ret_value = SLICE_NONE;
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, root))
			return false;
		if (is_top(&walk, name)) {
			*ret_found = true;
			*ret_value = walk.value;
		}
	}
	return walk.event == XML_END;
}

bool s3_parse_completed(struct arena *arena, struct slice body)
{
	bool found;
	struct slice etag;
	return parse_child(arena, body, SLICE("CompleteMultipartUploadResult"), SLICE("ETag"),
		       &found, &etag) &&
	       etag.len;
}

/* Garage lists a key that does not exist as an error, where S3 counts it as deleted. */
bool s3_parse_deleted(struct arena *arena, struct slice body)
{
	struct walk walk;
	bool is_missing_key = false;
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, SLICE("DeleteResult")))
			return false;
		if (is_within(&walk, SLICE("Error"), SLICE("Code")))
			is_missing_key = slice_equal(walk.value, SLICE("NoSuchKey"));
		if (!is_top(&walk, SLICE("Error")))
			continue;
		if (!is_missing_key)
			return false;
		is_missing_key = false;
	}
	return walk.event == XML_END;
}

bool s3_parse_versioning(struct arena *arena, struct slice body, bool *ret_is_versioned)
{
	bool found;
	struct slice status;
	if (!parse_child(arena, body, SLICE("VersioningConfiguration"), SLICE("Status"), &found,
		    &status))
		return false;
	*ret_is_versioned =
		slice_equal(status, SLICE("Enabled")) || slice_equal(status, SLICE("Suspended"));
	return true;
}

bool s3_parse_assumed_role(struct arena *arena, struct slice body,
	struct s3_credentials *ret_credentials, uint64_t *ret_expires_us)
{
	struct walk walk;
	bool has_time = false;
	*ret_credentials = (struct s3_credentials){0};
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (!has_root(&walk, SLICE("AssumeRoleWithWebIdentityResponse")))
			return false;
		if (walk.event != XML_CLOSE || walk.xml.depth != 3 ||
			!slice_equal(walk.xml.open[2], SLICE("Credentials")))
			continue;
		struct slice value = slice_trim(walk.value);
		if (slice_equal(walk.leaf, SLICE("AccessKeyId")))
			ret_credentials->access_key = value;
		else if (slice_equal(walk.leaf, SLICE("SecretAccessKey")))
			ret_credentials->secret_key = value;
		else if (slice_equal(walk.leaf, SLICE("SessionToken")))
			ret_credentials->session_token = value;
		else if (slice_equal(walk.leaf, SLICE("Expiration")))
			has_time = s3_parse_time(value, ret_expires_us);
	}
	return walk.event == XML_END && has_time;
}

bool s3_parse_error(struct arena *arena, struct slice body, struct slice *ret_code)
{
	struct walk walk;
	bool is_error = false;
	walk_begin(&walk, arena, body);
	while (walk_next(&walk)) {
		if (walk.event == XML_OPEN && walk.xml.depth == 1)
			is_error = slice_equal(walk.xml.name, SLICE("Error"));
		bool is_code = (is_error && is_top(&walk, SLICE("Code"))) ||
			       is_within(&walk, SLICE("Error"), SLICE("Code"));
		if (is_code) {
			*ret_code = walk.value;
			return true;
		}
	}
	return false;
}

bool s3_parse_time(struct slice text, uint64_t *ret_us)
{
	int64_t seconds;
	if (!slice_ends_with(text, SLICE("Z")) || !rfc3339_parse(text, &seconds) || seconds <= 0)
		return false;
	*ret_us = (uint64_t)seconds * 1000000;
	return true;
}
