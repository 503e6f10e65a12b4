/* A user's sending identities. */

import { action, changesTo } from "./action.js";
import { getList, path } from "./api.js";
import { badge, make, panel } from "./dom.js";
import { actionsColumn, table } from "./table.js";

/** @type {(identity: any) => import("./form.js").Field[]} */
const fieldsOf = (identity) => [
	{ name: "name", label: "Name", value: identity.name },
	{ name: "text_signature", label: "Signature", type: "textarea", value: identity.text_signature },
	{ name: "html_signature", label: "Signature as HTML", type: "textarea", value: identity.html_signature },
];

/** @type {(url: string, identity: any) => unknown[]} */
const actionsOf = (url, identity) => [
	action({ id: `edit-${identity.id}`, label: "Edit", title: `Identity ${identity.email}`, submit: "Save", method: "PUT", url, fields: fieldsOf(identity),
		body: changesTo(identity, ""), done: "Saved the identity." }),
	!identity.default && action({ id: `remove-${identity.id}`, label: "Remove", title: `Remove ${identity.email}?`, method: "DELETE", url,
		warning: "The identity's name and signatures are lost.", done: "Removed the identity." }),
];

/** @param {string} address */
export async function identitiesPanel(address) {
	const url = path`/v1/users/${address}/identities`;
	const add = action({ id: "add-identity", label: "Add identity", primary: true, method: "POST", url, done: "Added the identity.",
		fields: [{ name: "email", label: "Address", value: address, required: true, help: "The user's address or one of its aliases." }, ...fieldsOf({})] });
	return panel("Identities", "The senders that JMAP clients offer.", add, table("Identities", [
		["Address", (identity) => make("div", {}, identity.email, " ", identity.default && badge("default"))],
		["Name", (identity) => identity.name || "–"],
		["Signature", (identity) => make("div", { class: "lines" }, identity.text_signature || "–")],
		actionsColumn((identity) => actionsOf(`${url}/${identity.id}`, identity)),
	], await getList(url, "identities")));
}
