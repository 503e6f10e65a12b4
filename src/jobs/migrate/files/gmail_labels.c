#include "jobs/migrate/files/gmail_labels.h"

#include "format/text/encoded_word.h"
#include "format/header.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/folder_names.h"

enum role {
	INBOX,
	SENT,
	DRAFTS,
	SPAM,
	TRASH,
	ARCHIVED,
	STARRED,
	IMPORTANT,
	OPENED,
	UNREAD,
	CATEGORY,
	USER_LABEL
};

static const char english_categories[] =
	"Category Personal|Category Social|Category Promotions|Category Updates|Category "
	"Forums|Category Purchases|Category Travel|Category Bills";

/* Takeout writes system labels in the account's language. '|' separates alternatives, and the
 * category is a prefix. */
static const char *const languages[][USER_LABEL] = {
	{"Inbox", "Sent", "Drafts|Draft", "Spam", "Trash|Bin", "Archived", "Starred", "Important",
		"Opened", "Unread", english_categories},
	{"Posteingang", "Gesendet", "Entwürfe|Entwurf", "Spam", "Papierkorb", "Archiviert",
		"Markiert", "Wichtig", "Geöffnet", "Ungelesen", "Kategorie:"},
	{"Boîte de réception", "Messages envoyés|Envoyés", "Brouillons", "Spam", "Corbeille",
		"Archivé|Messages archivés", "Favoris|Messages suivis", "Important", "Ouvert",
		"Non lus", "Catégorie :|Catégorie\u00a0:"},
};

static enum role role_of(const char *const *language, struct slice label)
{
	struct slice name;
	for (enum role role = INBOX; role < USER_LABEL; role++)
		for (struct slice names = slice_from_cstr(language[role]);
			slice_split(&names, '|', &name);)
			if (role == CATEGORY ? slice_starts_with(label, name)
					     : slice_equal(name, label))
				return role;
	return USER_LABEL;
}

/* The language with the most system labels wins, so that a user's label "Wichtig" in an English
 * account stays a folder. */
static const char *const *language_of(const struct slice *labels, size_t count)
{
	size_t best = 0;
	size_t best_matches = 0;
	for (size_t i = 0; i < ARRAY_SIZE(languages); i++) {
		size_t matches = 0;
		for (size_t n = 0; n < count; n++)
			matches += role_of(languages[i], labels[n]) != USER_LABEL;
		if (matches > best_matches) {
			best = i;
			best_matches = matches;
		}
	}
	return languages[best];
}

/* Labels are separated by commas. A label with a comma or a quote is quoted as in CSV. */
static struct slice take_label(struct arena *arena, struct slice *rest)
{
	struct buf label = buf_in(arena);
	struct slice text = slice_trim(*rest);
	bool is_quoted = slice_starts_with(text, SLICE("\""));
	size_t at = is_quoted;
	for (; at < text.len && (is_quoted || AT(text, at) != ','); at++) {
		bool is_quote = is_quoted && AT(text, at) == '"';
		if (is_quote && (at + 1 == text.len || AT(text, at + 1) != '"')) {
			is_quoted = false;
			continue;
		}
		buf_append_char(&label, AT(text, at));
		at += is_quote;
	}
	*rest = slice_from(text, at + 1);
	return slice_trim(buf_as_slice(&label));
}

/* Takeout's separator line looks like "From 1600000000000000000@xxx Mon Mar 04 10:00:00 +0000
 * 2019". */
static bool is_takeout(struct slice from)
{
	uint64_t id;
	size_t end = slice_find(from, SLICE("@xxx "));
	return end < from.len && slice_parse_u64(slice_range(from, strlen("From "), end), &id);
}

static void add_folder(struct gmail_labels *labels, const char *path)
{
	for (size_t i = 0; i < labels->folder_count; i++)
		if (strcmp(labels->folders[i], path) == 0)
			return;
	labels->folders[labels->folder_count++] = path;
}

/* Gmail shows the keywords that IMAP clients set as labels with this prefix. */
static void add_user_label(
	struct arena *arena, struct gmail_labels *labels, struct buf *flags, struct slice label)
{
	struct slice path;
	if (slice_starts_with(label, SLICE("IMAP_")))
		flag_list_add_label(arena, flags, slice_from(label, strlen("IMAP_")));
	else if (folder_path_check(arena, label, &path))
		add_folder(labels, arena_cstr(arena, path));
	else
		labels->is_incomplete = true;
}

bool gmail_labels_read(struct arena *arena, struct slice from, struct slice content,
	struct gmail_labels *ret_labels)
{
	static const char *const folders[] = {
		[INBOX] = "INBOX", [SENT] = "Sent", [DRAFTS] = "Drafts"};
	struct slice labels[GMAIL_LABELS_MAX];
	struct buf flags = buf_in(arena);
	struct header_field field;
	bool has[USER_LABEL + 1] = {false};
	size_t count = 0;
	if (!is_takeout(from))
		return false;
	struct slice rest = header_find(content, SLICE("X-Gmail-Labels"), &field)
				    ? encoded_words_decode(arena, field.value)
				    : SLICE_NONE;
	while (rest.len && count < GMAIL_LABELS_MAX) {
		labels[count] = take_label(arena, &rest);
		count += labels[count].len != 0;
	}
	*ret_labels = (struct gmail_labels){.is_incomplete = rest.len != 0};
	const char *const *language = language_of(labels, count);
	for (size_t i = 0; i < count; i++) {
		enum role role = role_of(language, labels[i]);
		has[role] = true;
		ret_labels->has_system_label |= role != USER_LABEL && role != SPAM;
		if (role == USER_LABEL)
			add_user_label(arena, ret_labels, &flags, labels[i]);
		else if (role <= DRAFTS)
			add_folder(ret_labels, folders[role]);
	}
	/* Gmail hides spam and deleted mail from its other labels. */
	if (has[SPAM] || has[TRASH] || !ret_labels->folder_count) {
		ret_labels->folder_count = 0;
		add_folder(ret_labels, has[TRASH] ? "Trash" : has[SPAM] ? "Junk" : "Archive");
	}
	/* Only "Unread" decides \Seen, because older exports have no "Opened", and a message that
	 * was marked unread again has both labels. */
	flag_list_add(&flags, has[UNREAD] ? SLICE_NONE : SLICE("\\Seen"));
	flag_list_add(&flags, has[STARRED] ? SLICE("\\Flagged") : SLICE_NONE);
	flag_list_add(&flags, has[DRAFTS] ? SLICE("\\Draft") : SLICE_NONE);
	flag_list_add(&flags, has[IMPORTANT] ? SLICE("$Important") : SLICE_NONE);
	ret_labels->flags = buf_as_slice(&flags);
	return true;
}
