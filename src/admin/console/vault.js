/* Deleted mail that can still be restored. */

import { action } from "./action.js";
import { ask, caller, download, get, isRestricted, may, path, query } from "./api.js";
import { badge, heading, make, panel, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { count, size, time } from "./format.js";
import { follow } from "./progress.js";
import { actionsColumn, table } from "./table.js";

const SHOWN_MAX = 200;

/**
 * Only administrators may restore into another account. An account id has no user to default to.
 * @type {(account: string) => import("./form.js").Field[]}
 */
const targetFields = (account) => (caller.role === "user" ? []
	: [{ name: "to", label: "Into the account of", value: account.includes("@") ? account : "", required: true }]);

/** @type {(account: string, message: any) => unknown[]} */
function actionsOf(account, { id, subject, mailbox, unreadable }) {
	const url = path`/v1/users/${account}/vault/${id}`;
	const name = subject ? `“${subject}”` : "the message";
	return [
		unreadable ? badge("unreadable", "wrong") : action({ id: `restore-${id}`, label: "Restore", title: `Restore ${name}`, method: "POST", url: `${url}/restore`,
			fields: [{ name: "mailbox", label: "Folder", value: mailbox || "INBOX", required: true }, ...targetFields(account)],
			done: (restored) => `Restored the message to ${restored.mailbox}.` }),
		!unreadable && action({ id: `download-${id}`, label: "Download", method: "GET", url, run: () => download(url, `${id}.eml`), done: String }),
		(account.includes("@") || !isRestricted()) && action({ id: `purge-${id}`, label: "Purge", title: `Purge ${name}?`, method: "DELETE", url,
			warning: "Nobody can restore the message afterwards.", done: "Purged the message." }),
	];
}

/**
 * Users may not start tasks, so the page restores the listed messages one by one.
 * @type {(account: string, messages: any[]) => ?HTMLElement}
 */
function restoreListed(account, messages) {
	const readable = messages.filter((message) => !message.unreadable);
	const total = readable.length;
	const bar = make("progress", { max: total, value: 0, "aria-label": "Progress" });
	/* After a failure, another attempt continues with the message that failed. */
	const run = async (/** @type {import("./form.js").Values} */ { mailbox }) => {
		document.querySelector("dialog form")?.before(bar);
		for (; readable.length; readable.shift(), bar.value++)
			await ask("POST", path`/v1/users/${account}/vault/${readable[0].id}/restore`, { mailbox: mailbox ?? (readable[0].mailbox || "INBOX") });
	};
	return action({ id: "restore-all", label: "Restore all shown", title: `Restore ${count(total, "message")}`, submit: "Restore", method: "POST",
		url: path`/v1/users/${account}/vault/*/restore`, fields: [FOLDER_FIELD], run, done: `Restored ${count(total, "message")}.` });
}

const FOLDER_FIELD = { name: "mailbox", label: "Folder", help: "If it is empty, each message returns to the folder that it was deleted from." };

/** @type {(account: string, route: import("./router.js").Route, fields?: import("./form.js").Field[]) => Promise<HTMLElement>} */
export async function vaultPanel(account, { filter }, fields = []) {
	const terms = ["subject", "from"].filter((name) => filter[name]).map((name) => `${name}:${filter[name]}`).join("\n");
	const selection = { terms, mailbox: filter.mailbox };
	const { messages, has_more: hasMore } = await get(query(path`/v1/users/${account}/vault`, { ...selection, limit: SHOWN_MAX }));
	const url = query(path`/v1/users/${account}/restore-vault`, selection);
	const all = !may("POST", url) ? restoreListed(account, messages)
		: action({ id: "restore-all", label: "Restore all", title: "Restore all matching mail", submit: "Restore", method: "POST", url,
			fields: [FOLDER_FIELD, ...targetFields(account)], done: (task) => follow("Restoring deleted mail", task.id) });
	return panel(fields.length ? account : "Deleted mail", "Deleted messages can be restored for a limited time.", messages.length > 0 && all,
		filterForm("vault", [...fields, { name: "subject", label: "Subject" }, { name: "from", label: "Sender" }, { name: "mailbox", label: "Folder" }], "Search"),
		table("Deleted mail", [
			["Message", (message) => twoLines(message.subject || "(no subject)", message.from)],
			["Folder", (message) => message.mailbox],
			["Deleted", (message) => time(message.deleted_us), "time"],
			["Size", (message) => size(message.bytes), "number"],
			actionsColumn((message) => actionsOf(account, message)),
		], messages, "No deleted mail was found."),
		hasMore && make("p", { class: "note" }, `These are the ${SHOWN_MAX} most recently deleted messages. Search to find others.`));
}

/** @type {import("./router.js").View} */
export async function vaultView(route) {
	const { account } = route.filter;
	const field = { name: "account", label: "Address or account id", required: true };
	const title = heading("Deleted mail", "The mail of a removed user is found by the account id.");
	const choice = filterForm("vault", [field], "Search");
	if (!account)
		return [title, choice];
	return [title, await vaultPanel(account, route, [field]).catch((problem) =>
		(problem.status === 401 ? Promise.reject(problem) : [choice, make("p", { class: "problem", role: "alert" }, problem.message)]))];
}
