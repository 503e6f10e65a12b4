/* The list of domains, with the state of their DNS records. */

import { action } from "./action.js";
import { get, query } from "./api.js";
import { dnsSummary } from "./dns.js";
import { badge, fill, heading, make, twoLines } from "./dom.js";
import { domainView } from "./domain.js";
import { filterForm } from "./form.js";
import { quota } from "./format.js";
import { go, hashOf, link } from "./router.js";
import { pageOf, pager, table } from "./table.js";

/**
 * A check can take seconds and occupies a thread of the server, so one runs at a time, and only while the list is shown.
 * @param {Map<string, HTMLElement>} cells
 */
async function checkAll(cells) {
	for (const [name, cell] of cells) {
		fill(cell, await dnsSummary(name));
		if (!cell.isConnected)
			return;
	}
}

/** @type {import("./router.js").View} */
export async function domainsView(route) {
	if (route.parts[1])
		return domainView(route);
	const { contains } = route.filter;
	/** @type {{domains: {name: string}[], next: ?string}} */
	const { domains, next } = await get(query("/v1/domains", { contains, ...pageOf(route) }));
	const cells = new Map(domains.map(({ name }) => [name, make("div", {}, badge("checking…"))]));
	checkAll(cells);
	const add = action({ id: "add-domain", label: "Add domain", primary: true, method: "POST", url: "/v1/domains",
		fields: [{ name: "name", label: "Domain", required: true }, { name: "elsewhere", label: "It is still hosted elsewhere", type: "checkbox" }],
		done: ({ name }) => {
			go(hashOf(["domains", name]));
			return `Added ${name}.`;
		} });
	const search = filterForm("domains", [{ name: "contains", label: "Name contains", type: "search" }], "Search");
	return [heading("Domains", null, add), search, table("Domains", [
		["Domain", ({ name, tenant, elsewhere }) => twoLines(link(name, "domains", name), [tenant, elsewhere && "hosted elsewhere"].filter(Boolean).join(", "))],
		["DNS", ({ name }) => cells.get(name)],
		["Quota per user", (domain) => quota(domain.quota, "default")],
		["Users", ({ name }) => make("a", { href: hashOf(["users"], { domain: name }) }, "Show users")],
	], domains, contains ? "No domain matches." : "There are no domains yet."), pager("domains", next)];
}
