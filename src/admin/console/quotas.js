/* The default quota, users by their quota use, and the dialog that sets any quota. */

import { action } from "./action.js";
import { ask, caller, get, getList, query } from "./api.js";
import { facts, heading, make, meter, panel } from "./dom.js";
import { AGE_FIELD } from "./folders.js";
import { filterForm } from "./form.js";
import { count, quota, size } from "./format.js";
import { follow } from "./progress.js";
import { link } from "./router.js";
import { PAGE_SIZE, table } from "./table.js";

const MIB = 1024 * 1024;

/** @type {import("./form.js").Field} */
export const SIZE_FIELD = { name: "size", label: "Size (MiB)", type: "number", attributes: { min: 0, max: 1e9, step: "any" } };

/** @param {import("./form.js").Values} values */
export const limitsOf = (values) => ({ bytes: Math.ceil((values.size ?? 0) * MIB), count: values.messages ?? 0 });

/** @type {(limits: {bytes: number, count: number}) => import("./form.js").Values} */
const valuesOf = (limits) => ({ size: limits.bytes / MIB || null, messages: limits.count || null });

/**
 * The route replaces both limits. So they are read again before the save, and only those that the user has edited change.
 * @type {(id: string, title: string, url: string, read: () => Promise<{bytes: number, count: number}>, label?: string, note?: string) => ?HTMLElement}
 */
export const quotaAction = (id, title, url, read, label = "Set quota", note = "An empty field inherits the default.") =>
	action({ id, label, title, note, submit: "Save", method: "PUT", url, done: "Saved the limits.", prepare: async () => {
		const shown = valuesOf(await read());
		return { fields: [{ ...SIZE_FIELD, value: shown.size },
			{ name: "messages", label: "Messages", type: "number", value: shown.messages, attributes: { min: 0, max: 1e12 } }],
		run: async (values) => {
			const edited = Object.entries(values).filter(([name, value]) => (value ?? null) !== shown[name]);
			await ask("PUT", url, limitsOf({ ...valuesOf(await read()), ...Object.fromEntries(edited) }));
		} };
	} });

const expireEverywhere = () => action({ id: "expire-all", label: "Expire old mail", submit: "Expire", method: "POST", url: "/v1/expire",
	warning: "This deletes old mail from one folder of every user.",
	fields: [{ name: "mailbox", label: "Folder", value: "\\Trash", required: true, help: "A path, or a special use such as \\Trash or \\Junk." }, AGE_FIELD],
	body: ({ mailbox, days }) => ({ mailbox, older_than_s: days * 86400 }), done: (task) => follow("Expiring old mail", task.id) });

/** @type {import("./router.js").View} */
export async function quotasView({ filter }) {
	const [defaults, users] = await Promise.all([get("/v1/quota"), getList(query("/v1/quota-use", { domain: filter.domain, limit: PAGE_SIZE }), "users")]);
	return [
		heading("Quotas", "A user's own quota comes first, then the domain's, then the server's default.", expireEverywhere()),
		panel("Server default", null, quotaAction("set-default-quota", "Default quota of the server", "/v1/quota", async () => (await get("/v1/quota")).quota, "Set default",
			"An empty field takes the value in holdfast.conf."), facts(["In force", quota(defaults.limit, "unlimited")])),
		panel("Fullest accounts", `The first ${PAGE_SIZE}, by share of the quota. The figures can lag behind.`, null,
			!caller.domain && filterForm("quotas", [{ name: "domain", label: "Domain" }]),
			table("Users by quota use", [
				["User", (user) => link(user.address, "users", user.address)],
				["Use", (user) => (user.limit.bytes || user.limit.count ? make("div", {}, `${user.percent}%`, meter(user.percent)) : "–")],
				["Stored", (user) => `${size(user.used.bytes)}, ${count(user.used.count, "message")}`],
				["Quota", (user) => quota(user.limit, "unlimited")],
			], users, "No storage use has been recorded yet.")),
	];
}
