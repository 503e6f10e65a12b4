/* Recognises what Microsoft Exchange shows over IMAP although it is not mail. */

#include "format/header.h"
#include "jobs/migrate/imap/import_private.h"

#define KINDS 3

/* The folders for the calendar, contacts and tasks, in each language. No attribute marks them. */
static const char *const languages[][KINDS] = {
	{"Calendar", "Contacts", "Tasks"},
	{"Kalender", "Kontakte", "Aufgaben"},
	{"Calendrier", "Contacts", "Tâches"},
	{"Calendario", "Contactos", "Tareas"},
	{"Calendario", "Contatti", "Attività"},
	{"Agenda", "Contactpersonen", "Taken"},
	{"Calendário", "Contatos", "Tarefas"},
};

/* Exchange always has all three folders, because a user cannot delete or rename them. Requiring all
 * three keeps a mail folder with such a name in another language from being mistaken for one. */
static bool has_all_of(
	const char *const names[KINDS], const struct source_mailbox *mailboxes, size_t count)
{
	size_t found = 0;
	for (size_t i = 0; i < count; i++)
		for (size_t kind = 0; kind < KINDS; kind++)
			found += slice_equal(mailboxes[i].own, slice_from_cstr(names[kind]));
	return found == KINDS;
}

static bool is_below_any(const char *const names[KINDS], struct slice path)
{
	const struct slice top = slice_range(path, 0, slice_find_char(path, '/'));
	for (size_t kind = 0; kind < KINDS; kind++)
		if (slice_equal(top, slice_from_cstr(names[kind])))
			return true;
	return false;
}

void exchange_mark_folders(
	const struct import_request *request, struct source_mailbox *mailboxes, size_t count)
{
	size_t language = 0;
	while (language < ARRAY_SIZE(languages) &&
		!has_all_of(languages[language], mailboxes, count))
		language++;
	if (language == ARRAY_SIZE(languages))
		return;

	for (struct source_mailbox *one = mailboxes; one < mailboxes + count; one++)
		if (one->is_chosen && is_below_any(languages[language], one->own) &&
			!source_is_named(request, one)) {
			one->holds_no_mail = true;
			one->is_chosen = false;
		}
}

static bool field_has(
	struct arena *arena, struct slice content, struct slice name, struct slice text)
{
	struct header_field field;
	if (!header_find(content, name, &field))
		return false;
	const struct slice value = header_unfold(arena, field.value);
	return slice_find(value, text) < value.len;
}

/* Exchange's notice was never delivered, so it has no Received field, unlike a mail that merely
 * quotes the notice. */
bool exchange_is_placeholder(struct arena *arena, struct slice content)
{
	struct header_field received;
	return field_has(arena, content, SLICE("From"), SLICE("Microsoft Exchange Server")) &&
	       field_has(arena, content, SLICE("Subject"),
		       SLICE("Retrieval using the IMAP4 protocol failed")) &&
	       !header_find(content, SLICE("Received"), &received);
}
