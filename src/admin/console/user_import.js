/* Imports users and aliases from a CSV file, after a preview. The server reads the file. */

import { action, askFirst } from "./action.js";
import { Problem, ask, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, copyable, make, twoLines } from "./dom.js";
import { count } from "./format.js";
import { table } from "./table.js";

const ROUTE = "/v1/user-sheet";
/* A request may have 1 MiB, and base64 adds a third. */
const FILE_MAX = 750 * 1024;

/** @typedef {{url: string, file: string, invite: boolean}} Upload */
/** @typedef {{upload: Upload, rows: any[], warnings: string[]}} Report */

/** @type {(rows: any[], result: string) => string} */
const countOf = (rows, result) => count(rows.filter((row) => row.result === result).length, "row");

/** @type {(upload: Upload, progress: import("./action.js").Progress, total?: number) => Promise<Report>} Without a total, it is the preview. */
async function send(upload, progress, total) {
	/** @type {Report} */
	const report = { upload, rows: [], warnings: [] };
	let after;
	do {
		if (total)
			progress(`Went through ${report.rows.length} of ${count(total, "row")}, and added ${countOf(report.rows, "added")}.`, report.rows.length, total);
		else if (after)
			progress(`Checked ${count(report.rows.length, "row")}.`);
		const answer = await ask("POST", upload.url, { file: upload.file, invite: upload.invite, dry_run: !total, after });
		report.rows = report.rows.concat(answer.rows);
		report.warnings = report.warnings.concat(answer.warnings);
		after = answer.next ?? undefined;
	} while (after);
	return report;
}

/** @type {NonNullable<import("./action.js").Action["run"]>} */
async function preview({ file, domain, invite }, progress) {
	if (file.size > FILE_MAX)
		throw new Problem(0, "The file is larger than 750 KiB. Split it. The operator can import a larger one with holdfastctl.");
	const bytes = Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte));
	return send({ url: query(ROUTE, { domain }), file: btoa(bytes.join("")), invite }, progress);
}

/** @type {(report: Report, isPreview: boolean) => void} */
function show({ upload, rows, warnings }, isPreview) {
	/** @type {Record<string, [string, string?]>} */
	const badges = { added: [isPreview ? "new" : "added", "well"], there_already: ["exists"], skipped: ["skipped", "look"], failed: ["error", "wrong"] };
	const title = isPreview ? "Preview of the import" : "The import has finished";
	const details = [
		make("p", {}, `${isPreview ? "To add" : "Added"}: ${countOf(rows, "added")}. With errors: ${countOf(rows, "failed")}. A user who exists keeps the password, quota and state.`),
		warnings.map((warning) => make("p", { class: "problem" }, `Warning: ${warning}`)),
		table("Rows", [
			["Line", (row) => String(row.line), "number"],
			["Address", (row) => twoLines(row.address.split(/(?=@)/).map((/** @type {string} */ part) => make("span", { class: "unbroken" }, part)), row.name), "whole"],
			["Result", (row) => [badge(...badges[row.result]), " ", row.detail, row.url && copyable(`link-${row.line}`, row.url)]],
		], [...rows.filter((row) => row.result === "failed"), ...rows.filter((row) => row.result !== "failed")])];
	if (isPreview && rows.some((row) => row.result === "added"))
		askFirst({ id: "import", label: "Import", submitId: "confirm-import", title, details, method: "POST", url: ROUTE,
			run: (_, progress) => send(upload, progress, rows.length), done: (report) => show(report, false) });
	else
		openDialog(title, details, buttons(closeButton("Close")));
}

export const importAction = () => action({ id: "import", label: "Import CSV", submit: "Preview", method: "POST", url: ROUTE,
	note: "The first row names the columns: Email, Name, Password, and optionally Quota, Enabled and Aliases. A row with Targets is an alias.",
	fields: [{ name: "file", label: "CSV file", type: "file", required: true }, { name: "domain", label: "Domain", help: "For names that have none." },
		{ name: "invite", label: "Invite users without a password", type: "checkbox", help: "A link is mailed to the address in the column Invite to, or else shown once." }],
	run: preview, done: (report) => show(report, true) });
