/* Who can log in as a user, and who is logged in. */

import { action } from "./action.js";
import { getList, may, path, query } from "./api.js";
import { appPasswordsPanel, userTokensPanel } from "./app_passwords.js";
import { panel } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, table } from "./table.js";
import { totpPanel } from "./totp.js";

/** @param {string} address */
async function delegatesPanel(address) {
	/** @param {string} delegate */
	const urlOf = (delegate) => path`/v1/users/${address}/delegates/${delegate}`;
	const add = action({ id: "add-delegate", label: "Add delegate", method: "PUT", url: ({ delegate }) => urlOf(delegate), body: () => undefined,
		fields: [{ name: "delegate", label: "Address", type: "address", required: true }], done: "Added the delegate." });
	return panel("Delegates", "Users who may log in as this user, with their own password.", add, table("Delegates", [
		["Delegate", (one) => one.address],
		["Since", (one) => time(one.created_us), "time"],
		actionsColumn((one) => action({ id: `remove-delegate-${one.address}`, label: "Remove", title: `Remove ${one.address}?`, method: "DELETE",
			url: urlOf(one.address), warning: "The delegate's sessions are closed.", done: "Removed the delegate." })),
	], await getList(path`/v1/users/${address}/delegates`, "delegates"), "There are no delegates."));
}

/** @param {string} address */
async function sharesPanel(address) {
	/** @param {string} grantee */
	const urlOf = (grantee) => path`/v1/users/${address}/shares/${grantee}`;
	const add = action({ id: "add-share", label: "Share this mailbox", method: "PUT", url: ({ grantee }) => urlOf(grantee),
		body: ({ access, sends }) => ({ access, send_as: sends === "yes" }), done: "Shared the mailbox.", fields: [
			{ name: "grantee", label: "User or group", type: "address", required: true },
			{ name: "access", label: "Access", choices: ["write", "read", "full"] },
			{ name: "sends", label: `May send as ${address}`, choices: ["no", "yes"] }] });
	return panel("Shared with", "Users and groups who see all present and future folders in their own mail program.", add, table("Shared with", [
		["User or group", (one) => one.grantee],
		["Access", (one) => one.access],
		["May send", (one) => (one.send_as ? "yes" : "no")],
		actionsColumn((one) => action({ id: `remove-share-${one.grantee}`, label: "Remove", title: `Remove ${one.grantee}?`, method: "DELETE",
			url: urlOf(one.grantee), warning: "This takes away their rights on every folder.", done: "Ended the sharing." })),
	], await getList(path`/v1/users/${address}/shares`, "shares"), "Nobody has the whole mailbox."));
}

/** @param {string} address */
async function sessionsPanel(address) {
	return panel("Sessions on this node", null, null, table("Sessions", [
		["Protocol", (session) => session.protocol],
		["From", (session) => session.peer],
		["TLS", (session) => (session.tls ? "yes" : "no")],
		["Since", (session) => time(session.since_us), "time"],
		actionsColumn(({ session }) => action({ id: `end-${session}`, label: "Disconnect", method: "DELETE", url: path`/v1/sessions/${session}`,
			warning: "The connection is closed at once.", done: "The session is being closed." })),
	], await getList(query("/v1/sessions", { address }), "sessions"), "The user is not connected."));
}

/** @param {string} address */
export const accessPanels = (address) => Promise.all([appPasswordsPanel(address), userTokensPanel(address), totpPanel(address), delegatesPanel(address), sharesPanel(address),
	may("GET", "/v1/sessions") && sessionsPanel(address)]);
