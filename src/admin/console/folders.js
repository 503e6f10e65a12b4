/* A user's folders, and the ACL of one. */

import { action } from "./action.js";
import { getList, path, query } from "./api.js";
import { make, panel } from "./dom.js";
import { count, size } from "./format.js";
import { follow } from "./progress.js";
import { hashOf } from "./router.js";
import { actionsColumn, table } from "./table.js";

/** @type {Record<string, string>} Letters of RFC 4314, and their names. */
const RIGHTS = { lrs: "read", lrswite: "write", lrswipkxtea: "full" };

/**
 * Mail programs can grant other letters, which stay a choice.
 * @type {(value: string) => import("./form.js").Field}
 */
const rightsField = (value) => ({ name: "rights", label: "Rights", value, choices: Object.entries({ ...RIGHTS, [value]: RIGHTS[value] ?? value }),
	help: "Write also lets them add, flag and delete mail. Full also lets them delete the folder and share it." });

/** @type {import("./form.js").Field} */
export const AGE_FIELD = { name: "days", label: "Older than (days)", type: "number", value: 30, required: true, attributes: { min: 1 } };

/** @type {(address: string, mailbox: string) => Promise<HTMLElement>} */
async function aclPanel(address, mailbox) {
	const url = query(path`/v1/users/${address}/acl`, { mailbox });
	const entries = await getList(url, "entries");
	const add = action({ id: "add-acl", label: "Share", title: `Share ${mailbox}`, primary: true, method: "PUT", url, done: "Saved the rights.",
		fields: [{ name: "identifier", label: "With", required: true, help: "A user, $group or anyone. A leading - denies the rights." }, rightsField("lrs")] });
	/** @param {{identifier: string, rights: string}} entry */
	const actions = ({ identifier, rights: value }) => [
		action({ id: `edit-acl-${identifier}`, label: "Edit", title: `Rights of ${identifier}`, submit: "Save", method: "PUT", url,
			fields: [rightsField(value)], body: (values) => ({ identifier, ...values }), done: "Saved the rights." }),
		action({ id: `remove-acl-${identifier}`, label: "Remove", title: `Remove ${identifier}?`, method: "PUT", url, body: () => ({ identifier, rights: "" }),
			warning: `This entry no longer applies to ${mailbox}.`, done: "Removed the entry." }),
	];
	return panel(`Sharing of ${mailbox}`, null, [make("a", { class: "button", href: hashOf(["users", address, "folders"]) }, "All folders"), add], table("ACL", [
		["Who", (entry) => entry.identifier],
		["Rights", (entry) => RIGHTS[entry.rights] ?? make("code", {}, entry.rights)],
		actionsColumn((entry) => (entry === entries[0] ? "owner" : actions(entry))),
	], entries));
}

/** @type {(address: string, folder: any) => unknown[]} */
function actionsOf(address, { path: mailbox, messages }) {
	const url = path`/v1/users/${address}`;
	/** @param {(held: string) => string} warningOf Mail may have arrived since the page was drawn, so a click counts it again. */
	const counting = (warningOf) => ({ warning: warningOf(count(messages, "message")), prepare: async () => {
		const folder = (await getList(`${url}/folders`, "folders")).find((one) => one.path === mailbox);
		return { warning: warningOf(count(folder?.messages ?? 0, "message")) };
	} });
	return [
		make("a", { id: `acl-${mailbox}`, class: "button", href: hashOf(["users", address, "folders"], { acl: mailbox }) }, "Sharing"),
		action({ id: `expire-${mailbox}`, label: "Expire", title: `Expire old mail in ${mailbox}`, method: "POST", url: `${url}/expire`, fields: [AGE_FIELD],
			warning: "This deletes the mail that has been in the folder for longer.", body: ({ days }) => ({ mailbox, older_than_s: days * 86400 }),
			done: (task) => follow(`Expiring mail in ${mailbox}`, task.id) }),
		action({ id: `empty-${mailbox}`, label: "Empty", title: `Empty ${mailbox}?`, method: "DELETE", url: query(`${url}/messages`, { mailbox }),
			...counting((held) => `This deletes ${held}.`), done: ({ deleted }) => `Deleted ${count(deleted, "message")}.` }),
		mailbox !== "INBOX" && action({ id: `remove-folder-${mailbox}`, label: "Remove", title: `Remove ${mailbox}?`, method: "DELETE",
			url: query(`${url}/folders`, { path: mailbox }), ...counting((held) => `This removes the folder and its ${held}.`), done: `Removed ${mailbox}.` }),
	];
}

/** @type {(address: string, route: import("./router.js").Route) => Promise<HTMLElement>} */
export async function foldersPanel(address, { filter }) {
	if (filter.acl)
		return aclPanel(address, filter.acl);
	const url = path`/v1/users/${address}/folders`;
	const add = action({ id: "add-folder", label: "Add folder", primary: true, method: "POST", url,
		fields: [{ name: "path", label: "Name", required: true, help: "Separate levels with /." }], done: (folder) => `Added ${folder.path}.` });
	return panel("Folders", null, add, table("Folders", [
		["Folder", (folder) => folder.path],
		["Messages", (folder) => folder.messages, "number"],
		["Unseen", (folder) => folder.unseen, "number"],
		["Size", (folder) => size(folder.bytes), "number"],
		actionsColumn((folder) => actionsOf(address, folder)),
	], await getList(url, "folders")));
}
