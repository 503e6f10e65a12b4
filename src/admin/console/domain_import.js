/* How far the import of a domain has come with each user, and what it did not bring. */

import { get, path, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, make, panel, say, twoLines } from "./dom.js";
import { count, counters, time } from "./format.js";
import { refresh } from "./router.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";

const FINDINGS_SHOWN = 1000;
/** @type {Record<string, string>} */
const TONES = { unfinished: "busy", done: "well", failed: "wrong", partial: "look" };

/** @param {string} address */
async function showFindings(address) {
	const { findings, next } = await get(query(path`/v1/users/${address}/imports/findings`, { limit: FINDINGS_SHOWN }));
	openDialog(`Import of ${address}`, table("Findings", [
		["Result", ({ result }) => result.replace("_", " ")],
		["Folder", (finding) => twoLines(finding.folder, time(finding.received_us, ""))],
		["Reason", ({ reason }) => reason],
	], findings), next && make("p", { class: "note" }, `These are the first ${count(FINDINGS_SHOWN, "finding")}.`), buttons(closeButton("Close")));
}

/** @param {any} user */
function stateOf({ state, counts, error }) {
	const hasFaults = state === "done" && counts.failed + counts.differences > 0;
	return twoLines(hasFaults ? badge("incomplete", "look") : badge(state.replace("_", " "), TONES[state]), error);
}

/** @type {(url: string, route: import("./router.js").Route) => Promise<HTMLElement>} */
export async function importPanel(url, route) {
	const { users, next } = await get(query(`${url}/imports`, pageOf(route)));
	return panel("Import", "The last import of each user's mail from the former service.",
		make("button", { type: "button", id: "refresh-import", onclick: () => refresh() }, "Refresh"), table("Import", [
			["User", (user) => twoLines(user.address, user.old_name !== user.address && user.old_name)],
			["State", stateOf],
			["Messages", ({ counts }) => counters(counts)],
			actionsColumn(({ address, findings }) => findings > 0 && make("button", { type: "button", id: `findings-${address}`,
				onclick: () => showFindings(address).catch((problem) => say(problem.message, true)) }, count(findings, "finding"))),
		], users, "The domain has no users."), pager("import", next));
}
