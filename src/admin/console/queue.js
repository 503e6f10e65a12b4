/* The mail queue: what is waiting and why, and the actions on one mail or on all that match. */

import { action } from "./action.js";
import { caller, get, may, postUntilDone, query } from "./api.js";
import { badge, buttons, heading, make, twoLines } from "./dom.js";
import { filterForm } from "./form.js";
import { count, size, time } from "./format.js";
import { hashOf } from "./router.js";
import { PAGE_SIZE, actionsColumn, pageOf, pager, table } from "./table.js";

const READS_MAX = 5;
/** @type {Record<string, string>} */
const TONES = { new: "busy", deferred: "look", held: "", scheduled: "", damaged: "wrong" };
/** @type {Record<string, string>} */
const DONE = { flush: "Flushed", hold: "Held", release: "Released", bounce: "Bounced", delete: "Deleted" };
/** @type {Record<string, string>} */
const WARNINGS = { bounce: "is returned to its sender", delete: "is deleted without notifying the sender" };

/** @type {(verb: string, id: string, selection: Record<string, string | undefined>) => ?HTMLElement} */
function queueAction(verb, id, selection) {
	const url = `/v1/queue/${verb}`;
	const label = verb[0].toUpperCase() + verb.slice(1) + (selection.id ? "" : " all");
	const what = selection.id ? `The mail to ${selection.recipient ?? "all its recipients"}` : `All mail that ${caller.tenant ? "you have held and that " : ""}matches the filter, on every page,`;
	return action({ id: `${verb}-${id}`, label, method: "POST", url, warning: WARNINGS[verb] && `${what} ${WARNINGS[verb]}. This cannot be undone.`,
		run: () => postUntilDone(url, { ...selection, all: true }, "recipients"), done: (recipients) => `${DONE[verb]} mail for ${count(recipients, "recipient")}.` });
}

/** @param {any} row A tenant decides only on the mail that it has held itself. */
const mayDecide = (row) => !caller.tenant || row.held_by_tenant;

/** @param {any} row */
const actionsOf = ({ id, recipient, state }) => [...state === "held" ? ["release"] : ["flush", "hold"], "bounce", "delete"]
	.map((verb) => queueAction(verb, `${id}-${recipient}`, { id, recipient: recipient || undefined }));

/**
 * With a filter, a response can be short or empty although more follows.
 * @type {(selection: object, after: string | undefined) => Promise<{rows: any[], next: ?string}>}
 */
async function load(selection, after) {
	/** @type {any[]} */
	const rows = [];
	let next = after ?? null;
	let reads = 0;
	do {
		const answer = await get(query("/v1/queue/mails", { ...selection, limit: PAGE_SIZE, after: next }));
		rows.push(...answer.recipients);
		next = answer.next;
	} while (next && rows.length < PAGE_SIZE && ++reads < READS_MAX);
	return { rows, next };
}

/** @type {import("./router.js").View} */
export async function queueView(route) {
	const { sender, login, recipient, state } = route.filter;
	const selection = { sender, login, recipient, state };
	const { rows, next } = await load(selection, pageOf(route).after);
	const traceOf = (/** @type {string} */ id) => may("GET", "/v1/trace/*") && make("a", { href: hashOf(["trace"], { id }) }, "Trace");
	return [
		heading("Queue", "One row for each recipient that mail has yet to reach.", rows.some(mayDecide) && buttons(Object.keys(DONE).map((verb) => queueAction(verb, "all", selection)))),
		filterForm("queue", [{ name: "sender", label: "Sender or domain" }, { name: "login", label: "Login" },
			{ name: "recipient", label: "Recipient or domain" },
			{ name: "state", label: "State", choices: [["", "any"], ...Object.keys(TONES)] }]),
		table("Pending recipients", [
			["Mail", (row) => twoLines(row.recipient, `from ${row.sender || "<>"}${row.login && row.login !== row.sender ? `, login ${row.login}` : ""}${row.forwarder ? `, sent on by ${row.forwarder}` : ""}`)],
			["Accepted", (row) => twoLines(time(row.accepted_us), [size(row.bytes), " · ", traceOf(row.id)]), "time"],
			["State", (row) => twoLines(badge(row.state, TONES[row.state]), [count(row.attempts, "attempt"), row.next_attempt_us ? `, next ${time(row.next_attempt_us)}` : ""])],
			["Last reply", (row) => twoLines(row.last_reply || "–", row.possible_duplicate && `Possible duplicate: ${row.possible_duplicate}`)],
			actionsColumn((row) => mayDecide(row) && actionsOf(row)),
		], rows),
		pager("queue", next),
	];
}
