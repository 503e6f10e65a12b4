/* The tenants, with their use, limits and problems. */

import { action, changesTo } from "./action.js";
import { caller, get, path, query } from "./api.js";
import { badge, heading, make, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { quota, size } from "./format.js";
import { link } from "./router.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";

/** @type {(used: number, limit: number) => string} */
const outOf = (used, limit) => (limit ? `${used} of ${limit}` : `${used}`);

/** @param {any} tenant */
function actionsOf({ name, suspended, domains, ...limits }) {
	const url = path`/v1/tenants/${name}`;
	const fields = [["max_users", "Users"], ["daily_recipients", "Outside recipients a day"]].map(([field, label]) =>
		({ name: field, label, type: "number", value: `${limits[field]}`, required: true, attributes: { min: "0" } }));
	return [
		action({ id: `limits-${name}`, label: "Limits", title: `Limits of ${name}`, note: "0 means unlimited.", submit: "Save", method: "PUT",
			url: `${url}/limits`, fields, body: changesTo(limits), done: "Saved the limits." }),
		suspended ? action({ id: `resume-${name}`, label: "Resume", method: "POST", url: `${url}/resume`, done: `Resumed ${name}.` })
			: action({ id: `suspend-${name}`, label: "Suspend", title: `Suspend ${name}?`, method: "POST", url: `${url}/suspend`,
				warning: "Its users cannot log in, and its outgoing mail is held. Incoming mail still arrives.", done: `Suspended ${name}.` }),
		!domains.length && action({ id: `remove-${name}`, label: "Remove", title: `Remove ${name}?`, method: "DELETE", url,
			warning: "This also revokes its API tokens.", done: `Removed ${name}.` }),
	];
}

/** @param {any} tenant */
function stateOf({ suspended, problems }) {
	const state = problems.length ? badge("needs attention", "look") : badge("active", "well");
	return twoLines(suspended ? badge("suspended", "wrong") : state, problems.join(". "));
}

/** @type {import("./router.js").View} */
export async function tenantsView(route) {
	const { contains } = route.filter;
	const { tenants, next } = await get(query("/v1/tenants", { contains, ...pageOf(route) }));
	const add = action({ id: "add-tenant", label: "Add tenant", primary: true, method: "POST", url: "/v1/tenants", done: "Saved the tenant.",
		body: ({ domains, ...values }) => ({ ...values, domains: domains.split(/[\s,]+/).filter(Boolean) }), fields: [
			{ name: "name", label: "Name", required: true, help: "An existing tenant gets the domains in addition." },
			{ name: "domains", label: "Domains", required: true },
			{ name: "elsewhere", label: "They are still hosted elsewhere", type: "checkbox" },
			{ name: "take_over", label: "Take them over even if they have users, or are the server's own", type: "checkbox" },
			{ name: "keep_access", label: "The same people go on using them", type: "checkbox",
				help: "Otherwise the users of a domain that another tenant has released are locked down." }] });
	return [
		heading("Tenants", null, add),
		!caller.tenant && filterForm("tenants", [{ name: "contains", label: "Name contains", type: "search" }], "Search"),
		table("Tenants", [
			["Tenant", ({ name }) => name],
			["Domains", ({ domains }) => domains.map((/** @type {string} */ name) => make("div", {}, link(name, "domains", name)))],
			["State", stateOf],
			["Users", (tenant) => outOf(tenant.users, tenant.max_users), "number"],
			["In use", ({ bytes }) => (bytes === null ? "–" : size(bytes)), "number"],
			["Quota cap", (tenant) => quota(tenant.quota_cap, "none")],
			["Sent today", (tenant) => outOf(tenant.sent_today, tenant.daily_recipients), "number"],
			actionsColumn(actionsOf),
		], tenants, contains ? "No tenant matches." : "There are no tenants."),
		pager("tenants", next),
	];
}
