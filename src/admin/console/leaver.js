/* A user who leaves, and a stolen password: one action each, whose steps are shown first. */

import { action, askFirst } from "./action.js";
import { path } from "./api.js";
import { make } from "./dom.js";

/** @type {import("./form.js").Field[]} */
const FIELDS = [
	{ name: "new_mail", label: "New mail", choices: [["keep", "stays in the mailbox"], ["forward", "is forwarded"], ["refuse", "is refused"]] },
	{ name: "forward_to", label: "Forward to", type: "address", help: "A user or an alias of this server." },
	{ name: "colleague", label: "Give the mailbox to", type: "address", help: "A colleague, who sees all its folders. It may stay empty." },
	{ name: "access", label: "The colleague's access", choices: ["read", "write", "full"] },
];

/** @type {(address: string, id: string, body: object, steps: string[], outcome: string) => void} */
const confirmSteps = (address, id, body, steps, outcome) => askFirst({ id, label: "Carry them out", submitId: `confirm-${id}`, title: `End the access of ${address}?`,
	warning: "These are the steps:", details: make("ol", {}, steps.map((step) => make("li", {}, step))),
	method: "POST", url: path`/v1/users/${address}/${id}`, body: () => body, done: outcome });

/** @param {string} address */
export const leaverAction = (address) => action({ id: "leave", label: "This user is leaving", title: `${address} is leaving`, submit: "Preview",
	method: "POST", url: path`/v1/users/${address}/leave`, fields: FIELDS, body: (values) => ({ ...values, preview: true }),
	done: ({ steps }, values) => confirmSteps(address, "leave", values, steps, `${address} has left.`) });

/** @param {string} address */
export const lockdownAction = (address) => action({ id: "lockdown", label: "Password stolen", title: `Lock down ${address}`, submit: "Preview",
	method: "POST", url: path`/v1/users/${address}/lockdown`,
	fields: [{ name: "shares", label: "Shared folders", choices: [["end", "are no longer shared"], ["keep", "stay shared"]] }],
	body: ({ shares }) => ({ keep_shares: shares === "keep", preview: true }),
	done: ({ steps }, { shares }) => confirmSteps(address, "lockdown", { keep_shares: shares === "keep" }, steps,
		`${address} is locked down. Review the queue, set a new password, and enable the login.`) });
