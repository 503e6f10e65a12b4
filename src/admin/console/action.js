/* A button that makes a request. It asks first if it has fields or a warning. */

import { Problem, ask, may, takeWarning } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { make, say } from "./dom.js";
import { form, submitButton } from "./form.js";
import { refresh } from "./router.js";
import { unicode } from "./unicode.js";

/**
 * @typedef {import("./form.js").Values} Values
 * @typedef {object} Action
 * @property {string} id
 * @property {string} label
 * @property {string} method
 * @property {string | ((values: Values) => string)} url A function must also accept no values, for the permission check.
 * @property {(values: Values) => unknown} [body] By default the values, if there are fields.
 * @property {(values: Values) => Promise<any>} [run] Replaces the single request.
 * @property {string | ((answer: any, values: Values) => string | void)} done What to report afterwards.
 * @property {string} [title] Of the dialog; by default the label.
 * @property {string} [submit] The label of the dialog's button; by default the label.
 * @property {string} [note]
 * @property {string} [warning] Makes the action a destructive one.
 * @property {string} [typed] What the user must type to confirm.
 * @property {import("./form.js").Field[]} [fields]
 * @property {boolean} [primary]
 */

/** @type {(spec: Action, values: Values) => string} */
const urlOf = ({ url }, values) => (typeof url === "string" ? url : url(values));

/** @type {(spec: Action, values: Values, dialog?: HTMLDialogElement) => Promise<void>} */
async function perform(spec, values, dialog) {
	const { method, body, run, fields, done } = spec;
	const hasBody = fields?.length && method !== "DELETE";
	const answer = await (run ? run(values) : ask(method, urlOf(spec, values), body ? body(values) : hasBody ? values : undefined));
	dialog?.close();
	dialog?.remove();
	const outcome = (typeof done === "string" ? done : done(answer, values)) ?? "";
	const warning = takeWarning();
	say(warning ? `${outcome} Warning: ${warning}` : outcome, Boolean(warning));
	await refresh();
}

/** @param {Action} spec */
function askFirst(spec) {
	const { label, warning, typed, fields = [] } = spec;
	const confirmation = typed ? [{ name: "typed", label: `Type ${unicode(typed)} to confirm`, required: true }] : [];
	const cancel = closeButton("Cancel");
	/** @param {Values} values */
	const submit = async ({ typed: given, ...values }) => {
		if (typed && given !== typed && given !== unicode(typed))
			throw new Problem(0, `Type ${unicode(typed)} exactly.`);
		await perform(spec, values, dialog).catch((problem) => (dialog.open ? Promise.reject(problem) : say(problem.message, true)));
	};
	const dialog = openDialog(spec.title ?? label, (warning ?? spec.note) && make("p", {}, warning ?? spec.note),
		form("dialog", [...fields, ...confirmation], submit, [cancel, submitButton("dialog-submit", spec.submit ?? label, warning ? "primary danger" : "primary")]));
}

/**
 * @param {Action} spec
 * @returns {?HTMLElement} null if the caller may not make the request.
 */
export function action(spec) {
	if (!may(spec.method, urlOf(spec, {})))
		return null;
	const onclick = async () => {
		if (spec.fields || spec.warning) {
			askFirst(spec);
		} else if (!button.ariaBusy) {
			button.ariaBusy = "true";
			await perform(spec, {}).catch((problem) => say(problem.message, true));
			button.ariaBusy = null;
		}
	};
	const kind = spec.primary ? "primary" : spec.warning && "danger";
	const button = make("button", { type: "button", id: spec.id, class: kind, "aria-label": spec.title && `${spec.label}: ${spec.title}`, onclick }, spec.label);
	return button;
}
