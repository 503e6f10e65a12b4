/* Find a mail: what happened to each message, from the mail log. */

import { action } from "./action.js";
import { get, may, path, query, takeWarning } from "./api.js";
import { badge, heading, make, shortList, twoLines } from "./dom.js";
import { ALLOW_NOTE } from "./drop_list.js";
import { filterForm } from "./form.js";
import { count, time, withLocalTimes } from "./format.js";
import { recallAction } from "./recall.js";
import { hashOf } from "./router.js";
import { PAGE_SIZE, actionsColumn, pageOf, pager, table } from "./table.js";

const READS_MAX = 10;
/** @type {Record<string, string>} */
const TONES = { refused: "wrong", bounced: "wrong", discarded: "wrong", deferred: "look", delayed: "look", quarantined: "look", junk: "look",
	queued: "busy", filed: "well", sent: "well", redirected: "well", accepted: "well" };

/** @type {(day: string | undefined, daysLater: number) => number} Local midnight in microseconds; 0 without a day. */
function midnight(day, daysLater) {
	const date = new Date(`${day}T00:00`);
	return Math.max(date.setDate(date.getDate() + daysLater) * 1000 || 0, 0);
}

/**
 * A mail gets another id in the queue, and each time that its sender tries again. Its Message-ID stays, but may be added on the way.
 * So either joins two events.
 * @param {any} event
 */
const keysOf = ({ mail, message_id: id, author, subject }) => (id ? [mail, JSON.stringify([id, author, subject])] : [mail]);

/** @type {(selection: Record<string, any>, after?: string) => Promise<{mails: any[][], next: ?string}>} A mail is its events, newest first. */
async function load(selection, after) {
	/** @type {Map<string, any[]>} */
	const byKey = new Map();
	const mails = new Set();
	let next = after ?? null;
	let reads = 0;
	do {
		const answer = await get(query("/v1/mail-log", { ...selection, limit: PAGE_SIZE - mails.size, after: next }));
		for (const event of answer.events) {
			const events = keysOf(event).map((key) => byKey.get(key)).find(Boolean) ?? [];
			events.push(event);
			mails.add(events);
			keysOf(event).forEach((key) => byKey.set(key, events));
		}
		next = answer.next;
	} while (next && mails.size < PAGE_SIZE && ++reads < READS_MAX);
	return { mails: [...mails], next };
}

/** @param {any} event */
function nextStep({ outcome, mail, sender, repository }) {
	/** @type {(label: string, href: string) => HTMLElement} */
	const to = (label, href) => make("a", { href }, label);
	if (outcome === "quarantined" && may("GET", "/v1/repositories/*/mails"))
		return to("Open the quarantine", hashOf(["repositories"], { name: repository, sender: sender || "<>" }));
	return outcome !== "refused" && outcome !== "deferred" && may("GET", "/v1/trace/*") && to("Trace", hashOf(["trace"], { id: mail }));
}

/** @param {any} event */
function allowAction({ outcome, mail, allowable_sender: sender, spam_score: score, recipient, target }) {
	if (!sender || !(score > 0 || outcome === "junk") || !["refused", "bounced", "junk", "quarantined", "discarded"].includes(outcome))
		return null;
	const domain = recipient.split("@").at(-1).toLowerCase();
	/* A target in another domain may be a forward, to which the recipient's list applies. */
	const users = target.endsWith(`@${domain}`) ? [target] : [recipient, target].filter(Boolean);
	const owners = [...users.map((user) => [path`/v1/users/${user}`, user]), [path`/v1/domains/${domain}`, `Everyone in ${domain}`]];
	return action({ id: `allow-${mail}-${target}`, label: "Allow this sender", title: `Allow ${sender}`, submit: "Allow", method: "PUT", note: ALLOW_NOTE,
		url: ({ owner = owners[0][0] }) => owner + path`/allow-list/${sender}`, body: () => undefined, fields: [{ name: "owner", label: "For mail to", choices: owners }],
		done: `Allowed ${sender}.${["junk", "quarantined"].includes(outcome) ? "" : " Ask them to send the mail again."}` });
}

/** @param {any} event */
const stepOf = (event) => twoLines([badge(event.outcome, TONES[event.outcome]), " ", withLocalTimes(event.text)], [nextStep(event), " ", allowAction(event)]);

/**
 * The last step for each final recipient. A quick delivery can be logged before its "queued". A deletion from the quarantine names only
 * the recipient as it was given.
 * @param {any[]} events
 */
function lastSteps(events) {
	const last = new Map();
	for (const event of events) {
		const who = event.target || event.recipient;
		if (event.outcome === "quarantined" && last.get(event.recipient)?.outcome === "discarded")
			continue;
		if (!last.has(who) || (last.get(who).outcome === "queued" && last.get(who).mail === event.mail))
			last.set(who, event);
	}
	return [...last.values()];
}

/** @param {any[]} events */
function outcomeOf(events) {
	const last = lastSteps(events);
	const hasOne = last.length === 1;
	const folded = events.filter((event) => !hasOne || event !== last[0]);
	const totals = [...new Set(last.map(({ outcome }) => outcome))].map((outcome) =>
		badge(`${last.filter((event) => event.outcome === outcome).length} ${outcome}`, TONES[outcome]));
	return make("div", {}, hasOne ? stepOf(last[0]) : make("div", { class: "badges" }, totals), folded.length > 0 &&
		make("details", {}, make("summary", {}, count(folded.length, hasOne ? "earlier step" : "step")),
			folded.map((event) => [make("small", {}, `${time(event.at_us)}, ${event.recipient}`), stepOf(event)])));
}

/** @param {any[]} events */
function titleOf(events) {
	const { subject, author, sender, client_address: client } = events.find((event) => event.subject) ?? events[0];
	return twoLines(subject || "(no subject)", `from ${author || sender || client || "<>"}`);
}

/** @param {any[]} events */
function recipientsOf(events) {
	const { login, client_address: client } = events.find((event) => event.client_address) ?? events[0];
	return twoLines(shortList([...new Set(events.map(({ recipient }) => recipient || "–"))]), login ? `sent by ${login}` : client && `client ${client}`);
}

/** @param {any[]} events */
function recallOf(events) {
	const filed = events.find(({ outcome }) => outcome === "filed" || outcome === "junk");
	return filed && recallAction(filed);
}

/** @type {import("./router.js").View} */
export async function findMailView(route) {
	const { sender, recipient, subject, from, to } = route.filter;
	const { mails, next } = await load({ sender, recipient, subject, since_us: midnight(from, 0), until_us: midnight(to, 1) }, pageOf(route).after);
	const warning = takeWarning();
	return [
		heading("Find a mail", "What happened to the mail of the last 30 days, newest first. Mail that was refused early has no subject."),
		Boolean(warning) && make("p", { class: "problem" }, warning),
		filterForm("find", [{ name: "sender", label: "Sender", type: "address" }, { name: "recipient", label: "Recipient", type: "address" }, { name: "subject", label: "Subject or Message-ID" },
			{ name: "from", label: "First day", type: "date" }, { name: "to", label: "Last day", type: "date" }], "Search"),
		table("Mail", [
			["Mail", titleOf, "wide"],
			["Recipient", recipientsOf, "wide"],
			["What happened", outcomeOf],
			["Time", ([event]) => time(event.at_us), "time"],
			actionsColumn(recallOf),
		], mails, next ? "Nothing was found so far. The next page searches older mail." : "Nothing was found. If the sender never reached this server, they should have a bounce."),
		pager("find", next),
	];
}
