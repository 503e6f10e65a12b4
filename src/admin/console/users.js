/* The list of users, with search and paging. */

import { action } from "./action.js";
import { ask, caller, get, getList, path, query, takeWarning } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { buttons, heading, make, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { quota, size, time } from "./format.js";
import { inviteAction } from "./invite.js";
import { SIZE_FIELD, limitsOf } from "./quotas.js";
import { go, hashOf, link } from "./router.js";
import { NOTHING_SO_FAR, pageOf, pager, table } from "./table.js";
import { unicode } from "./unicode.js";
import { PASSWORD_FIELD, loginState, userView } from "./user.js";
import { importAction } from "./user_import.js";

/**
 * The name is that of the default identity.
 * @type {(address: string, values: import("./form.js").Values) => Promise<void>}
 */
async function setNameAndQuota(address, { name, size: mib }) {
	const url = path`/v1/users/${address}`;
	const own = name && (await getList(`${url}/identities`, "identities")).find(({ email }) => email === address);
	if (own)
		await ask("PUT", `${url}/identities/${own.id}`, { name });
	if (mib)
		await ask("PUT", `${url}/quota`, limitsOf({ size: mib }));
}

/**
 * Once the user exists, a failure must not leave the dialog open for another attempt.
 * @param {import("./form.js").Values} values
 */
async function create({ address, password, ...rest }) {
	const user = await ask("POST", "/v1/users", { address, password });
	return { address: user.address, problem: await setNameAndQuota(user.address, rest).catch((problem) => problem) };
}

/** @param {string | undefined} domain */
const addUser = (domain) => action({ id: "add-user", label: "Add user", primary: true, method: "POST", url: "/v1/users",
	fields: [{ name: "address", label: "Address", type: "address", required: true, attributes: { inputmode: "email", placeholder: `name@${domain ?? "example.org"}` } },
		{ name: "name", label: "Name", attributes: { autocapitalize: "words" } }, PASSWORD_FIELD, { ...SIZE_FIELD, label: "Quota (MiB)", help: "If it is empty, the default applies." }],
	run: create, done: ({ address, problem }) => {
		go(hashOf(["users", address]));
		if (problem)
			openDialog(`Added ${address}`, make("p", { class: "problem" }, `The name or the quota was not saved. ${problem.message}`), buttons(closeButton("Close")));
		return `Added ${address}.`;
	} });

/** @type {import("./router.js").View} */
export async function usersView(route) {
	if (route.parts[1])
		return userView(route);
	const { contains, name, domain } = route.filter;
	const { users, next } = await get(query("/v1/users", { contains, name, domain, details: 1, ...pageOf(route) }));
	const warning = takeWarning();
	return [
		heading("Users", caller.domain && unicode(caller.domain), importAction(), addUser(caller.domain ?? domain), inviteAction()),
		Boolean(warning) && make("p", { class: "problem" }, warning),
		filterForm("users", [{ name: "contains", label: "Address contains", type: "address" }, { name: "name", label: "Name contains", type: "search" },
			...caller.domain ? [] : [{ name: "domain", label: "Domain" }]], "Search"),
		table("Users", [
			["User", (user) => twoLines(link(user.address, "users", user.address), user.name)],
			["Login", loginState],
			["In use", (user) => (user.used ? size(user.used.bytes) : "–"), "number"],
			["Quota", (user) => quota(user.quota, "default")],
			["Last login", (user) => time(user.last_login_us), "time"],
		], users, next ? NOTHING_SO_FAR : contains || name || domain ? "No user matches." : "There are no users yet."),
		pager("users", next),
	];
}
