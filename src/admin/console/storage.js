/* The stores, the nodes and the work in the background. */

import { action } from "./action.js";
import { get, getList, path, postUntilDone } from "./api.js";
import { open, render, verdict, withFindings } from "./cards.js";
import { buttons, copyable, heading, make } from "./dom.js";
import { count, span } from "./format.js";

const SILENT_S = 60;
const SHOWN_MAX = 10;
const GC_GRACE_S = 10 * 86400;
const BACKLOG_MAX = 1000;

/** @typedef {import("./cards.js").Card} Card */

/** @type {(kind: string, label: string) => ?HTMLElement} */
const task = (kind, label) =>
	action({ id: `start-${kind}`, label, method: "POST", url: "/v1/tasks", body: () => ({ kind }), done: `The task “${kind}” has been submitted.` });

/** @type {(level: any) => Card} */
function levelCard({ kind, in_force: inForce, in_force_ms: ms, primary, fallback, pinned, next_probe_ms: probeMs }) {
	const url = path`/v1/consistency/${kind}/pin`;
	const pin = (/** @type {string} */ level) =>
		action({ id: `pin-${kind}-${level}`, label: `Pin to ${level}`, method: "PUT", url, body: () => ({ level }), done: `${kind} is pinned to its ${level} level.` });
	const release = action({ id: `release-${kind}`, label: "Release the pin", method: "DELETE", url, done: `${kind} is no longer pinned.` });
	const detail = [`In use for ${span(ms / 1000)}; primary level: ${primary}.`, probeMs !== null && `The primary level is probed again in ${span(probeMs / 1000)}.`,
		pinned !== "no" && `Pinned to its ${pinned} level.`, fallback === "none" && "There is no fallback level. If these requests fail, check which replicas are down."];
	return { concern: `${kind}_level`, title: `Consistency of ${kind}s`, value: inForce, isWell: inForce === primary && pinned === "no", detail: detail.filter(Boolean).join(" "),
		actions: pinned !== "no" ? [release] : fallback !== "none" ? [pin("primary"), pin("fallback")] : [copyable(`level-${kind}`, "nodetool status")] };
}

/** @type {(overview: any) => Card} */
function repairCard(overview) {
	const age = overview.repaired_us ? (overview.now_us - overview.repaired_us) / 1e6 : null;
	return { concern: "repair", title: "Last repair", value: age === null ? "never" : `${span(age)} ago`, isWell: age !== null && age <= GC_GRACE_S,
		detail: `Deleted rows can reappear unless a repair finishes every ${span(GC_GRACE_S)} (gc_grace_seconds). Run this on each Cassandra host in turn:`,
		actions: [copyable("repair", "nodetool repair -pr")] };
}

/** @type {(overview: any) => Promise<Card>} */
async function uncertainCard({ uncertain, uncertain_since_us: since, now_us: now }) {
	const entries = uncertain ? await getList(`/v1/uncertain?limit=${SHOWN_MAX}`, "uncertain") : [];
	return { concern: "uncertain", title: "Uncertain writes", value: uncertain, isWell: !uncertain,
		detail: uncertain ? `The oldest has been unresolved for ${span(since ? (now - since) / 1e6 : 0)}.` : "The outcome of every write is known.",
		actions: entries.map(({ operation }) => action({ id: `resolve-${operation}`, label: `Resolve ${operation.slice(0, 8)}`, method: "POST",
			url: path`/v1/uncertain/${operation}/resolve`, done: ({ verdict }) => `Outcome: ${verdict.replace("_", " ")}.` })) };
}

/** @param {any} letter */
const letterLine = ({ id, consumer, address, uid, mailbox, error, attempts }) => [
	`${consumer}, ${address}${uid ? ` ${mailbox} ${uid}` : ""}: ${error} (${count(attempts, "attempt")})`,
	buttons(action({ id: `redeliver-${id}`, label: "Redeliver", method: "POST", url: path`/v1/dead-letters/${id}/redeliver`,
		done: ({ redelivered }) => (redelivered ? "Redelivered." : "Redelivery failed.") }),
	action({ id: `delete-${id}`, label: "Delete", method: "DELETE", url: path`/v1/dead-letters/${id}`,
		warning: "The event is never delivered.", done: "Dead letter deleted." })),
];

/** @type {(overview: any) => Promise<Card>} */
async function lettersCard({ dead_letters: total }) {
	const letters = total ? await getList(`/v1/dead-letters?limit=${SHOWN_MAX}`, "dead_letters") : [];
	/** @type {(verb: string, label: string, field: string, warning?: string) => ?HTMLElement} */
	const all = (verb, label, field, warning) => action({ id: `${verb}-all`, label, warning, method: "POST", url: `/v1/${verb}-dead-letters`,
		run: (_, progress) => postUntilDone(`/v1/${verb}-dead-letters`, {}, field, (sum) => progress(`${sum} ${field}.`)), done: (sum) => `${sum} ${field}.` });
	return { concern: "events", title: "Dead letters", value: total, isWell: !total, detail: total ? "These events failed permanently." : "There are no failed events.",
		list: letters.map(letterLine), actions: letters.length ? [all("redeliver", "Redeliver all", "redelivered"), all("delete", "Delete all", "deleted", "The events are never delivered.")] : [] };
}

/** @type {(overview: any) => Card} */
function indexCard({ has_index: hasIndex, index_waiting: waiting }) {
	if (!hasIndex)
		return { concern: "index", title: "Index", value: "none", actions: [copyable("index", "index: fts5")],
			detail: "Searches scan the messages. To enable an index, add this to the “search” section of holdfast.conf:" };
	return { concern: "index", title: "Index backlog", value: waiting, isWell: waiting < BACKLOG_MAX, detail: "Accounts waiting for indexing. Searches scan their unindexed messages.",
		actions: [task("reindex-failed", "Retry failed"), task("index-audit", "Audit the index")] };
}

/** @type {(nodes: any[]) => Card} */
function nodesCard(nodes) {
	const silent = nodes.filter((node) => node.silent_s > SILENT_S);
	return { concern: "nodes", title: "Nodes", value: nodes.length, isWell: !silent.length,
		detail: silent.length ? `${silent.length} without a recent heartbeat. Check that the service is running there.` : "Every node sent a heartbeat in the last minute.",
		list: nodes.map((node) => `${node.name}${node.data_center ? ` (${node.data_center})` : ""} ${node.version}${silent.includes(node) ? `, silent for ${span(node.silent_s)}` : ""}`),
		actions: [copyable("nodes", silent.length ? "systemctl status holdfast" : "holdfastctl health")] };
}

/** @param {any} centre */
function dataCentreLine(centre) {
	const facts = [centre.state, centre.draining && "draining", centre.heir && `accounts go to ${centre.heir}`];
	if (centre.answers)
		facts.push(count(centre.nodes, "node"), `lag ${span(centre.replication_lag_us / 1e6)}`,
			`${count(centre.unreplicated_messages, "message")} only here`, centre.reconciled === false && "reconciling");
	else if (centre.state !== "removed")
		facts.push("does not answer");
	return `${centre.name}${centre.local ? " (this one)" : ""}: ${facts.filter(Boolean).join(", ")}`;
}

/** @type {(status: {data_centers: any[], cut: boolean, directory_writable: boolean, findings: string[]}) => Card[]} */
function dataCentresCards({ data_centers: centres, cut, directory_writable: isWritable, findings }) {
	if (centres.length < 2)
		return [];
	const single = centres.reduce((sum, centre) => sum + centre.unreplicated_messages, 0);
	const lag = Math.max(...centres.map((centre) => centre.replication_lag_us));
	const notes = [`Replication lag: ${span(lag / 1e6)}.`, cut && "Replication is interrupted.", !isWritable && "Users and domains cannot be changed now.", ...findings];
	return [{ concern: "data_centers", title: "Data centres", value: `${count(single, "message")} in one only`, detail: notes.filter(Boolean).join(" "),
		isWell: !cut && !single && centres.every((centre) => centre.state === "removed" || (centre.state === "in" && centre.answers)),
		list: centres.map(dataCentreLine), actions: [open("#data-centres", "Show data centres")] }];
}

/** @type {(overview: any) => Promise<Card[]>} */
async function clusterCards(overview) {
	if (!overview.has_levels)
		return [];
	const [levels, status] = await Promise.all([getList("/v1/consistency", "levels"), get("/v1/data-centers")]);
	return [...dataCentresCards(status), ...levels.map(levelCard), repairCard(overview)];
}

/** @type {(overview: any) => Promise<Card[]>} */
export const storageCards = async (overview) => [
	{ concern: "storage", title: "Stores", value: overview.engine, detail: "The row store, the content store and the disk.", actions: [task("audit", "Audit content")] },
	{ concern: "tasks", title: "Tasks", value: `${overview.tasks_running} running`, isWell: !overview.tasks_failed,
		detail: `${overview.tasks_waiting} queued, ${overview.tasks_failed} failed.`, actions: [open("#tasks", "Show tasks"), task("recount", "Check counts")] },
	...await clusterCards(overview),
	indexCard(overview),
	{ concern: "projections", title: "Pending projections", value: overview.accounts_owed, isWell: overview.accounts_owed < BACKLOG_MAX,
		detail: "Accounts whose derived rows are not written yet. Reads are still correct.", actions: [task("solve", "Repair all")] },
	nodesCard(overview.nodes),
	await uncertainCard(overview),
	await lettersCard(overview),
];

/** @type {import("./router.js").View} */
export async function storageView() {
	const overview = await get("/v1/overview");
	const cards = withFindings(overview, await storageCards(overview));
	return [heading("Storage"), verdict(cards), make("div", { class: "cards" }, cards.map(render))];
}
