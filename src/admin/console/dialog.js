/* Modal dialogs. The browser keeps the focus inside, closes on Escape, and gives the focus back. */

import { buttons, copyable, make } from "./dom.js";
import { t } from "./texts.js";
import { unicode } from "./unicode.js";

/** @type {(title: string, ...content: import("./dom.js").Content[]) => HTMLDialogElement} */
export function openDialog(title, ...content) {
	closeDialog();
	const dialog = make("dialog", { "aria-labelledby": "dialog-title", onclose: () => dialog.remove() },
		make("h2", { id: "dialog-title" }, unicode(t(title))), content);
	document.body.append(dialog);
	dialog.showModal();
	return dialog;
}

export function closeDialog() {
	const dialog = document.querySelector("dialog");
	dialog?.close();
	dialog?.remove();
}

/** @param {string} label */
export const closeButton = (label) => make("button", { type: "button", id: "dialog-close", onclick: closeDialog }, t(label));

/** @type {typeof openDialog} For what cannot be shown again. Only its own button closes it, and leaving the page asks first. */
export function openOneTimeDialog(title, ...content) {
	const dialog = openDialog(title, content);
	dialog.setAttribute("closedby", "none");
	return dialog;
}

/** @type {(title: string, secret: string) => void} */
export function showSecret(title, secret) {
	openOneTimeDialog(title, make("p", {}, t("Copy it now. It cannot be shown again.")), copyable("secret", secret), buttons(closeButton("Done")));
}

addEventListener("beforeunload", (event) => document.querySelector("dialog[closedby]") && event.preventDefault());
