/* Imports users and aliases from a CSV file, after a preview. The server reads the file. */

import { action } from "./action.js";
import { Problem, ask, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { badge, buttons, make, twoLines } from "./dom.js";
import { count } from "./format.js";
import { table } from "./table.js";

const ROUTE = "/v1/user-sheet";
/* A request may have 1 MiB, and base64 adds a third. */
const FILE_MAX = 750 * 1024;

/** @typedef {{url: string, file: string}} Upload */
/** @typedef {{upload: Upload, rows: any[], warnings: string[]}} Report */

/** @type {(upload: Upload, isPreview: boolean) => Promise<Report>} */
async function send(upload, isPreview) {
	/** @type {Report} */
	const report = { upload, rows: [], warnings: [] };
	let after;
	do {
		const answer = await ask("POST", upload.url, { file: upload.file, dry_run: isPreview, after });
		report.rows = report.rows.concat(answer.rows);
		report.warnings = report.warnings.concat(answer.warnings);
		after = answer.next ?? undefined;
	} while (after);
	return report;
}

/** @param {import("./form.js").Values} values */
async function preview({ file, domain }) {
	if (file.size > FILE_MAX)
		throw new Problem(0, "The file is larger than 750 KiB. Split it. The operator can import a larger one with holdfastctl.");
	const bytes = Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte));
	return send({ url: query(ROUTE, { domain }), file: btoa(bytes.join("")) }, true);
}

/** @type {(report: Report, isPreview: boolean) => void} */
function show({ upload, rows, warnings }, isPreview) {
	/** @type {Record<string, [string, string?]>} */
	const badges = { added: [isPreview ? "new" : "added", "well"], there_already: ["unchanged"], skipped: ["skipped", "look"], failed: ["error", "wrong"] };
	const failed = rows.filter((row) => row.result === "failed");
	const added = rows.filter((row) => row.result === "added").length;
	openDialog(isPreview ? "Preview of the import" : "The import has finished",
		make("p", {}, `${isPreview ? "To add" : "Added"}: ${count(added, "row")}. With errors: ${count(failed.length, "row")}.`),
		warnings.map((warning) => make("p", { class: "problem" }, `Warning: ${warning}`)),
		buttons(closeButton(isPreview ? "Cancel" : "Close"), isPreview && added > 0 && action({ id: "confirm-import", label: "Import", primary: true,
			method: "POST", url: ROUTE, run: () => send(upload, false), done: (report) => show(report, false) })),
		table("Rows", [
			["Line", (row) => String(row.line), "number"],
			["Address", (row) => twoLines(row.address, row.name)],
			["Result", (row) => [badge(...badges[row.result]), " ", row.detail]],
		], [...failed, ...rows.filter((row) => row.result !== "failed")]));
}

export const importAction = () => action({ id: "import", label: "Import CSV", submit: "Preview", method: "POST", url: ROUTE,
	note: "The first row names the columns: Email, Name, Password, and optionally Quota, Enabled and Aliases. A row with Targets is an alias.",
	fields: [{ name: "file", label: "CSV file", type: "file", required: true }, { name: "domain", label: "Domain", help: "For names that have none." }],
	run: preview, done: (report) => show(report, true) });
