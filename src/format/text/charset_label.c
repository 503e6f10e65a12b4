/* The table of charset labels. The labels and the supersets follow the WHATWG Encoding Standard
 * (CC BY 4.0), with further names from IANA's registry and from mail programs. */

#include "format/text/charset_label.h"

#define LABEL_MAX 40

/* The most frequent charsets come first, because the table is searched in order. */
static const struct charset charsets[] = {
	{"UTF-8", CHARSET_UTF8, " utf8 unicode11utf8 unicode20utf8 cp65001 utf8mb4 "},
	{"UTF-8", CHARSET_UNDECLARED,
		" usascii ascii us ansix341968 iso646us csascii cp367 646 unknown8bit unknown "
		"userdefined default defaultcharset "},
	{"windows-1252", CHARSET_PLAIN,
		" iso88591 windows1252 cp1252 win1252 latin1 l1 88591 iso885911987 isoir100 "
		"csisolatin1 cp819 ibm819 ansi "},
	{"ISO-8859-2", CHARSET_PLAIN,
		" iso88592 88592 latin2 l2 iso885921987 isoir101 csisolatin2 "},
	{"ISO-8859-3", CHARSET_PLAIN,
		" iso88593 88593 latin3 l3 iso885931988 isoir109 csisolatin3 "},
	{"ISO-8859-4", CHARSET_PLAIN,
		" iso88594 88594 latin4 l4 iso885941988 isoir110 csisolatin4 "},
	{"ISO-8859-5", CHARSET_PLAIN,
		" iso88595 88595 cyrillic iso885951988 isoir144 csisolatincyrillic "},
	{"ISO-8859-6", CHARSET_PLAIN,
		" iso88596 88596 arabic asmo708 ecma114 iso88596e iso88596i iso885961987 isoir127 "
		"csiso88596e csiso88596i csisolatinarabic "},
	{"ISO-8859-7", CHARSET_PLAIN,
		" iso88597 88597 greek greek8 ecma118 elot928 suneugreek iso885971987 isoir126 "
		"csisolatingreek "},
	{"ISO-8859-8", CHARSET_PLAIN,
		" iso88598 88598 hebrew visual logical iso88598e iso88598i iso885981988 isoir138 "
		"csiso88598e csiso88598i csisolatinhebrew "},
	{"ISO-8859-10", CHARSET_PLAIN, " iso885910 885910 latin6 l6 isoir157 csisolatin6 "},
	{"ISO-8859-13", CHARSET_PLAIN, " iso885913 885913 latin7 "},
	{"ISO-8859-14", CHARSET_PLAIN, " iso885914 885914 latin8 l8 "},
	{"ISO-8859-15", CHARSET_PLAIN, " iso885915 885915 latin9 l9 csisolatin9 "},
	{"ISO-8859-16", CHARSET_LATIN10, " iso885916 885916 latin10 l10 "},
	{"windows-1250", CHARSET_PLAIN, " windows1250 cp1250 win1250 "},
	{"windows-1251", CHARSET_PLAIN, " windows1251 cp1251 win1251 "},
	{"windows-1253", CHARSET_PLAIN, " windows1253 cp1253 win1253 "},
	{"windows-1254", CHARSET_PLAIN,
		" windows1254 cp1254 win1254 iso88599 88599 latin5 l5 iso885991989 isoir148 "
		"csisolatin5 "},
	{"windows-1255", CHARSET_PLAIN, " windows1255 cp1255 win1255 "},
	{"windows-1256", CHARSET_PLAIN, " windows1256 cp1256 win1256 "},
	{"windows-1257", CHARSET_PLAIN, " windows1257 cp1257 win1257 "},
	{"windows-1258", CHARSET_PLAIN, " windows1258 cp1258 win1258 "},
	{"windows-874", CHARSET_PLAIN, " windows874 cp874 dos874 tis620 iso885911 "},
	{"KOI8-R", CHARSET_PLAIN, " koi8r koi8 koi cskoi8r "},
	{"KOI8-U", CHARSET_PLAIN, " koi8u koi8ru "},
	{"macintosh", CHARSET_PLAIN, " macintosh mac macroman csmacintosh "},
	{"x-mac-cyrillic", CHARSET_PLAIN, " maccyrillic macukrainian "},
	{"x-mac-centraleurroman", CHARSET_PLAIN, " macce maccentraleurope maccentraleurroman "},
	{"x-mac-greek", CHARSET_PLAIN, " macgreek "},
	{"x-mac-turkish", CHARSET_PLAIN, " macturkish "},
	{"hp-roman8", CHARSET_PLAIN, " hproman8 roman8 "},
	{"ibm-437", CHARSET_PLAIN, " ibm437 cp437 437 "},
	{"ibm-737", CHARSET_PLAIN, " ibm737 cp737 737 "},
	{"ibm-775", CHARSET_PLAIN, " ibm775 cp775 775 "},
	{"ibm-850", CHARSET_PLAIN, " ibm850 cp850 850 "},
	{"ibm-852", CHARSET_PLAIN, " ibm852 cp852 852 "},
	{"ibm-855", CHARSET_PLAIN, " ibm855 cp855 855 "},
	{"ibm-857", CHARSET_PLAIN, " ibm857 cp857 857 "},
	{"ibm-858", CHARSET_PLAIN, " ibm858 cp858 858 "},
	{"ibm-862", CHARSET_PLAIN, " ibm862 cp862 862 "},
	{"ibm-866", CHARSET_PLAIN, " ibm866 cp866 866 csibm866 "},
	{"gb18030", CHARSET_PLAIN,
		" gb2312 gbk gb18030 cp936 ms936 windows936 euccn chinese gb231280 csgb2312 "
		"csiso58gb231280 isoir58 "},
	{"Big5-HKSCS", CHARSET_PLAIN,
		" big5 big5hkscs cnbig5 csbig5 xbig5 cp950 ms950 windows950 "},
	{"EUC-TW", CHARSET_PLAIN, " euctw "},
	{"windows-31j", CHARSET_PLAIN,
		" shiftjis sjis cp932 ms932 windows932 windows31j mskanji csshiftjis "
		"cswindows31j "},
	{"EUC-JP", CHARSET_PLAIN, " eucjp eucjpms cp51932 cseucpkdfmtjapanese "},
	{"windows-949", CHARSET_PLAIN,
		" euckr ksc56011987 ksc56011989 ksc5601 cp949 ms949 windows949 uhc korean isoir149 "
		"cseuckr csksc56011987 "},
	{"JIS7", CHARSET_SHIFTING,
		" iso2022jp iso2022jp1 iso2022jp2 iso2022jpms csiso2022jp csiso2022jp2 cp50220 "
		"cp50221 cp50222 "},
	{"ISO-2022-KR", CHARSET_SHIFTING, " iso2022kr csiso2022kr "},
	{"ISO-2022-CN", CHARSET_SHIFTING, " iso2022cn "},
	{"HZ", CHARSET_SHIFTING, " hzgb2312 hz "},
	{"UTF-7", CHARSET_UTF7, " utf7 unicode11utf7 csunicode11utf7 "},
	{"UTF-16", CHARSET_WIDE, " utf16 iso10646ucs2 ucs2 csunicode "},
	{"UTF-16BE", CHARSET_WIDE, " utf16be unicodefffe "},
	{"UTF-16LE", CHARSET_WIDE, " utf16le unicode unicodefeff "},
	{"UTF-32", CHARSET_WIDE, " utf32 ucs4 iso10646ucs4 "},
	{"UTF-32BE", CHARSET_WIDE, " utf32be "},
	{"UTF-32LE", CHARSET_WIDE, " utf32le "},
};

const struct charset *charset_find(struct slice label)
{
	char key[LABEL_MAX + sizeof("  ")] = " ";
	size_t len = 1;
	if (!label.len)
		label = SLICE("us-ascii");
	if (label.len > LABEL_MAX)
		return NULL;
	if (slice_starts_with_nocase(label, SLICE("x-")))
		label = slice_from(label, 2);
	for (size_t i = 0; i < label.len; i++) {
		char c = AT(label, i);
		if (ascii_is_alpha(c) || ascii_is_digit(c))
			key[len++] = ascii_lower(c);
		else if (c < ' ' || c > '~')
			return NULL;
	}
	key[len] = ' ';
	for (size_t i = 0; i < ARRAY_SIZE(charsets); i++)
		if (strstr(charsets[i].labels, key))
			return &charsets[i];
	return NULL;
}
