/* Forms, described as lists of fields. */

import { buttons, make } from "./dom.js";
import { size } from "./format.js";
import { currentRoute, go, hashOf, refresh } from "./router.js";
import { t } from "./texts.js";

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {string} [type] An input type; "textarea"; "address", which may be pasted with a name; "addresses" for an array of them.
 * @property {any} [value]
 * @property {(string | string[])[]} [choices] Values, or pairs of a value and its label.
 * @property {boolean} [required]
 * @property {string} [help]
 * @property {Record<string, any>} [attributes]
 * @typedef {Record<string, any>} Values An empty field is undefined, which JSON leaves out.
 */

/** @param {string} text Such as "Ann <ann@example.org>". */
const withoutName = (text) => (/<([^<>]+)>\s*$/.exec(text)?.[1] ?? text).trim();

/** @param {string} line A refusal is one target, whatever its text has. A quoted name may have commas too, and ">" ends an address. */
const addressesIn = (line) => (line.trim().startsWith("error:") ? [line.trim()] : (line.match(/(?:"[^"]*"|[^,;>])+>?/g) ?? []).map(withoutName));

/** @type {(field: Field, id: string) => HTMLElement} */
function controlOf({ type = "text", value, choices, required, help, attributes }, id) {
	/* A name such as "contains" would hide the form's method of that name. */
	const common = { id, name: id, required, autocomplete: "off", "aria-describedby": help && `${id}-help`, ...attributes };
	if (choices)
		return make("select", common, choices.map((choice) => [choice].flat()).map(([one, label = one]) =>
			make("option", { value: one, selected: one === value }, t(label))));
	if (type === "textarea" || type === "addresses")
		return make("textarea", { rows: 4, ...common }, type === "addresses" ? value?.join("\n") : value);
	if (type === "checkbox")
		return make("input", { ...common, type, checked: Boolean(value) });
	return make("input", { autocapitalize: "none", spellcheck: "false", ...common, type: type === "address" ? "text" : type, value });
}

/** @type {(field: Field, control: HTMLInputElement) => any} */
function valueOf({ type, choices }, { value, checked, files }) {
	if (type === "file")
		return files?.[0];
	if (type === "checkbox")
		return checked;
	if (type === "addresses")
		return value.split("\n").flatMap(addressesIn).filter(Boolean);
	const text = type === "password" || type === "textarea" || choices ? value : value.trim();
	if (!text)
		return undefined;
	if (type === "address")
		return withoutName(text);
	return type === "number" ? Number(text) : text;
}

/**
 * The server names the fields of the API and the options of the command, and counts in bytes.
 * @type {(message: string, fields: Field[]) => string}
 */
function inFormWords(message, fields) {
	/** @type {(name: string) => string | undefined} */
	const labelOf = (name) => fields.find((field) => field.name === name.replaceAll("-", "_"))?.label;
	return message.replace(/"(\w+)"/g, (whole, name) => (labelOf(name) ? `“${labelOf(name)}”` : whole))
		.replace(/add --([a-z-]+)/g, (whole, name) => (labelOf(name) ? `tick “${labelOf(name)}”` : whole))
		.replace(/\b(\d{4,}) bytes/g, (_, bytes) => size(Number(bytes)));
}

/**
 * A form that submits once at a time, and shows a failure above its buttons with the input kept.
 * @param {string} id The prefix of the ids of its controls.
 * @param {Field[]} fields
 * @param {(values: Values) => Promise<unknown>} submit
 * @param {import("./dom.js").Content} controls
 */
export function form(id, fields, submit, controls) {
	const inputs = fields.map((field) => /** @type {HTMLInputElement} */ (controlOf(field, `${id}-${field.name}`)));
	const problem = make("p", { class: "problem", role: "alert" });
	/** @param {Event} event */
	const onsubmit = async (event) => {
		event.preventDefault();
		if (element.ariaBusy)
			return;
		element.ariaBusy = "true";
		problem.textContent = "";
		try {
			await submit(Object.fromEntries(fields.map((field, at) => [field.name, valueOf(field, inputs[at])])));
		} catch (error) {
			problem.textContent = inFormWords(t(/** @type {Error} */ (error).message), fields);
		}
		element.ariaBusy = null;
	};
	const rows = fields.map(({ label, type, help }, at) => make("div", { class: type === "checkbox" ? "field check" : "field" },
		make("label", { for: inputs[at].id }, t(label)), inputs[at], help && make("small", { id: `${inputs[at].id}-help` }, t(help))));
	const element = make("form", { onsubmit }, rows, problem, buttons(controls));
	return element;
}

/** @type {(id: string, label: string, kind?: string) => HTMLElement} */
export const submitButton = (id, label, kind = "primary") => make("button", { id, class: kind }, t(label));

/** @type {WeakMap<Element, {hash: string, typed: () => Values}>} Of each filter form: the URL that it was drawn for, and what it has now. */
const filters = new WeakMap();

const shownFilter = () => filters.get(document.querySelector("main form[role=search]") ?? document.body);

/**
 * A row of fields whose values are kept in the URL. What is typed but not yet applied survives a refresh.
 * @type {(id: string, fields: Field[], label?: string) => HTMLElement}
 */
export function filterForm(id, fields, label = "Filter") {
	const shown = shownFilter();
	const values = shown?.hash === location.hash ? shown.typed() : currentRoute().filter;
	const element = form(id, fields.map((field) => ({ ...field, value: values[field.name] ?? field.value })), applyFilter, submitButton(`${id}-filter`, label, ""));
	const inputs = /** @type {NodeListOf<HTMLInputElement>} */ (element.querySelectorAll("input, select"));
	filters.set(element, { hash: location.hash, typed: () => Object.fromEntries(fields.map((field, at) => [field.name, valueOf(field, inputs[at])])) });
	element.className = "line";
	element.setAttribute("role", "search");
	for (const select of element.querySelectorAll("select"))
		select.addEventListener("change", () => element.requestSubmit());
	return element;
}

/**
 * Applies what the filter form has, and returns it. An action on all matches calls this first, so that it follows what the user sees.
 * @returns {Promise<Values>}
 */
export async function applyFilter() {
	const values = shownFilter()?.typed() ?? {};
	go(hashOf(currentRoute().parts, values));
	await refresh();
	return values;
}

/** @type {(name: string, label: string) => Field} A field for addressPattern(). */
export const patternField = (name, label) => ({ name, label, type: "address", attributes: { placeholder: "Address, domain or part" } });

/** @param {string} [text] A whole address or domain matches exactly, and any other text as a part of an address. */
export const addressPattern = (text) => (!text || /^(<>|\*.+\*|([^@]*@)?[^@.]+(\.[^@.]+)+)$/.test(text) ? text : `*${text}*`);
