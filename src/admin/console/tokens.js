/* The tokens of the admin API. */

import { action } from "./action.js";
import { get, path, query } from "./api.js";
import { DAYS_FIELD } from "./app_passwords.js";
import { showSecret } from "./dialog.js";
import { badge, heading } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";

const ROLES = [["read", "read: looks, and changes nothing"], ["operate", "operate: also runs tasks and the queue"], ["admin", "admin: everything"]];

/** @type {import("./router.js").View} */
export async function tokensView(route) {
	const { tokens, next } = await get(query("/v1/tokens", pageOf(route)));
	const create = action({ id: "create-token", label: "Create token", submit: "Create", primary: true, method: "POST", url: "/v1/tokens", fields: [
		{ name: "name", label: "Owner or purpose", required: true },
		{ name: "role", label: "Role", choices: ROLES },
		{ name: "domain", label: "Domain", help: "Leave it and the tenant empty for the whole server." },
		{ name: "tenant", label: "Tenant" },
		DAYS_FIELD,
	], done: ({ token }) => showSecret("The new token", token) });
	return [heading("API tokens", "They give access to this console and to the admin API.", create), table("API tokens", [
		["Name", (token) => token.name],
		["Role", (token) => badge(token.role)],
		["Domain", (token) => (token.tenant ? `those of ${token.tenant}` : token.domain ?? "all")],
		["Last used", (token) => time(token.used_us, "never"), "time"],
		["Expires", (token) => time(token.expires_us, "never"), "time"],
		actionsColumn(({ id, name }) => action({ id: `revoke-${id}`, label: "Revoke", title: `Revoke ${name}?`, method: "DELETE", url: path`/v1/tokens/${id}`,
			warning: "Scripts and people that use this token lose their access.", done: `Revoked ${name}.` })),
	], tokens, "There are no tokens."), pager("tokens", next)];
}
