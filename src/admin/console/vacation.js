/* A user's vacation reply. */

import { action, editing } from "./action.js";
import { Problem, getOrNull, path, serverNow } from "./api.js";
import { badge, facts, make, panel } from "./dom.js";
import { time } from "./format.js";
import { t } from "./texts.js";

/** @param {any} vacation */
const hasEnded = ({ to_us: to }) => to > 0 && to <= serverNow();

/** @param {any} vacation */
function stateOf(vacation) {
	if (!vacation.enabled)
		return badge("off");
	if (hasEnded(vacation))
		return badge("ended");
	return vacation.from_us > serverNow() ? badge("scheduled", "busy") : badge("on", "well");
}

/** @type {(name: string, label: string, help: string, us?: number) => import("./form.js").Field[]} */
function momentFields(name, label, help, us) {
	const [day, clock] = us ? new Date(us / 1000 - new Date(us / 1000).getTimezoneOffset() * 60000).toISOString().slice(0, 16).split("T") : [];
	return [{ name: `${name}_day`, label: `${label} (optional)`, type: "date", value: day, attributes: { min: "2000-01-01", max: "2199-12-31" } },
		{ name: `${name}_time`, label: "At", type: "time", value: clock, help }];
}

/** @type {(day: string | undefined, clock: string | undefined, otherwise: string) => number | undefined} */
function momentOf(day, clock, otherwise) {
	if (clock && !day)
		throw new Problem(0, "A time needs a date.");
	return day ? new Date(`${day}T${clock ?? otherwise}`).getTime() * 1000 : undefined;
}

/** @param {any} vacation The dates of a period that is over would end the new reply too. */
function fieldsOf(vacation) {
	const period = hasEnded(vacation) ? {} : vacation;
	return [
		{ name: "enabled", label: "Send the reply", type: "checkbox", value: true },
		{ name: "subject", label: "Subject", value: vacation.subject, help: "If it is empty, the reply takes the subject of the message." },
		{ name: "text", label: "Message", type: "textarea", value: vacation.text, required: !vacation.html },
		...vacation.html ? [{ name: "html", label: "Message as HTML", type: "textarea", value: vacation.html }] : [],
		...momentFields("from", "From", "If it is empty, the reply begins with that day.", period.from_us),
		...momentFields("to", "Until", "If it is empty, that whole day is included.", period.to_us),
	];
}

/** @param {import("./form.js").Values} values */
const bodyOf = ({ from_day: fromDay, from_time: fromTime, to_day: toDay, to_time: toTime, ...rest }) =>
	({ ...rest, from_us: momentOf(fromDay, fromTime, "00:00"), to_us: momentOf(toDay, toTime, "24:00") });

/** @param {string} address */
export async function vacationPanel(address) {
	const url = path`/v1/users/${address}/vacation`;
	const vacation = await getOrNull(url) ?? {};
	const isSet = Boolean(vacation.enabled || vacation.text || vacation.html);
	const edit = action({ id: "edit-vacation", label: "Edit", title: "Vacation reply", submit: "Save", primary: true, method: "PUT", url,
		prepare: editing(url, (current) => ({ fields: fieldsOf(current ?? {}) })), body: bodyOf, done: "Saved the vacation reply." });
	const off = vacation.enabled && action({ id: "stop-vacation", label: "Turn off", method: "PUT", url,
		prepare: editing(url, (current) => ({ body: () => ({ ...current, enabled: false }) })), done: "The vacation reply is off." });
	return panel("Vacation reply", "An automatic reply to incoming mail.", [off, edit], facts(
		["State", stateOf(vacation)],
		isSet && ["Period", t(`From ${time(vacation.from_us, "now")} until ${time(vacation.to_us, "it is turned off")}`)],
		isSet && ["Subject", vacation.subject || "–"],
		isSet && ["Message", make("div", { class: "lines" }, vacation.text || vacation.html)]));
}
