/* One user: the account, and tabs for everything that belongs to it. */

import { accessPanels } from "./access.js";
import { action } from "./action.js";
import { get, getList, may, path, protect, query } from "./api.js";
import { phoneAction } from "./client_setup.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, copyable, facts, heading, make, meter, panel, shortList } from "./dom.js";
import { senderListPanels } from "./drop_list.js";
import { foldersPanel } from "./folders.js";
import { count, quota, size, time } from "./format.js";
import { forwardPanel } from "./forward.js";
import { identitiesPanel } from "./identities.js";
import { inviteAction } from "./invite.js";
import { leaverAction, lockdownAction } from "./leaver.js";
import { journalPanel } from "./journal.js";
import { quotaAction } from "./quotas.js";
import { recoveryPanel } from "./recovery.js";
import { go, hashOf, link, tabs } from "./router.js";
import { scheduledPanel } from "./scheduled.js";
import { table } from "./table.js";
import { throwawaysPanel } from "./throwaways.js";
import { summaryOf, summaryPanels } from "./user_summary.js";
import { vacationPanel } from "./vacation.js";
import { vaultPanel } from "./vault.js";

export const PASSWORD_FIELD = { name: "password", label: "Password", type: "password", required: true, attributes: { autocomplete: "new-password" } };

/** @param {any} user */
export const loginState = ({ enabled, has_left: hasLeft, locked_down: isLockedDown }) =>
	(enabled ? badge("enabled", "well") : badge(hasLeft ? "has left" : isLockedDown ? "locked down" : "disabled", "look"));

/** @type {(ways: {kind: string, name: string}[], kind: string) => HTMLElement | string} */
function namesOf(ways, kind) {
	const names = ways.filter((way) => way.kind === kind).map(({ name }) => name);
	return names.length ? shortList(names) : "none";
}

/** @type {(user: any, url: string, summary: any) => HTMLElement} */
function accountPanel(user, url, summary) {
	const { address, created_us: created, home, read_only: isReadOnly } = user;
	return panel("Account", null, [
		action({ id: "set-password", label: "Set password", note: "The user's sessions are closed. App passwords keep working; revoke them under Access.", method: "PUT", url: `${url}/password`,
			fields: [PASSWORD_FIELD], done: "The password has been set." }),
		!user.protected && inviteAction(address),
		summary?.ways.some((/** @type {any} */ way) => way.text.startsWith("the invitation"))
			&& action({ id: "uninvite", label: "Revoke invitation", method: "DELETE", url: `${url}/invitation`, done: "Revoked the invitation." }),
		phoneAction(address),
		action({ id: "rename", label: "Rename", title: `Rename ${address}`, note: "The old address becomes an alias.", method: "POST", url: `${url}/rename`,
			fields: [{ name: "to", label: "New address", value: address, required: true }], done: (_, { to }) => {
				go(hashOf(["users", to]));
				return `Renamed ${address} to ${to}.`;
			} }),
		action({ id: "test-mail", label: "Send test mail", submit: "Send", method: "POST", url: `${url}/test-mail`,
			fields: [{ name: "to", label: "Recipient", type: "address", value: address, required: true }], done: ({ id }) => {
				openDialog("The test mail was accepted", make("p", {}, "Its id is:"), copyable("mail", id), buttons(may("GET", "/v1/trace/*") &&
					make("a", { id: "trace-mail", class: "button", href: hashOf(["trace"], { id }) }, "Trace it"), closeButton("Close")));
			} }),
		home && action({ id: "move", label: "Move", title: `Move ${address} to another data centre`, method: "POST", url: `${url}/move`,
			fields: [{ name: "to", label: "New home", required: true }], done: "Moved the account." }),
	], facts(
		summary && ["Name", summary.name || "none"],
		summary && ["Groups", user.has_left ? "none; they skip a user who has left" : namesOf(summary.ways, "group")],
		summary && ["Aliases", namesOf(summary.ways, "alias")],
		["Login", loginState(user)],
		["Created", time(created)],
		home && ["Home", [home, " ", isReadOnly && badge("read-only", "look")]]));
}

/** @type {(user: any, url: string) => HTMLElement} */
function storagePanel({ address, account, used, limit, quota: own }, url) {
	const share = Math.max(limit.bytes && used.bytes / limit.bytes, limit.count && used.count / limit.count);
	return panel("Storage", null, [
		quotaAction("set-quota", `Quota of ${address}`, `${url}/quota`, async () => (await get(url)).quota),
		action({ id: "solve", label: "Repair", method: "POST", url: `${url}/solve`,
			done: (report) => `${count(report.checked, "row")} checked, ${report.fixed + report.maps_fixed} repaired.` }),
	], facts(
		["In use", [`${size(used.bytes)}, ${count(used.count, "message")}`, Boolean(limit.bytes || limit.count) && meter(Math.round(100 * share))]],
		["Quota in force", quota(limit, "unlimited")],
		["Own quota", quota(own, "none; the default applies")],
		["Account id", make("code", {}, account)]));
}

/** @param {string} url */
async function locksPanel(url) {
	const locks = may("GET", `${url}/locks`) ? await getList(`${url}/locks`, "locks") : [];
	const unlock = action({ id: "unlock", label: "Unlock", method: "DELETE", url: (values) => query(`${url}/locks`, values), done: "Unlocked the user.",
		fields: [{ name: "client_address", label: "The user's IP address", help: "Optional. The failures of others then no longer keep the user out there." }] });
	return locks.length > 0 && panel("Locked out", "This node has seen too many wrong passwords.", unlock, table("Locks", [
		["From", (lock) => (lock.client_address === "*" ? "every new address" : lock.client_address)],
		["Limit", (lock) => lock.limit],
		["Next attempt", (lock) => `in ${count(lock.seconds, "second")}`],
	], locks));
}

/** @type {(address: string, url: string) => Promise<HTMLElement | false>} */
async function brakePanel(address, url) {
	const brake = may("GET", `${url}/brake`) ? await get(`${url}/brake`) : {};
	const release = action({ id: "release-brake", label: "Release", method: "DELETE", url: `${url}/brake`, done: "Released the mail.",
		warning: `This sends all held mail of ${address}. If the user has not written it, choose "Password stolen" instead.` });
	return Boolean(brake.held) && panel("Mail is held", "This login has sent like a thief, so its mail to other servers waits in the queue.", release,
		facts(["Since", time(brake.since_us)], ["Reason", brake.reason]));
}

/** @type {(title: string, items?: string[]) => unknown} */
const listOf = (title, items = []) => items.length > 0 && [make("p", {}, title), make("ul", {}, items.map((item) => make("li", {}, item)))];

/** @type {(address: string, answer: any) => void} */
function showRemoval(address, answer) {
	go("#users");
	openDialog(`Removed ${address}`, make("p", {}, "While the deleted mail is kept, this account id finds it:"), copyable("account", answer.account),
		listOf("These users no longer forward to it. Give any leaver among them a new forward:", answer.removed_from_forwards),
		listOf("These aliases were removed:", answer.removed_aliases), listOf("These still name the address:", answer.still_named_by),
		answer.acl_failures > 0 && make("p", { class: "problem" }, `The ACLs of ${count(answer.acl_failures, "account")} still name the user. Those entries grant nothing.`),
		buttons(closeButton("Close")));
}

/** @type {(address: string, url: string) => ?HTMLElement} */
const removeAction = (address, url) => action({ id: "remove-user", label: "Remove user", method: "DELETE", url, typed: address,
	warning: `This removes ${address} with all mail, and aliases that lead only to this user.`, done: (answer) => showRemoval(address, answer),
	prepare: async () => {
		/* An account that is damaged or partly removed has no summary, and must still be removable. */
		const details = await summaryOf(address).then(({ ways }) => listOf("Nobody takes over what this user receives, which may be the mail of a leaver:",
			ways.filter((/** @type {any} */ way) => ["alias", "group"].includes(way.kind)).map((/** @type {any} */ way) => way.text)),
		(problem) => make("p", { class: "problem" }, `It is not known whose mail this user receives. ${problem.message}`));
		return { details };
	} });

/** @type {(user: any, url: string) => ?HTMLElement} */
function enableAction({ address, enabled }, url) {
	const ifEnabled = `The sessions of ${address} are closed. The account keeps its mail. Queued mail and outside forwards may be held.`;
	const ifLeft = `${address} has left. This ends the forward or the refusal of new mail, and the access that a colleague was given. `
		+ "Groups deliver to the user again. The old password no longer works, so set a new one.";
	return action({ id: "enable", label: enabled ? "Disable login" : "Enable login", method: "POST", url: `${url}/${enabled ? "disable" : "enable"}`,
		warning: enabled ? ifEnabled : undefined, prepare: async () => (enabled || !(await get(url)).has_left ? {} : { warning: ifLeft }),
		done: enabled ? "Login disabled." : ({ remaining_shares: shares }) =>
			`Login enabled.${shares?.length ? ` Folders are still shared with ${shares.join(", ")}.` : ""}` });
}

/** @type {import("./router.js").View} */
export async function userView(route) {
	const user = await get(path`/v1/users/${route.parts[1]}`);
	const { address } = user;
	const url = path`/v1/users/${address}`;
	protect(user.protected ? url : "");
	return [make("p", { class: "back" }, link("Users", "users")), heading(address, user.protected && "Only your provider can change this user.",
		enableAction(user, url), lockdownAction(address), leaverAction(address), removeAction(address, url)), await tabs(route, [
		["account", "Account", async () => {
			const summary = await summaryOf(address);
			return [await brakePanel(address, url), await locksPanel(url), accountPanel(user, url, summary), storagePanel(user, url), summaryPanels(summary)];
		}],
		["folders", "Folders", () => foldersPanel(address, route)],
		["delivery", "Delivery", () => Promise.all([forwardPanel(address), vacationPanel(address), senderListPanels(url, "this user"), throwawaysPanel(address)])],
		may("GET", `${url}/scheduled`) && ["scheduled", "Scheduled mail", () => scheduledPanel(address)],
		["identities", "Identities", () => identitiesPanel(address)],
		["access", "Access", () => Promise.all([accessPanels(address), recoveryPanel(address)])],
		may("GET", `${url}/journal`) && ["journal", "Activity", () => journalPanel(address, route)],
		may("GET", `${url}/vault`) && ["vault", "Deleted mail", () => vaultPanel(address, route)],
	])];
}
