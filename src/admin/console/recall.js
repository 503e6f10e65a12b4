/* Searches across mailboxes, and recalls, puts back and downloads the hits. */

import { action } from "./action.js";
import { Problem, ask, caller, download, get, getList, path, query } from "./api.js";
import { badge, facts, heading, make, twoLines } from "./dom.js";
import { count, counters, time } from "./format.js";
import { isOpen } from "./progress.js";
import { go, hashOf, link } from "./router.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";

const SEARCHES = "/v1/mail-searches";
const POLL_MS = 300;
const PARTS_MAX = 10;
const DAY_US = 86400e6;
/** @type {Record<string, string>} */
const TONES = { recalled: "well", recalling: "busy", missing: "look" };

const ownScope = () => (caller.tenant ? `tenant:${caller.tenant}` : caller.domain ?? "all");

/** @type {(url: string, body: unknown, progress?: import("./action.js").Progress) => Promise<{search: string, counts: Record<string, number>}>} */
async function runTask(url, body, progress) {
	const { id, search } = await ask("POST", url, body);
	for (;;) {
		const task = await get(SEARCHES + path`/${search}/tasks/${id}`);
		if (task.state === "done")
			return { search, counts: task.counts };
		if (!isOpen(task))
			throw new Problem(0, task.error || "The task was cancelled.");
		progress?.("The task continues if you close this dialog.");
		await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
	}
}

/** @param {{search: string}} started */
const openSearch = ({ search }) => go(hashOf(["recall", search]));

/** @type {(from: string) => string} The server prints a From field in its own way, so only the address is certain to match. */
const bareAddress = (from) => from.replace(/\([^()]*\)/g, " ").match(/[^\s<>()",;:\\]*@[^\s<>()",;:\\]+/g)?.at(-1) ?? "";

/**
 * Makes terms of a field from the log. They end where the log could not decode it, and no term has a second prefix.
 * @type {(prefix: string, text: string) => string[]}
 */
const termsOf = (prefix, text) => text.split(/=\?|\uFFFD/)[0].replace(/[ \t\r\n]+/g, " ").split(/\s(?=(?:from|to|subject|date|text):)/i)
	.map((part) => part.trim()).filter(Boolean).slice(0, PARTS_MAX).map((part) => prefix + part);

/**
 * The button in "Find a mail". It only searches, and then shows the preview.
 * @param {{mail: string, author: string, subject: string, message_id: string, at_us: number}} event
 */
export function recallAction({ mail, author, subject, message_id: id, at_us: at }) {
	const terms = [...termsOf("from:", bareAddress(author ?? "")), ...termsOf("subject:", subject ?? ""), ...termsOf("text:", id ?? "")];
	const body = { scope: ownScope(), terms, deleted: true, since_us: Math.max(at - 7 * DAY_US, 0) };
	return terms.length > 0 && action({ id: `recall-${mail}`, label: "Recall…", method: "POST", url: SEARCHES, run: () => runTask(SEARCHES, body), done: openSearch });
}

/** @type {import("./router.js").View} */
async function searchesView() {
	/** @type {import("./action.js").Action["run"]} */
	const run = ({ terms, ...values }, progress) =>
		runTask(SEARCHES, { ...values, terms: terms.split("\n").map((/** @type {string} */ term) => term.trim()).filter(Boolean) }, progress);
	return [
		heading("Search and recall", "Searches read users' mail, and each is logged. They are kept for 90 days.",
			action({ id: "search-mail", label: "Search mailboxes", submit: "Search", primary: true, method: "POST", url: SEARCHES, run, done: openSearch, fields: [
				{ name: "scope", label: "Where", required: true, value: ownScope(), help: "A domain, tenant:NAME, or all." },
				{ name: "terms", label: "Terms", type: "textarea", required: true, help: "One on each line: from:, to:, subject:, date: or text: followed by words." },
				{ name: "deleted", label: "Also search deleted mail", type: "checkbox", value: true },
			] })),
		table("Searches", [
			["Terms", (one) => link(one.terms.join(" "), "recall", one.search), "wide"],
			["Where", (one) => one.scope],
			["Hits", (one) => [String(one.hits), " ", !one.complete && badge("incomplete", "look")]],
			["By", (one) => one.by],
			["Time", (one) => time(one.created_us), "time"],
		], await getList(SEARCHES, "searches"), "Nobody has searched yet."),
	];
}

/** @type {(search: any, waiting: any, withheld: number) => string[]} What the hits do not show, and a recall leaves. */
const gapsOf = (search, waiting, withheld) => [
	!search.finished && "The search has not finished.",
	search.unreadable > 0 && `${count(search.unreadable, "message")} could not be read.`,
	search.failed > 0 && `${count(search.failed, "account")} could not be searched.`,
	search.withheld > 0 && `${count(search.withheld, "account")} may only be searched by a higher administrator.`,
	withheld > 0 && `${count(withheld, "hit")} of this page can no longer be shown.`,
	(waiting.queued > 0 || waiting.quarantined > 0 || !waiting.complete) &&
		`A recall leaves ${waiting.complete ? "" : "at least "}${waiting.queued} queued and ${waiting.quarantined} quarantined copies.`,
].flatMap((gap) => (gap ? [gap] : []));

/** @type {(url: string, verb: string) => import("./action.js").Action["run"]} Work that is left undone is reported as a failure. */
const runOnHits = (url, verb) => async (_, progress) => {
	const { counts } = await runTask(`${url}/${verb}`, undefined, progress);
	if (["refused", "unreadable", "failed", "busy", "unsearched", "lost"].some((name) => counts[name])) {
		progress(`${counters(counts)}.`);
		throw new Problem(0, "Some mail was left as it is.");
	}
	return counts;
};

/** @type {(url: string, search: any) => unknown[]} */
const actionsOf = (url, search) => [
	action({ id: "put-back", label: "Put back", method: "POST", url: `${url}/put-back`, fields: [], run: runOnHits(url, "put-back"),
		note: "Recalled mail returns to its folders.", done: (counts) => `Put back ${count(counts.put_back, "message")}.` }),
	action({ id: "recall", label: "Recall", title: `Recall ${count(search.hits, "message")}?`, method: "POST", url: `${url}/recall`, run: runOnHits(url, "recall"),
		warning: "They leave the mailboxes, and so do the copies that users have made. Users cannot restore them, but you can put them back.",
		done: (counts) => `Recalled ${count(counts.recalled, "message")}.${counts.newer ? ` ${counts.newer} more arrived after the search, so search again.` : ""}` }),
];

/** @type {import("./router.js").View} */
export async function recallView(route) {
	if (!route.parts[1])
		return searchesView(route);
	const url = SEARCHES + path`/${route.parts[1]}`;
	const [search, page, waiting] = await Promise.all([get(url), get(query(`${url}/hits`, pageOf(route))), get(`${url}/waiting`)]);
	return [
		heading("Search and recall", "holdfastctl mail export writes all hits to a ZIP file with checksums.", search.finished && search.hits > 0 && actionsOf(url, search)),
		gapsOf(search, waiting, page.withheld).map((gap) => make("p", { class: "problem" }, gap)),
		facts(["Terms", search.terms.join(" ")], ["Where", search.scope], ["Result", `${search.hits} found, ${search.read} read`], ["Search", search.search]),
		table("Hits", [
			["Mail", (hit) => twoLines(hit.subject || "(no subject)", `from ${hit.from}`), "wide"],
			["User", (hit) => twoLines(hit.address, hit.deleted ? `deleted from ${hit.mailbox}` : hit.mailbox), "wide"],
			["State", (hit) => make("div", { class: "badges" }, badge(hit.state.replace("_", " "), TONES[hit.state]),
				["read", "answered", "forwards", "copy"].map((mark) => hit[mark] && badge(mark, "look")))],
			["Received", (hit) => time(hit.received_us), "time"],
			actionsColumn((hit) => action({ id: `download-${hit.id}`, label: "Download", method: "GET", url: `${url}/hits/${hit.id}`,
				run: () => download(`${url}/hits/${hit.id}`, `${hit.id}.eml`), done: (saved) => saved })),
		], page.hits, "Nothing was found."),
		pager("recall", page.next),
	];
}
