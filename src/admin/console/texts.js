/* Translates the users' pages. The code has the English texts, and texts_LANGUAGE.js maps them to another language. In both, "{}" stands
 * for a name or a number. A text without a translation stays English, as does the whole console. */

/** @type {Record<string, () => Promise<{default: Record<string, string>}>>} */
const LANGUAGES = { de: () => import("./texts_de.js"), es: () => import("./texts_es.js"), fr: () => import("./texts_fr.js") };

/** @type {Map<string, string>} */
let texts = new Map();
/** @type {[RegExp, string][]} */
let patterns = [];

/**
 * Translates one of the page's own texts. Never give it a user's text, such as a subject, by itself.
 * @type {<T>(text: T) => T | string}
 */
export function t(text) {
	if (typeof text !== "string" || texts.has(text))
		return texts.get(/** @type {string} */ (text)) ?? text;
	for (const [pattern, translation] of patterns) {
		const parts = pattern.exec(text)?.slice(1);
		if (parts)
			return translation.replaceAll("{}", () => parts.shift() ?? "");
	}
	return text;
}

/** Takes the first of the browser's languages that the pages have. */
export async function chooseLanguage() {
	const language = navigator.languages.map((tag) => tag.split("-")[0]).find((one) => one === "en" || Object.hasOwn(LANGUAGES, one)) ?? "en";
	if (language === "en")
		return;
	texts = new Map(Object.entries((await LANGUAGES[language]()).default));
	/* The longest pattern is the most specific. */
	patterns = [...texts].filter(([text]) => text.includes("{}")).sort(([a], [b]) => b.length - a.length).map(([text, translation]) =>
		[new RegExp(`^${text.replace(/[.?()]/g, "\\$&").replaceAll("{}", "(.+)")}$`, "s"), translation]);

	document.documentElement.lang = language;
	for (const element of document.querySelectorAll("title, h1, #skip, #sign-out"))
		element.textContent = t(element.textContent);
	document.body.append(Object.assign(document.createElement("footer"), { textContent: t("This translation is machine-made.") }));
}
