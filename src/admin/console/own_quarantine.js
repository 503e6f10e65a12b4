/* The mail for one user that is in the quarantine. */

import { action } from "./action.js";
import { get, path, query } from "./api.js";
import { panel } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, pageOf, pager, table } from "./table.js";
import { t } from "./texts.js";

/** @type {(address: string, route: import("./router.js").Route) => Promise<HTMLElement>} */
export async function ownQuarantinePanel(address, route) {
	const { mails, next } = await get(query(path`/v1/users/${address}/quarantine`, pageOf(route)));
	return panel("Quarantine", "This mail was held back. You can release spam yourself. For other mail, ask your administrator.", null, table("Quarantine", [
		["Subject", (mail) => mail.subject || t("(no subject)")],
		["From", (mail) => mail.sender || "–"],
		["Arrived", (mail) => time(mail.stored_us), "time"],
		actionsColumn((mail) => mail.releasable && action({ id: `release-${mail.id}`, label: "Release", method: "POST",
			url: path`/v1/users/${address}/quarantine/${mail.id}/release`, done: "Released the mail." })),
	], mails, next ? "There is none among the newest. The next page has older mail." : "No mail was held back."), pager("quarantine", next));
}
