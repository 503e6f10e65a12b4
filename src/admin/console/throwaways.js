/* A user's throw-away addresses. */

import { action } from "./action.js";
import { getList, path } from "./api.js";
import { badge, copyable, panel } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, table } from "./table.js";

/** @param {string} user */
export async function throwawaysPanel(user) {
	const url = path`/v1/users/${user}/throwaways`;
	const all = (await getList(url, "throwaways")).sort((a, b) => b.created_us - a.created_us);
	const create = action({ id: "create-throwaway", label: "New address", submit: "Create", method: "POST", url,
		fields: [{ name: "note", label: "Purpose", required: true }], done: ({ address }) => `Created ${address}.` });
	return panel("Throw-away addresses", "Give one to a shop or a website, and close it when it attracts spam.", create, table("Throw-away addresses", [
		["Address", (one) => (one.open ? copyable(one.address, one.address) : one.address)],
		["Purpose", (one) => one.note],
		["State", (one) => (one.open ? badge("open", "well") : badge("closed"))],
		["Created", (one) => time(one.created_us), "time"],
		actionsColumn((one) => one.open && action({ id: `close-${one.address}`, label: "Close address", title: `Close ${one.address}?`, method: "DELETE",
			url: url + path`/${one.address}`, warning: "It then refuses all mail, and cannot be opened again.", done: "Closed the address." })),
	], all, "There are no throw-away addresses."));
}
