/* A user's devices, and everywhere that their mail goes. */

import { get, may, path } from "./api.js";
import { facts, make, panel } from "./dom.js";
import { time } from "./format.js";
import { table } from "./table.js";
import { t } from "./texts.js";

/** @param {string[]} items */
const lines = (items) => (items.length ? make("div", { class: "lines" }, items.join("\n")) : t("nobody"));

/** @param {{mailbox: string, identifier: string, access: string}[]} shares */
function sharingLines(shares) {
	/** @type {Map<string, string[]>} */
	const folders = new Map();
	for (const { mailbox, identifier, access } of shares)
		folders.set(`${identifier} (${access})`, [...folders.get(`${identifier} (${access})`) ?? [], mailbox]);
	return lines([...folders].map(([who, names]) => `${who}: ${names.join(", ")}`));
}

/** @param {string} address */
export async function summaryOf(address) {
	const url = path`/v1/users/${address}/summary`;
	return may("GET", url) ? get(url) : null;
}

/** @param {any} summary */
export function summaryPanels(summary) {
	if (!summary)
		return null;
	const { logins, forwards, redirects, shares, ways } = summary;
	/** @type {{kind: string, name: string, text: string}[]} */
	const others = ways.filter((/** @type {{kind: string}} */ way) => !["forward", "redirect", "share"].includes(way.kind));
	return [
		panel("Where the mail goes", null, null, facts(["Forwarded to", lines(forwards)], ["Sieve redirects to", lines(redirects)], ["Shared with", sharingLines(shares)])),
		panel("Logins, groups and rules", null, null, make("ul", {}, others.map(({ text }) => make("li", {}, text[0].toUpperCase() + text.slice(1))))),
		panel("Devices", "The last login of each, to within an hour.", null, table("Devices", [
			["Device", (login) => login.device || t("unnamed")],
			["Protocol", (login) => login.protocol],
			["From", (login) => login.client_address],
			["Last login", (login) => time(login.at_us), "time"],
		], logins, "No login is recorded.")),
	];
}
