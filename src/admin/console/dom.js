/* Builds elements. Strings always become text, never markup. */

import { t } from "./texts.js";
import { unicode } from "./unicode.js";

/** @typedef {any} Content A node, a string, a number or an array of these. null, undefined and false are left out. */

/** @type {(content: Content) => (Node | string)[]} */
const nodesOf = (content) => [content].flat(9).filter((child) => child !== null && child !== undefined && child !== false);

/** @type {<K extends keyof HTMLElementTagNameMap>(name: K, attributes?: Record<string, any>, ...children: Content[]) => HTMLElementTagNameMap[K]} */
export function make(name, attributes = {}, ...children) {
	const element = document.createElement(name);
	for (const [key, value] of Object.entries(attributes)) {
		if (key.startsWith("on"))
			element.addEventListener(key.slice(2), value);
		else if (value !== false && value !== null && value !== undefined)
			element.setAttribute(key, value === true ? "" : value);
	}
	element.append(...nodesOf(children));
	return element;
}

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * Replaces the children of `parent`. The keyboard focus goes to the control that has the id of the focused one, or,
 * without such a control, to the one at the same position. If that is a button, its group gets the focus instead, so that a second
 * Enter does not start another action.
 * @type {(parent: HTMLElement, ...children: Content[]) => void}
 */
export function fill(parent, ...children) {
	const controls = () => /** @type {HTMLElement[]} */ ([...parent.querySelectorAll("a[href], button, input, select, textarea")]);
	const active = /** @type {HTMLElement} */ (document.activeElement);
	const position = controls().indexOf(active);
	parent.replaceChildren(...nodesOf(children));
	if (position < 0 || active.isConnected)
		return;
	const nearest = controls()[position] ?? controls().at(-1) ?? parent;
	const group = /** @type {?HTMLElement} */ (nearest.matches("button") ? nearest.closest(".acts") : null);
	group?.setAttribute("tabindex", "-1");
	(document.getElementById(active.id) ?? group ?? nearest).focus({ preventScroll: true });
}

/** @type {(text: string, isWrong?: boolean) => void} */
export function say(text, isWrong = false) {
	fill(byId("said"), text ? make("span", { class: isWrong ? "wrong" : null, onclick: () => say("") }, t(text)) : null);
}

/** @type {(title: string, note?: Content, ...actions: Content[]) => HTMLElement} */
export const heading = (title, note, ...actions) =>
	make("div", { class: "heading" }, make("div", {}, make("h2", {}, unicode(title)), note ? make("p", {}, t(note)) : null), buttons(actions));

/** @type {(title: string, note: Content, actions: Content, ...children: Content[]) => HTMLElement} */
export const panel = (title, note, actions, ...children) => make("section", { class: "panel", "aria-label": t(title) },
	make("div", { class: "heading" }, make("div", {}, make("h3", {}, t(title)), note ? make("p", {}, t(note)) : null), buttons(actions)), children);

/** @type {(...children: Content[]) => ?HTMLElement} */
export const buttons = (...children) => (nodesOf(children).length ? make("div", { class: "acts" }, children) : null);

/** @type {(text: string, tone?: string) => HTMLElement} The tone is well, look or wrong. */
export const badge = (text, tone = "") => make("span", { class: `state ${tone}` }, t(text));

/** @type {(first: Content, second: Content) => HTMLElement} */
export const twoLines = (first, second) => make("div", {}, first, make("small", {}, second));

const LINES_SHOWN = 3;

/** @type {(items: string[]) => HTMLElement} One on each line. The rest of a long list opens on request. */
export function shortList(items) {
	const shown = items.length > LINES_SHOWN + 1 ? LINES_SHOWN : items.length;
	return make("div", { class: "lines" }, items.slice(0, shown).join("\n"),
		shown < items.length && make("details", {}, make("summary", {}, t(`${items.length - shown} more`)), make("div", {}, items.slice(shown).join("\n"))));
}

/** @type {(...rows: ([string, Content] | false | undefined)[]) => HTMLElement} */
export const facts = (...rows) => make("dl", {}, rows.map((row) => row && make("div", {}, make("dt", {}, t(row[0])), make("dd", {}, row[1]))));

/** @type {(percent: number) => HTMLElement} */
export const meter = (percent) => make("meter", { value: percent, max: 100, low: 80, high: 95, optimum: 0, "aria-label": `${percent}% of the quota` });

/**
 * Text with a button that copies it. Browsers give no clipboard to a page that came without TLS from another machine.
 * @type {(id: string, text: string) => HTMLElement}
 */
export function copyable(id, text) {
	const code = make("code", { id: `text-${id}` }, text);
	const select = () => {
		getSelection()?.selectAllChildren(code);
		say("The text is selected. Copy it with Ctrl+C.");
	};
	const copied = () => {
		button.textContent = t("Copied");
		if (!button.closest("dialog"))
			say(text.length < 60 ? `Copied: ${text}` : "Copied.");
	};
	const onclick = () => (navigator.clipboard ? navigator.clipboard.writeText(text).then(copied, select) : select());
	const button = make("button", { type: "button", id: `copy-${id}`, "aria-describedby": code.id, onclick }, t("Copy"));
	return make("div", { class: "command" }, code, button);
}
