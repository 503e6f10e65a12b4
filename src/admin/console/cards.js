/* A card shows the state of one part of the server, its findings, and what can be done. */

import { badge, buttons, byId, make } from "./dom.js";

/**
 * @typedef {{concern: string, title: string, value?: string | number, isWell?: boolean, isPending?: boolean, detail: string, list?: unknown[], actions?: unknown[]}} Card
 *   `concern` is the server's name for the findings that belong on the card.
 */

/** @type {(href: string, label: string) => HTMLElement} */
export const open = (href, label) => make("a", { class: "button", href }, label);

/** @type {(overview: {findings: string[], concerns: string[]}, cards: Card[]) => (Card & {findings: string[]})[]} */
export const withFindings = ({ findings, concerns }, cards) => cards.map((card) => {
	const own = findings.filter((text, at) => (text.startsWith("backup:") ? "backup" : concerns[at]) === card.concern);
	return { ...card, findings: own, isWell: card.isWell !== false && !own.length };
});

/** @type {(card: Card & {findings: string[]}) => HTMLElement} */
export const render = ({ concern, title, value, isWell, isPending, detail, list, actions, findings }) =>
	make("section", { id: `card-${concern}`, class: isWell ? "card" : "card look", tabindex: -1 },
		make("div", { class: "head" }, make("h3", {}, title), !isWell ? badge("needs attention", "look") : isPending ? badge("not known yet") : badge("✓ healthy", "well")),
		value !== undefined && make("div", { class: "value" }, value),
		findings.length > 0 && make("ul", { class: "findings" }, findings.map((finding) => make("li", {}, finding))),
		detail && make("p", {}, detail), list && make("ul", { class: "plain" }, list.map((item) => make("li", {}, item))), buttons(actions));

/** @param {(Card & {findings: string[]})[]} cards */
export function verdict(cards) {
	const wrong = cards.filter((card) => !card.isWell);
	const text = wrong.length ? `${wrong.length} ${wrong.length === 1 ? "item needs" : "items need"} attention` : "No problems found";
	const lines = wrong.map(({ concern, title, findings }) => make("li", {},
		make("button", { type: "button", id: `show-${concern}`, class: "link", onclick: () => byId(`card-${concern}`).focus() }, title), findings.length > 0 && `: ${findings.join("; ")}`));
	return make("div", { class: wrong.length ? "verdict look" : "verdict", id: "verdict" }, make("strong", {}, text), lines.length > 0 && make("ul", {}, lines));
}
