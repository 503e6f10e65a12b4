/* The quarantine and the other mail repositories. */

import { action } from "./action.js";
import { download, get, getList, path, postUntilDone, query } from "./api.js";
import { closeButton, openDialog } from "./dialog.js";
import { buttons, facts, heading, make, twoLines } from "./dom.js";
import { AGE_FIELD } from "./folders.js";
import { addressPattern, filterForm, patternField } from "./form.js";
import { count, size, time } from "./format.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";

const COUNT_MAX = 1000;

/** @param {{author: string, subject: string, text: string, attachments: string[]}} mail */
function showPreview({ author, subject, text, attachments }) {
	openDialog(subject || "(no subject)", facts(["From", author || "–"], ["Attachments", attachments.join(", ") || "none"]),
		make("div", { class: "preview", tabindex: 0 }, text || "The message has no text."),
		make("p", {}, "This is its text alone. Links, pictures and scripts are not shown."), buttons(closeButton("Close")));
}

/** @type {(url: string, mail: any) => unknown[]} */
function actionsOf(url, { id, subject, sender, recipients }) {
	const name = `The mail ${subject ? `“${subject}” ` : ""}from ${sender || "<>"} to ${recipients.join(", ") || "nobody"}`;
	return [
		action({ id: `preview-${id}`, label: "Preview", method: "GET", url: `${url}/preview`, done: showPreview }),
		action({ id: `release-${id}`, label: "Release", method: "POST", url: `${url}/release`, fields: [],
			note: `${name} is delivered without rules or filters. It cannot be recalled.`, done: "Released the mail." }),
		action({ id: `reprocess-${id}`, label: "Reprocess", method: "POST", url: `${url}/reprocess`, done: "Reprocessed the mail." }),
		action({ id: `download-${id}`, label: "Download", method: "GET", url: `${url}/content`, run: () => download(`${url}/content`, `${id}.eml`), done: String }),
		action({ id: `delete-${id}`, label: "Delete", method: "DELETE", url, warning: `${name} is deleted. Nobody is notified, and this cannot be undone.`, done: "Deleted the mail." }),
	];
}

/** @param {number} mails */
const deleted = (mails) => `Deleted ${count(mails, "mail")}.`;

/** @type {import("./router.js").View} */
export async function repositoriesView(route) {
	const { name = "quarantine", sender, recipient, contains } = route.filter;
	const url = path`/v1/repositories/${name}`;
	const [repositories, { mails, next }] = await Promise.all([getList("/v1/repositories", "repositories"),
		get(query(`${url}/mails`, { sender: addressPattern(sender), recipient: addressPattern(recipient), contains, ...pageOf(route) }))]);
	const choices = [...repositories, ...repositories.some((one) => one.name === name) ? [] : [{ name, mails: 0 }]]
		.map((one) => [one.name, `${one.name} (${one.mails}${one.mails === COUNT_MAX ? "+" : ""})`]);
	const expire = action({ id: "repository-expire", label: "Expire old mail", submit: "Expire", method: "POST", url: `${url}/expire`, fields: [AGE_FIELD],
		warning: `This deletes all older mail in ${name}, whatever the filter shows.`,
		run: ({ days }, progress) => postUntilDone(`${url}/expire`, { older_than_s: days * 86400 }, "mails", (sum) => progress(deleted(sum))), done: deleted });
	return [
		heading("Quarantine", "Mail that rules or filters have set aside, newest first.", expire),
		filterForm("repository", [{ name: "name", label: "Repository", choices, value: name }, patternField("sender", "Sender"),
			patternField("recipient", "Recipient"), { name: "contains", label: "Subject or reason" }]),
		table(`Mail in ${name}`, [
			["Subject", (mail) => twoLines(mail.subject || "(no subject)", mail.reason)],
			["Envelope", (mail) => twoLines(twoLines(mail.sender || "<>", `to ${mail.recipients.join(", ")}`),
				[mail.protocol, mail.client_address, mail.helo, mail.login].join(" ")), "wide"],
			["Stored", (mail) => twoLines(time(mail.stored_us), size(mail.bytes)), "time"],
			actionsColumn((mail) => actionsOf(`${url}/mails/${mail.id}`, mail)),
		], mails),
		pager("repository", next),
	];
}
