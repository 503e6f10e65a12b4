/* The mail queue: what is waiting and why, and the actions on one mail or on all that match. */

import { action } from "./action.js";
import { Problem, ask, caller, get, may, path, postUntilDone, query } from "./api.js";
import { badge, buttons, heading, make, twoLines } from "./dom.js";
import { addressPattern, applyFilter, filterForm, patternField } from "./form.js";
import { count, size, time } from "./format.js";
import { hashOf } from "./router.js";
import { PAGE_SIZE, actionsColumn, pageOf, pager, table } from "./table.js";

/** @typedef {Record<string, any>} Selection */

const READS_MAX = 5;
/** @type {Record<string, string>} */
const TONES = { new: "busy", deferred: "look", held: "", scheduled: "", damaged: "wrong" };
/** @type {Record<string, string>} */
const DONE = { flush: "Flushed", hold: "Held", release: "Released", bounce: "Bounced", delete: "Deleted" };
/** @type {Record<string, string>} */
const WARNINGS = { bounce: "is returned to its sender. This cannot be undone.", delete: "is deleted without notifying the sender. This cannot be undone." };

/** @type {Map<string, string>} By the id of the mail. The server reads the message for each. */
let subjects = new Map();

/** @type {(filter: Selection) => Selection} */
const selectionOf = ({ sender, login, recipient, state }) =>
	({ sender: addressPattern(sender), login: addressPattern(login), recipient: addressPattern(recipient), state });

/** @param {Selection} selection */
function inWords(selection) {
	const parts = Object.entries(selection).filter(([, value]) => value).map(([name, value]) =>
		(value.endsWith("*") ? `the ${name} contains “${value.slice(1, -1)}”` : `the ${name} is ${value}`));
	return parts.length ? `Filter: ${parts.join(", and ")}.` : `No filter is set${caller.tenant ? "" : ", so this applies to everybody's mail"}.`;
}

/** @type {(verb: string, id: string, selection: Selection, label?: string) => import("./action.js").Action} */
function specOf(verb, id, selection, label = "") {
	const url = `/v1/queue/${verb}`;
	const done = (/** @type {number} */ recipients) => `${DONE[verb]} mail for ${count(recipients, "recipient")}.`;
	return { id: `${verb}-${id}`, label: verb[0].toUpperCase() + verb.slice(1) + label, method: "POST", url, done,
		run: (_, progress) => postUntilDone(url, { ...selection, all: true }, "recipients", (sum) => progress(done(sum))) };
}

/**
 * Counts what the action would apply to. The selection that it returns leaves out the mail that arrives later.
 * @type {(verb: string, selection: Selection) => Promise<{total: number, counted: Selection}>}
 */
async function dryRun(verb, selection) {
	let total = 0;
	let answer;
	do {
		answer = await ask("POST", `/v1/queue/${verb}`, { ...selection, all: true, dry_run: true, until_us: answer?.until_us ?? selection.until_us, after: answer?.next });
		total += answer.recipients;
	} while (answer.next);
	return { total, counted: { ...selection, until_us: answer.until_us } };
}

/** @param {string} verb */
const actionOnAll = (verb) => action({ ...specOf(verb, "all", {}, " all"), warning: WARNINGS[verb], prepare: async () => {
	const selection = selectionOf(await applyFilter());
	if (!WARNINGS[verb])
		return specOf(verb, "all", selection);
	const { total, counted } = await dryRun(verb, selection);
	if (!total)
		throw new Problem(0, `There is no mail to ${verb}. ${inWords(selection)}`);
	const spec = specOf(verb, "all", counted, ` for ${count(total, "recipient")}`);
	/** @type {typeof spec.run} Older mail can enter the selected state while the dialog is open. */
	const run = async (values, progress) => {
		if (selection.state && (await dryRun(verb, counted)).total > total)
			throw new Problem(0, "More mail matches the filter by now, so nothing was changed. Cancel, and look at the list again.");
		return spec.run?.(values, progress);
	};
	return { ...spec, run, warning: `${inWords(selection)} The mail for ${count(total, "recipient")}${caller.tenant ? " that you have held" : ""}, on every page, ${WARNINGS[verb]}` };
} });

/** @param {any} row A tenant decides only on the mail that it has held itself. */
const mayDecide = (row) => !caller.tenant || row.held_by_tenant;

/** @param {any} row */
function actionsOf({ id, sender, recipient, state }) {
	const name = () => `The mail ${subjects.get(id) ? `“${subjects.get(id)}” ` : ""}from ${sender || "<>"} to ${recipient || "all its recipients"}`;
	return [...state === "held" ? ["release"] : ["flush", "hold"], "bounce", "delete"].map((verb) =>
		action({ ...specOf(verb, `${id}-${recipient}`, { id, recipient: recipient || undefined }), warning: WARNINGS[verb],
			prepare: async () => ({ warning: WARNINGS[verb] && `${name()} ${WARNINGS[verb]}` }) }));
}

/**
 * Fills in the subjects one at a time, and only while the rows are shown.
 * @param {{id: string, place: HTMLElement}[]} rows
 */
async function showSubjects(rows) {
	subjects = new Map([...subjects].filter(([known]) => rows.some(({ id }) => id === known)));
	for (const { id, place } of rows) {
		const isNew = !subjects.has(id);
		if (isNew)
			await get(path`/v1/queue/mails/${id}/subject`).then(({ subject }) => subjects.set(id, subject), () => place.append("(the subject cannot be read)"));
		if (subjects.has(id))
			place.append(subjects.get(id) ? `“${subjects.get(id)}”` : "(no subject)");
		if (isNew && !place.isConnected)
			return;
	}
}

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
	const { rows: listed, next } = await load(selectionOf(route.filter), pageOf(route).after);
	/* The server's order changes with each action. */
	const rows = listed.map((row) => ({ ...row, place: make("div") })).sort((one, other) => one.accepted_us - other.accepted_us);
	showSubjects(may("GET", "/v1/queue/mails/*/subject") ? rows : []);
	const traceOf = (/** @type {string} */ id) => may("GET", "/v1/trace/*") && make("a", { href: hashOf(["trace"], { id }) }, "Trace");
	return [
		heading("Queue", "One row for each recipient that mail has yet to reach.", rows.some(mayDecide) && buttons(Object.keys(DONE).map(actionOnAll))),
		filterForm("queue", [patternField("sender", "Sender"), patternField("login", "Login"), patternField("recipient", "Recipient"),
			{ name: "state", label: "State", choices: [["", "any"], ...Object.keys(TONES)] }]),
		table("Pending recipients", [
			["Mail", (row) => twoLines([row.recipient, row.place], `from ${row.sender || "<>"}${row.login && row.login !== row.sender ? `, login ${row.login}` : ""}${row.forwarder ? `, sent on by ${row.forwarder}` : ""}`), "wide"],
			["Accepted", (row) => twoLines(time(row.accepted_us), [size(row.bytes), " · ", traceOf(row.id)]), "time"],
			["State", (row) => twoLines(badge(row.state, TONES[row.state]), [count(row.attempts, "attempt"), row.next_attempt_us ? `, next ${time(row.next_attempt_us)}` : "",
				row.held_by_setting && ", held by the setting outbound.hold"])],
			["Last reply", (row) => twoLines(row.last_reply || "–", row.possible_duplicate && `Possible duplicate: ${row.possible_duplicate}`)],
			actionsColumn((row) => mayDecide(row) && actionsOf(row)),
		], rows),
		pager("queue", next),
	];
}
