/* Deleted mail that can still be restored. */

import { action } from "./action.js";
import { Problem, ask, caller, download, get, isRestricted, may, path, query } from "./api.js";
import { badge, heading, make, panel, twoLines } from "./dom.js";
import { applyFilter, filterForm } from "./form.js";
import { count, size, time } from "./format.js";
import { follow } from "./progress.js";
import { actionsColumn, table } from "./table.js";
import { t } from "./texts.js";

const SHOWN_MAX = 200;
const READ_MAX = 1000;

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

const FOLDER_FIELD = { name: "mailbox", label: "Folder", help: "If it is empty, each message returns to the folder that it was deleted from." };

/** @param {import("./form.js").Values} filter The final slash includes the subfolders. */
const selectionOf = (filter) => ({ mailbox: filter.mailbox?.replace(/\/?$/, "/"),
	terms: ["subject", "from"].filter((name) => filter[name]).map((name) => `${name}:${filter[name]}`).join("\n") });

/** @param {import("./form.js").Values} filter */
function inWords({ subject, from, mailbox }) {
	const parts = [subject && `the subject has “${subject}”`, from && `the sender has “${from}”`, mailbox && `the folder is ${mailbox} or below it`].filter(Boolean);
	return parts.length ? `Filter: ${parts.join(", and ")}.` : "No filter is set, so this restores all deleted mail.";
}

/** @type {(account: string, selection: object) => Promise<any[]>} */
async function findAll(account, selection) {
	const found = [];
	for (let after = "start"; after;) {
		const answer = await get(query(path`/v1/users/${account}/vault`, { ...selection, limit: READ_MAX, after }));
		found.push(...answer.messages.filter((/** @type {any} */ message) => !message.unreadable));
		after = answer.next;
	}
	return found;
}

/**
 * Users may not start tasks, so the page restores the messages one by one. After a failure, another attempt continues where it stopped.
 * @type {(account: string, messages: any[]) => Partial<import("./action.js").Action>}
 */
function oneByOne(account, messages) {
	let restored = 0;
	return { done: `Restored ${count(messages.length, "message")}.`, run: async ({ mailbox }, progress) => {
		for (const { id, mailbox: former } of messages.slice(restored)) {
			progress(`Restored ${restored} of ${count(messages.length, "message")}.`, restored, messages.length);
			await ask("POST", path`/v1/users/${account}/vault/${id}/restore`, { mailbox: mailbox ?? (former || "INBOX") });
			restored++;
		}
	} };
}

/** @param {string} shown The account. The filter may name another one by now. */
const restoreAll = (shown) => action({ id: "restore-all", label: "Restore all", submit: "Restore", method: "POST", url: path`/v1/users/${shown}/vault/*/restore`,
	done: (task) => follow("Restoring deleted mail", task.id), prepare: async () => {
		const { account = shown, ...filter } = await applyFilter();
		const messages = await findAll(account, selectionOf(filter));
		if (!messages.length)
			throw new Problem(0, "No deleted mail matches.");
		const newest = messages.reduce((most, message) => Math.max(most, message.deleted_us), 0);
		const url = query(path`/v1/users/${account}/restore-vault`, { ...selectionOf(filter), until_us: newest + 1 });
		return { title: `Restore ${count(messages.length, "message")} of ${account}`, note: inWords(filter), fields: [FOLDER_FIELD, ...targetFields(account)],
			...may("POST", url) ? { url } : oneByOne(account, messages) };
	} });

/** @type {(account: string, route: import("./router.js").Route, fields?: import("./form.js").Field[]) => Promise<HTMLElement>} */
export async function vaultPanel(account, { filter }, fields = []) {
	const { messages, has_more: hasMore } = await get(query(path`/v1/users/${account}/vault`, { ...selectionOf(filter), limit: SHOWN_MAX }));
	return panel(fields.length ? account : "Deleted mail", "Deleted messages can be restored for a limited time.", messages.length > 0 && restoreAll(account),
		filterForm("vault", [...fields, { name: "subject", label: "Subject" }, { name: "from", label: "Sender", type: "address" }, { name: "mailbox", label: "Folder" }], "Search"),
		table("Deleted mail", [
			["Message", (message) => twoLines(message.subject || t("(no subject)"), message.from)],
			["Folder", (message) => message.mailbox],
			["Deleted", (message) => time(message.deleted_us), "time"],
			["Size", (message) => size(message.bytes), "number"],
			actionsColumn((message) => actionsOf(account, message)),
		], messages, "No deleted mail was found."),
		hasMore && make("p", { class: "note" }, t(`These are the ${SHOWN_MAX} most recently deleted messages. Search to find others.`)));
}

/** @type {import("./router.js").View} */
export async function vaultView(route) {
	const { account } = route.filter;
	const field = { name: "account", label: "Address or account id", type: "address", required: true };
	const title = heading("Deleted mail", "The mail of a removed user is found by the account id.");
	const choice = filterForm("vault", [field], "Search");
	if (!account)
		return [title, choice];
	return [title, await vaultPanel(account, route, [field]).catch((problem) =>
		(problem.status === 401 ? Promise.reject(problem) : [choice, make("p", { class: "problem", role: "alert" }, problem.message)]))];
}
