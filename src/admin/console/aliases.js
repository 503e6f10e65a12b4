/* Aliases and groups, and how an address resolves. */

import { action, changesTo, editing } from "./action.js";
import { IF_NEW, Problem, get, path, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, heading, make, shortList, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { NOTHING_SO_FAR, actionsColumn, pageOf, pager, table } from "./table.js";
import { unicode } from "./unicode.js";
import { importAction } from "./user_import.js";

const TARGETS_FIELD = { name: "targets", label: "Targets", type: "addresses", required: true, help: "One address per line." };

/** @param {import("./form.js").Values} values */
const urlOf = ({ address }) => path`/v1/aliases/${address}`;

const resolve = () => action({ id: "resolve", label: "Resolve an address", submit: "Resolve", method: "GET", body: () => undefined,
	url: ({ address }) => path`/v1/addresses/${address}`, fields: [{ name: "address", label: "Address", type: "address", required: true }], done: ({ steps }, { address }) => {
		openDialog(`Mail to ${address}`, table("Steps", [["Address", (step) => step.address], ["Rule", (step) => step.rule], ["Result", (step) => step.result]], steps),
			buttons(closeButton("Close")));
	} });

const addEveryone = () => action({ id: "add-everyone", label: "Add group of all users", submit: "Add", method: "PUT", url: urlOf, headers: IF_NEW,
	note: "It reaches every user of its domain, also future ones. Only they may write to it.", fields: [{ name: "address", label: "Address", type: "address", required: true }],
	body: ({ address }) => ({ targets: [`users:@${address.split("@").at(-1)}`] }), done: "Added the group." });

const WRITERS = [["anyone", "Anyone"], ["users", "Users of this server"], ["members", "Its members"]];

/** @typedef {{address: string, targets: string[], writers?: string, send_as?: boolean}} Alias */

/** @param {Alias} alias */
const policyOf = ({ writers, send_as: sendAs }) =>
	[writers && `only ${writers} may write`, sendAs === false && "members may not send as it"].filter(Boolean).join("; ");

/** @param {Alias} alias */
const actionsOf = (alias) => [
	action({ id: `policy-${alias.address}`, label: "Policy", title: `Policy of ${alias.address}`, submit: "Save", method: "PUT", url: `${urlOf(alias)}/policy`,
		fields: [{ name: "writers", label: "Who may write to it", choices: WRITERS, value: alias.writers, help: "Users and members must log in to send." },
			{ name: "send_as", label: "Members may send as it", type: "checkbox", value: alias.send_as ?? true }],
		body: changesTo({ writers: alias.writers ?? "anyone", send_as: alias.send_as ?? true }), done: "Saved the policy." }),
	action({ id: `edit-${alias.address}`, label: "Edit", title: `Alias ${alias.address}`, submit: "Save", method: "PUT", url: urlOf(alias),
		prepare: editing(urlOf(alias), (current) => {
			if (!current)
				throw new Problem(0, "This alias has been removed.");
			return { fields: [{ ...TARGETS_FIELD, value: current.targets }] };
		}), done: "Saved the alias." }),
	action({ id: `remove-${alias.address}`, label: "Remove", title: `Remove ${alias.address}?`, method: "DELETE", url: urlOf(alias),
		warning: "Mail to this address no longer reaches the targets. It is also taken out of other aliases and forwards, and loses the folders that were shared with it.", done: "Removed the alias." }),
];

/**
 * The warnings appear when the alias has been resolved.
 * @param {{address: string, targets: string[]}} alias
 */
function targetsOf(alias) {
	const cell = shortList(alias.targets.map(unicode));
	if (!alias.targets.some((target) => target.startsWith("error:")))
		get(urlOf(alias)).then(({ accounts, leavers = [] }) => cell.append(make("div", { class: "badges" }, accounts === 0 && badge("reaches nobody", "wrong"),
			leavers.map((/** @type {string} */ leaver) => badge(`${unicode(leaver)} has left`, "look")))), () => cell.append(" ", badge("not checked")));
	return cell;
}

/** @type {import("./router.js").View} */
export async function aliasesView(route) {
	const { aliases, next } = await get(query("/v1/aliases", { contains: route.filter.contains, member: route.filter.member, ...pageOf(route) }));
	return [
		heading("Aliases", "An alias with several targets is a group.", resolve(), importAction(), addEveryone(), action({ id: "add-alias", label: "Add alias", primary: true, method: "PUT", url: urlOf,
			fields: [{ name: "address", label: "Address", type: "address", required: true }, TARGETS_FIELD], body: ({ targets }) => ({ targets }), headers: IF_NEW, done: "Added the alias." })),
		filterForm("aliases", [{ name: "contains", label: "Address contains", type: "address" }, { name: "member", label: "Member contains", type: "address" }], "Search"),
		table("Aliases", [
			["Alias", (alias) => twoLines(unicode(alias.address), policyOf(alias))],
			["Targets", targetsOf],
			actionsColumn(actionsOf),
		], aliases, next ? NOTHING_SO_FAR : "No alias was found."),
		pager("aliases", next),
	];
}
