#include "mail/store/folders/folder_role.h"

#include "mail/store/mailbox.h"

/* The names that Outlook, Apple Mail and other clients use, in the commonest languages. */
static const char junk_names[] =
	"Junk/Spam/Junk E-mail/Junk Email/Junk-E-Mail/Junk Mail/Bulk Mail/Courrier indésirable/"
	"Indésirables/Correo no deseado/Posta indesiderata/Ongewenste e-mail/Lixo Eletrônico/Спам";
static const char trash_names[] =
	"Trash/Deleted/Deleted Items/Deleted Messages/Bin/Papierkorb/Gelöschte Elemente/"
	"Gelöschte Objekte/Corbeille/Éléments supprimés/Papelera/Elementos eliminados/Cestino/"
	"Posta eliminata/Prullenbak/Verwijderde items/Lixeira/Itens Excluídos/Kosz/"
	"Elementy usunięte/Корзина/Удаленные";

static bool is_among(const char *names, struct slice level)
{
	struct slice rest = slice_from_cstr(names), name;
	while (slice_split(&rest, '/', &name))
		if (slice_equal_nocase(name, level))
			return true;
	return false;
}

uint32_t folder_role(struct slice path, uint32_t special_use)
{
	struct slice level;
	if (special_use)
		return special_use & SPECIAL_JUNK ? SPECIAL_JUNK : special_use & SPECIAL_TRASH;
	while (slice_split(&path, '/', &level)) {
		if (is_among(trash_names, level))
			return SPECIAL_TRASH;
		if (is_among(junk_names, level))
			return SPECIAL_JUNK;
	}
	return 0;
}
