/* One domain: its tabs, quotas and address rewriting. */

import { action } from "./action.js";
import { get, getList, getOrNull, may, path, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { dkimPanel } from "./dkim.js";
import { dlpPanel } from "./dlp.js";
import { dnsPanel } from "./dns.js";
import { buttons, copyable, facts, heading, make, panel } from "./dom.js";
import { importPanel } from "./domain_import.js";
import { senderListPanels } from "./drop_list.js";
import { quota } from "./format.js";
import { twoStepPanel } from "./invite.js";
import { quotaAction } from "./quotas.js";
import { diagnosisPanel, reportPanels } from "./reports.js";
import { go, link, tabs } from "./router.js";
import { actionsColumn, table } from "./table.js";

/** @type {(domain: any, url: string) => Promise<HTMLElement>} */
async function quotasPanel(domain, url) {
	const cap = await get(`${url}/quota-cap`);
	return panel("Quotas", "The cap is the highest quota that this domain's administrators may grant. Its tenant's cap applies too.", [
		quotaAction("set-quota", `Quota of each user in ${domain.name}`, `${url}/quota`, async () => (await get(url)).quota),
		quotaAction("set-cap", `Quota cap of ${domain.name}`, `${url}/quota-cap`, () => get(`${url}/quota-cap`), "Set cap", "An empty field means no cap."),
	], facts(["Quota per user", quota(domain.quota, "none; the server's default applies")], ["Cap", quota(cap, "none")]));
}

/** @param {string} url */
async function aliasPanel(url) {
	const alias = await getOrNull(url);
	return panel("Domain alias", "Mail for an alias domain goes to the same names in another domain.", [
		alias && action({ id: "remove-alias", label: "End alias", method: "DELETE", url, warning: `Mail no longer goes to ${alias.target}.`, done: "Ended the alias." }),
		action({ id: "set-alias", label: "Set alias", submit: "Save", method: "PUT", url,
			fields: [{ name: "target", label: "Alias of", value: alias?.target, required: true }], done: "Saved the alias." }),
	], facts(["Alias of", alias?.target ?? "–"]));
}

/** @param {string} url */
async function patternsPanel(url) {
	const add = action({ id: "add-pattern", label: "Add pattern", method: "PUT", url, done: "Saved the pattern.", fields: [
		{ name: "pattern", label: "Pattern", required: true, help: "A regular expression for the whole local part." },
		{ name: "target", label: "Target", required: true, help: "An address with $1 to $9, or error: and a reply." },
	] });
	return panel("Address patterns", "They are tried in this order.", add, table("Address patterns", [
		["Pattern", ({ pattern }) => make("code", {}, pattern)],
		["Target", ({ target }) => target],
		actionsColumn(({ pattern }) => action({ id: `remove-pattern-${pattern}`, label: "Remove", title: `Remove ${pattern}?`, method: "DELETE",
			url: query(url, { pattern }), warning: "Mail to matching addresses no longer reaches the target.", done: "Removed the pattern." })),
	], await getList(url, "patterns"), "There are no patterns."));
}

/** @type {import("./router.js").View} */
export async function domainView(route) {
	const domain = await get(path`/v1/domains/${route.parts[1]}`);
	const url = path`/v1/domains/${domain.name}`;
	const remove = action({ id: "remove-domain", label: "Remove domain", method: "DELETE", url, typed: domain.name,
		warning: "This also deletes its DKIM keys, rule lists and API tokens. The domain must have no users and no aliases.", done: (answer) => {
			go("#domains");
			if (answer)
				openDialog("Its links with the tenant's other domains were ended", make("p", {}, "These commands recreate them:"),
					make("div", { class: "lines" }, copyable("links", answer.ended_links.join("\n"))), buttons(closeButton("Close")));
			return `Removed ${domain.name}.`;
		} });
	const hosted = domain.elsewhere ? "here" : "elsewhere";
	const move = action({ id: "set-hosted", label: `Mark as hosted ${hosted}`, method: "PUT", url: `${url}/hosted`, body: () => ({ hosted }),
		warning: domain.elsewhere ? undefined : "Our users' mail to it then follows its MX records, and nobody can send as it.",
		done: `${domain.name} is hosted ${hosted}.` });
	return [make("p", { class: "back" }, link("Domains", "domains")), heading(domain.name, domain.elsewhere ? "Hosted elsewhere" : null, move, remove), await tabs(route, [
		["dns", "DNS", () => dnsPanel(url)],
		["dkim", "DKIM keys", () => dkimPanel(url)],
		["reports", "Reports", () => reportPanels(url)],
		may("GET", `${url}/diagnosis`) && ["diagnosis", "Diagnosis", () => diagnosisPanel(url)],
		["quotas", "Quotas", () => quotasPanel(domain, url)],
		["logins", "Logins", () => twoStepPanel(url)],
		["addresses", "Addresses", () => Promise.all([aliasPanel(`${url}/alias`), patternsPanel(`${url}/patterns`)])],
		["rules", "Senders and DLP", () => Promise.all([senderListPanels(url, "this domain"), dlpPanel(url)])],
		may("GET", `${url}/imports`) && ["import", "Import", () => importPanel(url, route)],
	])];
}
