/* A button that makes a request. It asks first if it has fields or a warning. */

import { Problem, ask, getForChange, may, takeWarning } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { fill, make, say } from "./dom.js";
import { form, submitButton } from "./form.js";
import { refresh } from "./router.js";
import { t } from "./texts.js";
import { unicode } from "./unicode.js";

/**
 * @typedef {import("./form.js").Values} Values
 * @typedef {(text: string, done?: number, total?: number) => void} Progress
 *   Long work calls it before each further step, with a sentence on how far it has come. After Cancel, it throws.
 * @typedef {object} Action
 * @property {string} id
 * @property {string} label
 * @property {string} method
 * @property {string | ((values: Values) => string)} url A function must also accept no values, for the permission check.
 * @property {() => Promise<Partial<Action>>} [prepare] Runs at the click. Its result overrides the other properties.
 * @property {(values: Values) => unknown} [body] By default the values, if there are fields.
 * @property {Record<string, string>} [headers]
 * @property {(values: Values, progress: Progress) => Promise<any>} [run] Replaces the single request.
 * @property {string | ((answer: any, values: Values) => string | void)} done What to report afterwards.
 * @property {string} [title] Of the dialog; by default the label.
 * @property {string} [submit] The label of the dialog's button; by default the label.
 * @property {string} [submitId]
 * @property {string} [note]
 * @property {string} [warning] Makes the action a destructive one.
 * @property {import("./dom.js").Content} [details] Shown below the note or the warning.
 * @property {string} [typed] What the user must type to confirm.
 * @property {import("./form.js").Field[]} [fields]
 * @property {boolean} [primary]
 */

const CHANGED = "This was changed elsewhere in the meantime, so nothing was saved. Open it again to see the change.";

/** @type {(spec: Action, values: Values) => string} */
const urlOf = ({ url }, values) => (typeof url === "string" ? url : url(values));

/** @type {(spec: Action, values: Values) => Promise<any>} */
function request(spec, values) {
	const { method, body, fields, headers } = spec;
	const hasBody = fields?.length && method !== "DELETE";
	return ask(method, urlOf(spec, values), body ? body(values) : hasBody ? values : undefined, headers)
		.catch((problem) => Promise.reject(problem.status === 412 && headers?.["If-Match"] ? new Problem(412, CHANGED) : problem));
}

/**
 * Work that stops early says how far it has come, and the view then shows what it has changed.
 * @type {(run: NonNullable<Action["run"]>, values: Values, dialog?: HTMLDialogElement) => Promise<any>}
 */
async function runWithProgress(run, values, dialog) {
	const status = make("div", { class: "stack", role: "status" });
	let reached = "";
	/** @type {Progress} */
	const progress = (text, done, total) => {
		reached = text;
		if (dialog && !dialog.open)
			throw new Problem(0, "Cancelled.");
		fill(status, make("progress", { "aria-label": "Progress", max: total, value: done }), text);
		dialog?.querySelector("form")?.before(status);
	};
	try {
		return await run(values, progress);
	} catch (problem) {
		if (!reached)
			throw problem;
		await refresh();
		throw new Problem(0, `${/** @type {Error} */ (problem).message.replace(/\.?$/, ".")} ${reached}`);
	} finally {
		status.remove();
	}
}

/** @type {(spec: Action, values: Values, dialog?: HTMLDialogElement) => Promise<void>} */
async function perform(spec, values, dialog) {
	const { run, done } = spec;
	const answer = await (run ? runWithProgress(run, values, dialog) : request(spec, values));
	dialog?.close();
	dialog?.remove();
	const outcome = (typeof done === "string" ? done : done(answer, values)) ?? "";
	const warning = takeWarning();
	say(warning ? `${t(outcome)} Warning: ${warning}` : outcome, Boolean(warning));
	await refresh();
}

/**
 * Opens the action's dialog. An action's `done` can call it for a second step.
 * @param {Action} spec
 */
export function askFirst(spec) {
	const { label, warning, typed, fields = [] } = spec;
	const confirmation = typed ? [{ name: "typed", label: `Type ${unicode(typed)} to confirm`, required: true }] : [];
	const controls = [closeButton("Cancel"), submitButton(spec.submitId ?? "dialog-submit", spec.submit ?? label, warning ? "primary danger" : "primary")];
	/** @param {Values} values */
	const submit = async ({ typed: given, ...values }) => {
		if (typed && given !== typed && given !== unicode(typed))
			throw new Problem(0, `Type ${unicode(typed)} exactly.`);
		await perform(spec, values, dialog).catch((problem) => (dialog.open ? Promise.reject(problem) : say(problem.message, true)));
	};
	const dialog = openDialog(spec.title ?? label, (warning ?? spec.note) && make("p", {}, t(warning ?? spec.note)), spec.details,
		form("dialog", [...fields, ...confirmation], submit, controls));
}

/**
 * A `prepare` for an action that replaces what `url` has. The action starts from the present state, and overwrites no later change.
 * @type {(url: string, specOf: (current: any) => Partial<Action>) => Action["prepare"]}
 */
export const editing = (url, specOf) => async () => {
	const { current, headers } = await getForChange(url);
	return { headers, ...specOf(current) };
};

/**
 * A `body` for a route that changes only the fields that it is given. It leaves out those that the user has not changed.
 * @type {(before: Values, empty?: string) => Action["body"]}
 */
export const changesTo = (before, empty) => (values) =>
	Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value ?? empty]).filter(([name, value]) => value !== before[name]));

/** @param {Action} given */
async function begin(given) {
	const spec = { ...given, ...await given.prepare?.() };
	if (spec.fields || spec.warning)
		askFirst(spec);
	else
		await perform(spec, {});
}

/**
 * @param {Action} spec
 * @returns {?HTMLElement} null if the caller may not make the request.
 */
export function action(spec) {
	if (!may(spec.method, urlOf(spec, {})))
		return null;
	/* The first click of a double click can bring another button under the pointer. */
	const onclick = async (/** @type {MouseEvent} */ event) => {
		if (button.ariaBusy || event.detail > 1)
			return;
		button.ariaBusy = "true";
		await begin(spec).catch((problem) => (problem.status === 401 ? refresh() : say(problem.message, true)));
		button.ariaBusy = null;
	};
	const kind = spec.primary ? "primary" : spec.warning && "danger";
	const button = make("button", { type: "button", id: spec.id, class: kind, "aria-label": spec.title && `${t(spec.label)}: ${t(spec.title)}`, onclick }, t(spec.label));
	return button;
}
