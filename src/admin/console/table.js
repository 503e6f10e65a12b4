/* Tables and their paging. On a phone, each row becomes a block of labelled values. */

import { buttons, make } from "./dom.js";
import { currentRoute, hashOf } from "./router.js";
import { t } from "./texts.js";

export const PAGE_SIZE = 50;
export const NOTHING_SO_FAR = "Nothing was found so far. The next page continues the search.";

/** @typedef {[string, (row: any) => import("./dom.js").Content, string?]} Column A title, a cell and a class. */

/** @type {(label: string, columns: Column[], rows: any[], empty?: string) => HTMLElement} */
export function table(label, columns, rows, empty = "None.") {
	const cells = rows.map((row) => columns.map(([title, cell, kind]) => make("td", { class: kind, "data-label": t(title) || null }, cell(row))));
	const head = columns.map(([title, , kind]) => make("th", { scope: "col", class: kind }, t(title) || make("span", { class: "unseen" }, t("Actions"))));
	const body = rows.length ? cells.map((row) => make("tr", {}, row)) : make("tr", {}, make("td", { class: "empty", colspan: columns.length }, t(empty)));
	return make("div", { class: "scroll" },
		make("table", { "aria-label": t(label) }, rows.length > 0 && make("thead", {}, make("tr", {}, head)), make("tbody", {}, body)));
}

/** @type {(of: (row: any) => import("./dom.js").Content) => Column} */
export const actionsColumn = (of) => ["", (row) => buttons(of(row)), "actions"];

/**
 * The query parameters for the page that the route names.
 * @param {import("./router.js").Route} route
 */
export const pageOf = (route) => ({ limit: PAGE_SIZE, after: route.pages.at(-1) });

/** @type {(id: string, next: ?string) => ?HTMLElement} */
export function pager(id, next) {
	const { parts, filter, pages } = currentRoute();
	if (!next && !pages.length)
		return null;
	/** @type {(name: string, label: string, to: string[]) => HTMLElement} */
	const turn = (name, label, to) => make("a", { id: `${id}-${name}`, class: "button", href: hashOf(parts, filter, to) }, t(label));
	return make("nav", { class: "pager", "aria-label": "Pages" }, pages.length > 0 && turn("previous", "Previous", pages.slice(0, -1)),
		make("span", {}, t(`Page ${pages.length + 1}`)), next && turn("next", "Next", [...pages, next]));
}
