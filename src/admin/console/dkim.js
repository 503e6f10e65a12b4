/* A domain's DKIM keys. */

import { action } from "./action.js";
import { getList, path, query } from "./api.js";
import { badge, panel, twoLines } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, table } from "./table.js";

/** @type {Record<string, string>} */
const TONES = { active: "well", pending: "busy" };

/** @type {(keys: string, key: any) => unknown[]} */
function actionsOf(keys, { selector, state }) {
	const url = keys + path`/${selector}`;
	if (state === "active")
		return [action({ id: `retire-${selector}`, label: "Retire", title: `Retire ${selector}?`, method: "POST", url: `${url}/retire`,
			warning: "Mail is no longer signed with this key.", done: "Retired the key." })];
	return [
		action({ id: `activate-${selector}`, label: "Activate", title: `Activate ${selector}?`, method: "POST", url: ({ force }) => query(`${url}/activate`, { force }),
			fields: [{ name: "force", label: "Even if DNS lacks the key", type: "checkbox" }], body: () => undefined,
			note: "Publish its DNS record first. The active key of the same algorithm is retired.", done: "Activated the key." }),
		action({ id: `delete-${selector}`, label: "Delete", title: `Delete ${selector}?`, method: "DELETE", url,
			warning: "The private key cannot be recovered.", done: "Deleted the key." }),
	];
}

/** @param {string} domainUrl */
export async function dkimPanel(domainUrl) {
	const url = `${domainUrl}/dkim`;
	const done = (/** @type {any} */ key) => `The key ${key.selector} is ${key.state}. The DNS tab has its record.`;
	return panel("DKIM keys", "A domain's first key is active at once. Later keys wait until you activate them.", [
		action({ id: "rotate-keys", label: "Rotate keys", submit: "Rotate", method: "POST", url: `${url}-rotation`, fields: [],
			note: "Each active key gets a successor, which signs once DNS has shown it for a day.", done: "Publish the new records from the DNS tab." }),
		action({ id: "import-key", label: "Import key", submit: "Import", method: "POST", url, done, fields: [
			{ name: "selector", label: "Selector", required: true },
			{ name: "private_key", label: "Private key", type: "textarea", required: true, help: "In PEM format, unencrypted." },
		] }),
		action({ id: "generate-key", label: "Generate key", submit: "Generate", primary: true, method: "POST", url, done, fields: [
			{ name: "algorithm", label: "Algorithm", choices: [["rsa", "RSA, 2048 bits"], ["ed25519", "Ed25519"]] },
			{ name: "selector", label: "Selector", help: "If it is empty, the server chooses one." },
		] }),
	], table("DKIM keys", [
		["Selector", (key) => key.selector],
		["Algorithm", (key) => `${key.algorithm}, ${key.bits} bits`],
		["State", (key) => twoLines(badge(key.state, TONES[key.state]), key.rotating && `signs after a day in DNS; ${key.published_us ? `found ${time(key.published_us)}` : "not found yet"}`)],
		["Since", (key) => time(key.changed_us), "time"],
		actionsColumn((key) => actionsOf(url, key)),
	], await getList(url, "keys"), "There are no keys, so mail is not signed."));
}
