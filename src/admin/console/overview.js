/* The day's mail, and what an operator checks daily. Any other card appears only if it needs attention. */

import { get, getList, may } from "./api.js";
import { open, render, verdict, withFindings } from "./cards.js";
import { dnsFaults } from "./dns.js";
import { byId, copyable, heading, make } from "./dom.js";
import { count, size, span, time } from "./format.js";
import { currentRoute, refresh } from "./router.js";
import { storageCards } from "./storage.js";

const COUNT_MAX = 1000;
const DOMAINS_MAX = 10;
const DNS_FRESH_MS = 300000;
const FIRST_CHECKS_S = 90;
const BACKUP_OLD_S = 2 * 86400;

/** @typedef {import("./cards.js").Card} Card */

/** @param {{received: number, sent: number, spam: number, refused: number, bounced: number, full: number} | undefined} day */
function figures(day) {
	if (!day)
		return make("p", { class: "note" }, "Turn on activity.mail_log to see the day's mail here, and to find a mail.");
	/** @type {[string, number][]} */
	const all = [["Received", day.received], ["Sent", day.sent], ["Spam", day.spam], ["Refused", day.refused],
		["Bounced", day.bounced], ["Mailbox full", day.full]];
	return make("section", { id: "figures", class: "figures", "aria-label": "Mail in the last 24 hours" }, all.map(([title, number]) =>
		make("div", { class: "card" }, make("h3", {}, title), make("div", { class: "value" }, number.toLocaleString("en")), make("p", {}, "in the last 24 hours"))));
}

/** @type {(number: number, hasMore: boolean, thing: string) => string} */
const atLeast = (number, hasMore, thing) => `${hasMore ? "at least " : ""}${count(number, thing)}`;

/** @type {(overview: any) => Promise<Card>} */
async function queueCard({ holds_outbound: isHeld }) {
	const card = { concern: "queue", title: "Queue", isWell: !isHeld,
		detail: isHeld ? "The setting outbound.hold is on, so no mail goes to other servers." : "Mail that is waiting to be delivered.", actions: [open("#queue", "Show the queue")] };
	return get(`/v1/queue/mails?limit=${COUNT_MAX}`).then(({ recipients, next }) => ({ ...card, value: atLeast(recipients.length, Boolean(next), "recipient") }),
		(problem) => ({ ...card, isWell: false, detail: problem.message }));
}

/** @returns {Promise<Card>} */
async function quarantineCard() {
	const card = { concern: "repositories", title: "Quarantine", detail: "Mail that rules or filters have set aside.",
		actions: [may("GET", "/v1/repositories/*/mails") && open("#repositories", "Show the mail")] };
	return getList("/v1/repositories", "repositories").then((all) => {
		const mails = all.find(({ name }) => name === "quarantine")?.mails ?? 0;
		return { ...card, value: atLeast(mails, mails === COUNT_MAX, "message") };
	}, (problem) => ({ ...card, isWell: false, detail: problem.message }));
}

/** @type {(overview: any) => Card} */
const diskCard = ({ disk_free_bytes: free, disk_size_bytes: total }) => ({ concern: "disk", title: "Disk", value: free === null ? "unknown" : `${size(free)} free`,
	isWell: free === null || free > total / 20, detail: total ? `Of ${size(total)}, for this node's data directory.` : "", actions: [open("#quotas", "Show the largest accounts")] });

/** @type {(overview: any) => Card} */
function certificateCard({ certificate, certificate_end_us: end, now_us: now }) {
	/** @type {Record<string, [string, string]>} */
	const untrusted = { self_signed: ["self-signed", "Mail programs do not trust it."], missing: ["none", "No certificate covers the server's name."] };
	const [value, detail] = untrusted[certificate] ?? [end > now ? `valid for ${span((end - now) / 1e6)}` : "expired", `Until ${time(end)}.`];
	const card = { concern: "certificate", title: "Certificate", value, detail, isWell: !untrusted[certificate] && end > now };
	return card.isWell ? { ...card, actions: [copyable("certificate", "holdfastctl certificate")] } : { ...card,
		list: ["The first command asks Let's Encrypt for one, and needs /etc/holdfast/acme.ini. For your own certificate, replace the files and run the second."],
		actions: [copyable("certificate", "/usr/share/holdfast/get-certificate"), copyable("certificate-reload", "holdfastctl certificate reload")] };
}

/** @type {(overview: any) => Card} */
const backupCard = ({ backup_age_s: age, backup_read_age_s: read, backup_on_data_disk: isBeside, can_back_up: canRun }) => ({
	concern: "backup", title: "Backup", value: age === null ? "none" : `${span(age)} old`, isWell: age !== null && age < BACKUP_OLD_S,
	detail: age === null ? "This node knows of no complete backup." : `The newest complete backup. ${read === null ? "It has not been read in full yet." : `It was last read in full ${span(read)} ago.`}`,
	list: [isBeside && "It is on the same disk as the mail, and does not survive that disk.",
		!canRun && "No destination can be written to. Set one in the “backup” section of holdfast.conf, and restart the server:"].filter(Boolean),
	actions: [copyable("backup", canRun ? "holdfastctl backup run" : "directory: /var/backups/holdfast")] });

/** @type {{at: number, card: Partial<Card>}} */
const dns = { at: 0, card: { value: "checking…", isPending: true } };

/** A check occupies an admin thread, for long if lookups fail. So one runs at a time, and the first such failure ends them. */
async function checkDns() {
	const { domains, next } = await get(`/v1/domains?limit=${DOMAINS_MAX}`);
	const list = [];
	let checked = 0;
	for (const { name } of domains) {
		const { wrong } = await dnsFaults(name);
		checked++;
		if (wrong.length)
			list.push(`${name}: ${wrong.map(({ text }) => text).join(", ")}`);
		if (wrong.some(({ status }) => status === "lookup_failed"))
			break;
	}
	return { value: list.length ? `${count(list.length, "domain")} to correct` : "in order", isWell: !list.length, list,
		detail: `Checked ${next || checked < domains.length ? "the first " : ""}${count(checked, "domain")}.` };
}

/**
 * Lookups can take long, so the page does not wait for them.
 * @returns {Card}
 */
function dnsCard() {
	if (Date.now() - dns.at > DNS_FRESH_MS) {
		dns.at = Date.now();
		checkDns().catch((problem) => ({ value: "not checked", isWell: false, detail: problem.message })).then((card) => {
			dns.card = card;
			return ["", "overview"].includes(currentRoute().parts[0]) ? refresh(true) : undefined;
		});
	}
	return { concern: "dns", title: "DNS", detail: "", ...dns.card, actions: [open("#domains", "Show the domains")] };
}

/** @type {(overview: any) => Card} */
const serviceCard = ({ ready, sessions }) => ({ concern: "service", title: "Service", value: ready ? "ready" : "not ready", isWell: ready,
	detail: `${count(sessions, "session")} on this node.`, actions: [ready ? open("#plots", "Show activity") : copyable("service", "journalctl -u holdfast -n 50")] });

/**
 * The card for a concern that has none unless there is a finding.
 * @type {(concern: string) => Card}
 */
function extraCard(concern) {
	/** @type {Record<string, string>} */
	const titles = { filters: "Rules and filters", logins: "Logins", data_centers: "Data centres" };
	return { concern, title: titles[concern] ?? concern, detail: "", actions: [copyable(concern, "journalctl -u holdfast -n 50")] };
}

/** @type {import("./router.js").View} */
export async function overviewView() {
	const overview = await get("/v1/overview");
	const [queue, quarantine, storage] = await Promise.all([queueCard(overview), quarantineCard(), storageCards(overview)]);
	const daily = [queue, quarantine, diskCard(overview), certificateCard(overview), backupCard(overview), dnsCard()];
	const rare = [serviceCard(overview), ...storage];
	const extra = [.../** @type {Set<string>} */ (new Set(overview.concerns))].filter((concern) => ![...daily, ...rare].some((card) => card.concern === concern));
	const cards = [...withFindings(overview, [...extra.map(extraCard), ...rare]).filter((card) => !card.isWell), ...withFindings(overview, daily)];
	byId("node").textContent = `${overview.name} ${overview.version}`;
	const note = overview.uptime_s < FIRST_CHECKS_S && "This node has just started, so some checks have not run yet.";
	return [heading("Overview", note), verdict(cards), figures(overview.last_day), make("div", { class: "cards" }, cards.map(render))];
}
