/* What other servers have reported on a domain. */

import { get, getList } from "./api.js";
import { badge, make, panel, shortList } from "./dom.js";
import { table } from "./table.js";

/** @type {(first: string, last: string) => import("./table.js").Column[]} */
const columns = (first, last) => [
	[first, (one) => one.source],
	["Passed", (one) => one.passed.toLocaleString("en"), "number"],
	["Failed", (one) => (one.failed ? badge(one.failed.toLocaleString("en"), "wrong") : 0), "number"],
	[last, (one) => one.detail || "–"],
	["Reported by", (one) => shortList(one.reporters)],
];

/** @param {string} url Of the domain. */
export async function reportPanels(url) {
	const sources = await getList(`${url}/reports`, "sources");
	const none = "No report has arrived. The domain's DNS records ask for them.";
	return [
		panel("Who sends in this domain's name", "From the DMARC reports of the last 30 days. A source that fails is a forger, a forwarder, or a service that your SPF and DKIM records leave out.",
			null, table("DMARC reports", columns("Source", "Results"), sources.filter(({ kind }) => kind === "dmarc"), none)),
		panel("TLS to this domain", "From the TLS reports of the last 30 days.", null,
			table("TLS reports", columns("Sender", "Failure"), sources.filter(({ kind }) => kind === "tls"), none)),
	];
}

/** @param {string} url Of the domain. */
export async function diagnosisPanel(url) {
	const { cause, findings, unchecked } = await get(`${url}/diagnosis`);
	return panel("Why mail may not arrive", "From DNS, block lists, reports and the refusals of the last 7 days. Anyone can forge a report.", null,
		make("p", { id: "cause" }, cause ? `The likeliest cause: ${cause}` : "No cause was found."),
		findings.length > 0 && table("Findings", [["Source", (one) => one.source.replace("_", " ")], ["Finding", (one) => one.text, "wide"]], findings),
		unchecked.map((/** @type {string} */ text) => make("p", {}, badge("not checked", "look"), " ", text)));
}
