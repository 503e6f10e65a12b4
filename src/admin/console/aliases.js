/* Aliases and groups, and how an address resolves. */

import { action } from "./action.js";
import { Problem, ask, get, getOrNull, path, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, heading, shortList, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";
import { unicode } from "./unicode.js";
import { importAction } from "./user_import.js";

const TARGETS_FIELD = { name: "targets", label: "Targets", type: "lines", required: true, help: "One address per line." };

/** @param {import("./form.js").Values} values */
const urlOf = ({ address }) => path`/v1/aliases/${address}`;

/** @param {import("./form.js").Values} values */
async function add(values) {
	/* PUT would replace the targets without a word. */
	if (await getOrNull(urlOf(values)))
		throw new Problem(0, "This alias exists already. Edit it instead.");
	await ask("PUT", urlOf(values), { targets: values.targets });
}

const resolve = () => action({ id: "resolve", label: "Resolve an address", submit: "Resolve", method: "GET", body: () => undefined,
	url: ({ address }) => path`/v1/addresses/${address}`, fields: [{ name: "address", label: "Address", required: true }], done: ({ steps }, { address }) => {
		openDialog(`Mail to ${address}`, table("Steps", [["Address", (step) => step.address], ["Rule", (step) => step.rule], ["Result", (step) => step.result]], steps),
			buttons(closeButton("Close")));
	} });

const WRITERS = [["anyone", "Anyone"], ["users", "Users of this server"], ["members", "Its members"]];

/** @typedef {{address: string, targets: string[], writers?: string, send_as?: boolean}} Alias */

/** @param {Alias} alias */
const policyOf = ({ writers, send_as: sendAs }) =>
	[writers && `only ${writers} may write`, sendAs === false && "members may not send as it"].filter(Boolean).join("; ");

/** @param {Alias} alias */
const actionsOf = (alias) => [
	action({ id: `policy-${alias.address}`, label: "Policy", title: `Policy of ${alias.address}`, submit: "Save", method: "PUT", url: `${urlOf(alias)}/policy`,
		fields: [{ name: "writers", label: "Who may write to it", choices: WRITERS, value: alias.writers, help: "Users and members must log in to send." },
			{ name: "send_as", label: "Members may send as it", type: "checkbox", value: alias.send_as ?? true }], done: "Saved the policy." }),
	action({ id: `edit-${alias.address}`, label: "Edit", title: `Alias ${alias.address}`, submit: "Save", method: "PUT", url: urlOf(alias),
		fields: [{ ...TARGETS_FIELD, value: alias.targets }], done: "Saved the alias." }),
	action({ id: `remove-${alias.address}`, label: "Remove", title: `Remove ${alias.address}?`, method: "DELETE", url: urlOf(alias),
		warning: "Mail to this address no longer reaches the targets.", done: "Removed the alias." }),
];

/**
 * The warning appears when the alias has been resolved.
 * @param {{address: string, targets: string[]}} alias
 */
function targetsOf(alias) {
	const cell = shortList(alias.targets.map(unicode));
	if (!alias.targets.some((target) => target.startsWith("error:")))
		get(urlOf(alias)).then(({ accounts }) => accounts === 0 && cell.append(" ", badge("reaches nobody", "wrong")), () => cell.append(" ", badge("not checked")));
	return cell;
}

/** @type {import("./router.js").View} */
export async function aliasesView(route) {
	const { aliases, next } = await get(query("/v1/aliases", { contains: route.filter.contains, ...pageOf(route) }));
	return [
		heading("Aliases", "An alias with several targets is a group.", resolve(), importAction(), action({ id: "add-alias", label: "Add alias", primary: true, method: "PUT", url: urlOf,
			fields: [{ name: "address", label: "Address", required: true }, TARGETS_FIELD], run: add, done: "Added the alias." })),
		filterForm("aliases", [{ name: "contains", label: "Address contains", type: "search" }], "Search"),
		table("Aliases", [
			["Alias", (alias) => twoLines(unicode(alias.address), policyOf(alias))],
			["Targets", targetsOf],
			actionsColumn(actionsOf),
		], aliases, "No alias was found."),
		pager("aliases", next),
	];
}
