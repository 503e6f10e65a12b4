/* Tasks, their progress, and starting another. */

import { action, askFirst } from "./action.js";
import { Problem, ask, get, getList, path, query } from "./api.js";
import { heading, twoLines } from "./dom.js";
import { time } from "./format.js";
import { isOpen, progressOf, stateOf } from "./progress.js";
import { PAGE_SIZE, actionsColumn, pager, table } from "./table.js";

/** The server lists the oldest first, and the newest are of interest. */
async function newestFirst() {
	/** @type {any[]} */
	const tasks = [];
	let after;
	do {
		const answer = await get(query("/v1/tasks", { after }));
		tasks.push(...answer.tasks);
		after = answer.next;
	} while (after);
	return tasks.reverse();
}

/** @type {Record<string, string>} The kinds that give something up, or that override a safeguard. */
const WARNINGS = {
	"accept-loss": "This rebuilds the account even if it is healthy. Its activity is erased, so no earlier change can be undone. Every folder gets a new "
		+ "UIDVALIDITY, so mail programs download all mail again. Use it only when mail is lost and no backup has it, or when Cassandra has lost "
		+ "the account's latest changes; such an account can look healthy.",
	"gc-only-copy": "This removes purged mail from the bucket without checking for other copies of the store. A copy that still runs loses that mail.",
	"tidy-force": "This schedules all content that no message here refers to for removal, however much it is. If rows are missing, or another "
		+ "installation shares the object store, that destroys mail.",
};

/** @param {import("./form.js").Values} task */
function submitTask(task) {
	const { kind, subject } = task;
	if (kind === "accept-loss" && !subject)
		throw new Problem(0, "This task needs the address of an account.");
	return WARNINGS[kind] ? Promise.resolve() : ask("POST", "/v1/tasks", task);
}

/** @type {(answer: unknown, task: import("./form.js").Values) => string | void} */
function confirmOrReport(answer, task) {
	const done = `The task “${task.kind}” has been submitted.`;
	return answer ? done : askFirst({ id: "start-task", label: "Start", title: `Run ${task.kind} for ${task.subject ?? "all accounts"}?`,
		warning: WARNINGS[task.kind], typed: task.subject ?? task.kind, method: "POST", url: "/v1/tasks", body: () => task, done });
}

/** @param {any[]} kinds */
const startTask = (kinds) => action({ id: "start-task", label: "Start a task", submit: "Start", primary: true, method: "POST", url: "/v1/tasks", fields: [
	{ name: "kind", label: "Task", choices: kinds.filter((kind) => !kind.needs_input).map(({ kind, help }) => [kind, `${kind}: ${help}`]) },
	{ name: "subject", label: "Account address", help: "Leave it empty for all accounts." },
], run: submitTask, done: confirmOrReport });

/** @param {any} task */
const actionsOf = (task) => [
	isOpen(task) && action({ id: `cancel-${task.id}`, label: "Cancel", title: `Cancel ${task.kind}?`, submit: "Cancel the task", method: "POST",
		url: path`/v1/tasks/${task.id}/cancel`, warning: "Finished work is kept, but the task cannot be resumed.", done: "The task is being cancelled." }),
	task.state === "failed" && action({ id: `dismiss-${task.id}`, label: "Dismiss", method: "DELETE", url: path`/v1/tasks/${task.id}`, done: "Dismissed the task." }),
];

/** @type {import("./router.js").View} */
export async function tasksView({ pages }) {
	const [kinds, tasks] = await Promise.all([getList("/v1/task-kinds", "kinds"), newestFirst()]);
	const end = (pages.length + 1) * PAGE_SIZE;
	return [heading("Tasks", "Background work on all nodes, newest first.", startTask(kinds)), table("Tasks", [
		["Task", (task) => twoLines(task.kind, task.subject || "all accounts")],
		["State", stateOf],
		["Progress", progressOf],
		["Submitted", (task) => time(task.created_us), "time"],
		actionsColumn(actionsOf),
	], tasks.slice(end - PAGE_SIZE, end), "There are no tasks."), pager("tasks", tasks.length > end ? String(end) : null)];
}
