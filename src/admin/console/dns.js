/* The DNS records that a domain should publish, and whether it does. */

import { get, isRestricted, path } from "./api.js";
import { badge, copyable, fill, make, panel, twoLines } from "./dom.js";
import { refresh } from "./router.js";
import { table } from "./table.js";

/** @type {Record<string, string>} */
const TONES = { ok: "well", missing: "wrong", different: "look", lookup_failed: "look" };

/** @param {string} status */
const wordsOf = (status) => status.replace("_", " ");

/** @type {(checked: any) => any[]} PTR records are the provider's, so a customer does not see them. */
const withReverse = ({ records, reverse }) => [...records, ...reverse && !isRestricted() ? [{ ...reverse, purpose: "ptr", value: reverse.name }] : []];

/** @param {string} domain */
export async function dnsFaults(domain) {
	const checked = await get(path`/v1/domains/${domain}/dns/check`);
	const wrong = withReverse(checked).filter(({ status }) => status !== "ok");
	return { signs: checked.signs, wrong: wrong.map(({ purpose, status }) => ({ status, text: `${purpose.toUpperCase()} ${wordsOf(status)}` })) };
}

/**
 * One badge for each kind of record that is not in order.
 * @param {string} domain
 */
export async function dnsSummary(domain) {
	try {
		const { wrong: faults, signs } = await dnsFaults(domain);
		const wrong = faults.map(({ text, status }) => badge(text, TONES[status]));
		return make("div", { class: "badges" }, wrong.length ? wrong : badge("ok", "well"), !signs && badge("no DKIM key", "look"));
	} catch (problem) {
		return twoLines(badge("not checked", "look"), /** @type {Error} */ (problem).message);
	}
}

/** @type {(records: any[], otherwise: string) => HTMLElement} */
const recordsTable = (records, otherwise) => table("DNS records", [
	["Record", (record) => twoLines(record.purpose.toUpperCase(), record.type
		? [`${record.type} record of`, copyable(`name-${records.indexOf(record)}`, record.name)] : "Set by the provider of the server's addresses"), "wide"],
	["Value", (record) => copyable(`record-${records.indexOf(record)}`, record.value)],
	["Status", ({ status, explanation }) => (status ? twoLines(badge(wordsOf(status), TONES[status]), explanation) : badge(otherwise)), "wide"],
], records);

/**
 * The records appear at once, and their status when the check ends.
 * @param {string} url Of the domain.
 */
export async function dnsPanel(url) {
	const { records, optional, signs } = await get(`${url}/dns`);
	const place = make("div", {}, recordsTable(records, "checking…"));
	get(`${url}/dns/check`).then((checked) => fill(place, checked.hosted && make("p", { class: "note" }, `Not finished: ${checked.hosted.explanation}.`),
		recordsTable(withReverse(checked), "")),
		(problem) => fill(place, make("p", { class: "problem" }, problem.message), recordsTable(records, "not checked")));
	return [panel("DNS records", `Publish these records at the domain's DNS provider.${signs ? "" : " The domain has no active DKIM key, so its mail is not signed."}`,
		make("button", { type: "button", id: "check-dns", onclick: () => refresh() }, "Check again"), place),
	panel("Optional records", "They let mail programs find their settings, and other servers enforce TLS and report on it.", null,
		make("div", { class: "lines" }, copyable("optional-records", optional.join("\n"))))];
}
