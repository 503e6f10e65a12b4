/* Shows how far a task has come. */

import { get, path } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, fill, make } from "./dom.js";
import { counters, span } from "./format.js";
import { refresh } from "./router.js";
import { t } from "./texts.js";

const POLL_MS = 500;
/** @type {Record<string, string>} */
const TONES = { running: "busy", done: "well", failed: "wrong", cancelled: "look" };

/** @param {any} task */
export const isOpen = (task) => task.state === "queued" || task.state === "running";

/** @param {any} task */
export const stateOf = (task) => badge(task.cancelling && isOpen(task) ? "cancelling" : task.state, TONES[task.state]);

/**
 * Only some tasks know their total. The others get a moving bar and their counters.
 * @param {{counts: Record<string, number>, error: string, findings: string[], findings_left_out: number}} task
 */
export function progressOf(task) {
	const { seconds_left: secondsLeft, ...counts } = task.counts;
	const { total, restored, messages, failed } = counts;
	const findings = [...task.findings, ...task.findings_left_out ? [`${task.findings_left_out} more are in the log`] : []];
	return make("div", {}, isOpen(task) && make("progress", { "aria-label": "Progress", ...total ? { max: total, value: restored === undefined ? messages : restored + failed } : {} }),
		counters(counts) || (!isOpen(task) && "–"), isOpen(task) && secondsLeft > 0 && make("p", {}, `About ${span(secondsLeft)} left`), task.error && make("p", { class: "problem" }, task.error),
		findings.length > 0 && make("ul", { class: "findings" }, findings.map((finding) => make("li", {}, finding))));
}

/**
 * Follows a task in a dialog until it ends or the user closes the dialog.
 * @type {(title: string, id: string, url?: string) => void}
 */
export function follow(title, id, url = path`/v1/tasks/${id}`) {
	const status = make("div", { class: "stack", role: "status" }, make("progress", { "aria-label": "Progress" }));
	const dialog = openDialog(title, status, make("p", {}, t("The task continues if you close this dialog.")), buttons(closeButton("Close")));
	const poll = async () => {
		const task = await get(url);
		fill(status, stateOf(task), progressOf(task));
		if (!isOpen(task)) {
			status.nextElementSibling?.remove();
			await refresh();
		} else if (dialog.open) {
			setTimeout(pollOrReport, POLL_MS);
		}
	};
	const pollOrReport = () => poll().catch((problem) => fill(status, make("p", { class: "problem" }, problem.message)));
	pollOrReport();
}
