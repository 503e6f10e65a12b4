/* A user's forward. */

import { action, editing } from "./action.js";
import { getOrNull, path } from "./api.js";
import { badge, facts, make, panel, twoLines } from "./dom.js";
import { t } from "./texts.js";

/** @type {(address: string, forward: ?{targets: string[]}) => {targets: string[], keepsCopy: boolean}} */
const partsOf = (address, forward) =>
	({ targets: forward?.targets.filter((target) => target !== address) ?? [], keepsCopy: !forward || forward.targets.includes(address) });

/** @type {(parts: ReturnType<typeof partsOf>) => import("./form.js").Field[]} */
const fieldsOf = ({ targets, keepsCopy }) => [
	{ name: "targets", label: "Forward to", type: "addresses", value: targets, required: true, help: "One address per line." },
	{ name: "keep_copy", label: "Keep a copy in this account", type: "checkbox", value: keepsCopy },
];

/** @param {string} address */
export async function forwardPanel(address) {
	const url = path`/v1/users/${address}/forward`;
	const forward = await getOrNull(url);
	const { targets, keepsCopy } = partsOf(address, forward);
	const edit = action({ id: "edit-forward", label: "Edit", title: "Forwarding", submit: "Save", primary: true, method: "PUT", url,
		prepare: editing(url, (current) => ({ fields: fieldsOf(partsOf(address, current)) })), done: "Saved the forward." });
	const remove = forward && action({ id: "remove-forward", label: "Stop forwarding", method: "DELETE", url,
		warning: "New mail will be delivered only to this account.", done: "Mail is no longer forwarded." });
	return panel("Forwarding", "Sends incoming mail on to other addresses.", [remove, edit], forward ? facts(
		["State", forward.suspended ? twoLines(badge("suspended", "look"), "While the login is disabled, no mail goes to other domains.") : badge("on", "well")],
		["Forward to", make("div", { class: "lines" }, targets.join("\n"))],
		["Keep a copy", t(keepsCopy ? "yes" : "no")]) : facts(["State", badge("off")]));
}
