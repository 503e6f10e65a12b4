/* The denied and the allowed senders of the server, a domain or a user. */

import { action } from "./action.js";
import { caller, getList, path } from "./api.js";
import { heading, panel } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, table } from "./table.js";
import { t } from "./texts.js";

export const ALLOW_NOTE = "It lifts only the spam verdict, and only if SPF or DKIM vouches for the From address.";
const LISTS = [
	{ route: "drop-list", id: "sender", verb: "Deny", state: "Denied", note: "Their mail is refused at once, unless a server rule with the condition drop_list decides otherwise.",
		ownNote: "Their mail to you is refused, or goes to Junk." },
	{ route: "allow-list", id: "allowed", verb: "Allow", state: "Allowed", note: ALLOW_NOTE,
		ownNote: "Their mail is not treated as spam, if it provably comes from them." },
];

/** @type {(list: typeof LISTS[0], ownerUrl: string, whom: string) => Promise<HTMLElement>} */
async function listPanel({ route, id, verb, state, note, ownNote }, ownerUrl, whom) {
	/** @param {import("./form.js").Values} entry */
	const urlOf = ({ sender }) => ownerUrl + path`/${route}/${sender}`;
	const add = action({ id: `add-${id}`, label: `${verb} a sender`, submit: verb, method: "PUT", url: urlOf, body: () => undefined,
		fields: [{ name: "sender", label: "Address or domain", type: "address", required: true }], done: "Added the sender." });
	return panel(`${state} senders`, caller.role === "user" ? ownNote : `For mail to ${whom}. ${note}`, add, table(`${state} senders`, [
		["Sender", (entry) => entry.sender],
		["Type", (entry) => t(entry.type)],
		["Added", (entry) => time(entry.changed_us), "time"],
		actionsColumn((entry) => action({ id: `remove-${id}-${entry.sender}`, label: "Remove", title: `Remove ${entry.sender}?`, method: "DELETE",
			url: urlOf(entry), warning: "This list no longer applies to the sender.", done: "Removed the sender." })),
	], await getList(`${ownerUrl}/${route}`, "senders"), `No sender is ${state.toLowerCase()}.`));
}

/** @type {(ownerUrl: string, whom: string) => Promise<HTMLElement[]>} */
export const senderListPanels = (ownerUrl, whom) => Promise.all(LISTS.map((list) => listPanel(list, ownerUrl, whom)));

/** @type {import("./router.js").View} */
export const dropListView = async () =>
	[heading("Senders", "Each domain and each user also has lists of its own."), await senderListPanels("/v1", "any recipient")];
