/* Who changed what in an account, and the undo with its preview. */

import { action, askFirst } from "./action.js";
import { Problem, get, path, query, serverNow } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { buttons, make, panel, twoLines } from "./dom.js";
import { applyFilter, filterForm } from "./form.js";
import { count, counters, time, withLocalTimes } from "./format.js";
import { follow } from "./progress.js";
import { PAGE_SIZE, actionsColumn, pager, table } from "./table.js";
import { t } from "./texts.js";

/** @typedef {{since_us: number, until_us?: number, by?: string, mailbox?: string}} Selection */

const UNDOABLE = ["move", "delete", "flag", "rename-folder", "delete-folder", "acl"];
const PERIOD_FIELDS = [{ name: "length", label: "The last", type: "number", value: 1, required: true, attributes: { min: 1 } },
	{ name: "unit", label: "Unit", value: "3600", choices: [["60", "minutes"], ["3600", "hours"], ["86400", "days"]] }];
const BY_FIELD = { name: "by", label: "By", help: "An app password's name, a login, a protocol such as pop3, or an IP address." };
const FOLDER_FIELD = { name: "mailbox", label: "Folder" };

/** @type {[string, string][]} */
const SECTIONS = [
	["change", "It will"],
	["grant", "It can give access again"],
	["kept", "These stay, because of a later change"],
	["lost", "These cannot be taken back"],
];

/** @type {(url: string, selection: Selection, preview: any) => void} */
function showPreview(url, selection, preview) {
	/** @type {(kind: string) => HTMLElement[]} */
	const itemsOf = (kind) => preview.lines.flatMap((/** @type {any} */ line) => (line.kind === kind ? [make("li", {}, withLocalTimes(line.text))] : []));
	const hasWork = itemsOf("change").length + itemsOf("grant").length > 0;
	const title = "Preview of the undo";
	const details = [make("p", { id: "undo-counts" }, hasWork ? counters(preview.counts) : t("There is nothing to take back.")),
		SECTIONS.map(([kind, heading]) => itemsOf(kind).length > 0 && [make("h3", {}, t(heading)), make("ul", { class: "findings" }, itemsOf(kind))])];
	if (!hasWork)
		openDialog(title, details, buttons(closeButton("Close")));
	else
		askFirst({ id: "undo", label: "Undo", submitId: "undo-submit", title, details, method: "POST", url,
			fields: preview.grant_code ? [{ name: "grant", label: "Give this access again", type: "checkbox" }] : [],
			body: ({ grant }) => ({ ...selection, until_us: preview.until_us, grant_code: grant ? preview.grant_code : undefined }),
			done: (task) => follow("Undoing", task.id, `${url}/${task.id}`) });
}

/** @type {(address: string, selectionOf: (values: import("./form.js").Values) => Selection) => Pick<import("./action.js").Action, "method" | "url" | "run" | "done">} */
function previewing(address, selectionOf) {
	const url = path`/v1/users/${address}/undo`;
	const run = async (/** @type {import("./form.js").Values} */ values) => {
		const selection = selectionOf(values);
		return { selection, preview: await get(query(url, selection)) };
	};
	return { method: "POST", url, run, done: ({ selection, preview }) => showPreview(url, selection, preview) };
}

/** @param {string} address */
const undoPeriod = (address) => action({ id: "undo", label: "Undo a period…", title: "Undo recent changes", submit: "Preview",
	note: "This takes back deletions, moves, flag changes and changes of folders. New mail stays.",
	...previewing(address, ({ length, unit, ...rest }) => ({ since_us: Math.max(1, serverNow() - length * unit * 1e6), ...rest })),
	prepare: async () => {
		const { subject, by, mailbox } = await applyFilter();
		if (subject)
			throw new Problem(0, "A period covers every subject. Press Undo beside an entry, or clear “Subject or sender”.");
		return { fields: [...PERIOD_FIELDS, { ...BY_FIELD, value: by }, { ...FOLDER_FIELD, value: mailbox }] };
	} });

/** @type {(address: string, event: any) => import("./dom.js").Content} No two changes of an account have the same time. */
const undoEntry = (address, { account, action: kind, actor, at_us: at }) => account === address && UNDOABLE.includes(kind) && !["undo", "server"].includes(actor.kind)
	&& action({ id: `undo-${at}`, label: "Undo", ...previewing(address, () => ({ since_us: at, until_us: at })) });

/** @type {(address: string, event: any) => import("./dom.js").Content} */
function whatOf(address, { account, text, messages, count: total }) {
	const subjects = messages.map((/** @type {any} */ message) => `“${message.subject}”`);
	const more = subjects.length > 0 && total > subjects.length ? [`${count(total - subjects.length, "other")}`] : [];
	return twoLines(account === address ? text : `${text}, in the account of ${account}`, [...subjects, ...more].join(", "));
}

/** @type {(address: string, route: import("./router.js").Route) => Promise<HTMLElement>} */
export async function journalPanel(address, { filter, pages }) {
	const selection = { by: filter.by, mailbox: filter.mailbox, subject: filter.subject, limit: PAGE_SIZE, until_us: pages.at(-1) };
	const { events, has_more: hasMore } = await get(query(path`/v1/users/${address}/journal`, selection));
	return panel("Activity", "Changes of the last 60 days.", undoPeriod(address),
		filterForm("journal", [{ name: "subject", label: "Subject or sender" }, { name: "by", label: "By" }, FOLDER_FIELD], "Search"),
		table("Activity", [
			["When", (event) => time(event.at_us), "time"],
			["Who", (event) => event.actor.text],
			["What", (event) => whatOf(address, event)],
			actionsColumn((event) => undoEntry(address, event)),
		], events, "No change was found."),
		pager("journal", hasMore ? String(events.at(-1).at_us) : null));
}
