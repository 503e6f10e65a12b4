/* The list of users, with search and paging. */

import { action } from "./action.js";
import { ask, caller, get, getList, path, query, takeWarning } from "./api.js";
import { badge, heading, make, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { quota, size, time } from "./format.js";
import { go, hashOf, link } from "./router.js";
import { pageOf, pager, table } from "./table.js";
import { unicode } from "./unicode.js";
import { PASSWORD_FIELD, userView } from "./user.js";
import { importAction } from "./user_import.js";

/**
 * The name is that of the default identity.
 * @param {import("./form.js").Values} values
 */
async function create({ name, ...values }) {
	const user = await ask("POST", "/v1/users", values);
	const url = path`/v1/users/${user.address}/identities`;
	const own = name && (await getList(url, "identities")).find(({ email }) => email === user.address);
	if (own)
		await ask("PUT", `${url}/${own.id}`, { name });
	return user;
}

/** @param {string | undefined} domain */
const addUser = (domain) => action({ id: "add-user", label: "Add user", primary: true, method: "POST", url: "/v1/users",
	fields: [{ name: "address", label: "Address", required: true, attributes: { inputmode: "email", placeholder: `name@${domain ?? "example.org"}` } },
		{ name: "name", label: "Name", attributes: { autocapitalize: "words" } }, PASSWORD_FIELD],
	run: create, done: (user) => {
		go(hashOf(["users", user.address]));
		return `Added ${user.address}.`;
	} });

/** @type {import("./router.js").View} */
export async function usersView(route) {
	if (route.parts[1])
		return userView(route);
	const { contains, domain } = route.filter;
	const { users, next } = await get(query("/v1/users", { contains, domain, details: 1, ...pageOf(route) }));
	const warning = takeWarning();
	return [
		heading("Users", caller.domain && unicode(caller.domain), importAction(), addUser(caller.domain ?? domain)),
		Boolean(warning) && make("p", { class: "problem" }, warning),
		filterForm("users", [{ name: "contains", label: "Address contains", type: "search" }, ...caller.domain ? [] : [{ name: "domain", label: "Domain" }]], "Search"),
		table("Users", [
			["User", (user) => twoLines(link(user.address, "users", user.address), user.name)],
			["Login", (user) => (user.enabled ? badge("enabled", "well") : badge("disabled", "look"))],
			["In use", (user) => (user.used ? size(user.used.bytes) : "–"), "number"],
			["Quota", (user) => quota(user.quota, "default")],
			["Last login", (user) => time(user.last_login_us), "time"],
		], users, contains || domain ? "No user matches." : "There are no users yet."),
		pager("users", next),
	];
}
