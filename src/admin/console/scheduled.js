/* The mail that a user has scheduled. */

import { action } from "./action.js";
import { get, may, path, query } from "./api.js";
import { panel, shortList } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, table } from "./table.js";

/** @param {string} url A mail can be on several pages, each time with some of its recipients. */
async function findAll(url) {
	const mails = new Map();
	let after;
	do {
		const answer = await get(query(url, { after }));
		for (const mail of answer.mails)
			mails.set(mail.id, { ...mail, recipients: [...new Set([...mails.get(mail.id)?.recipients ?? [], ...mail.recipients])] });
		after = answer.next;
	} while (after);
	return [...mails.values()].sort((a, b) => a.send_us - b.send_us);
}

/** @param {string} user */
export async function scheduledPanel(user) {
	const url = path`/v1/users/${user}/scheduled`;
	return may("GET", url) && panel("Scheduled mail", "This mail waits on the server until its time.", null, table("Scheduled mail", [
		["Subject", (mail) => mail.subject || "–"],
		["To", (mail) => shortList(mail.recipients)],
		["When", (mail) => time(mail.send_us), "time"],
		actionsColumn((mail) => action({ id: `cancel-${mail.id}`, label: "Do not send", method: "DELETE", url: `${url}/${mail.id}`,
			warning: "The mail will not be sent. A copy in your Sent folder stays there.", done: "The mail will not be sent." })),
	], await findAll(url), "No mail is scheduled."));
}
