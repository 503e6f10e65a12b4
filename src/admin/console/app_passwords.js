/* A user's app passwords and JMAP tokens. */

import { action } from "./action.js";
import { getList, path } from "./api.js";
import { showSecret } from "./dialog.js";
import { panel } from "./dom.js";
import { time } from "./format.js";
import { actionsColumn, table } from "./table.js";

/** @type {import("./form.js").Field} */
export const DAYS_FIELD = { name: "days", label: "Expires after (days)", type: "number", help: "Leave it empty for no expiry.", attributes: { min: 1 } };

/** @typedef {{route: string, list: string, secret: string, title: string, noun: string, note: string}} Kind */

/** @type {(address: string, kind: Kind) => Promise<HTMLElement>} */
async function secretsPanel(address, { route, list, secret, title, noun, note }) {
	const url = path`/v1/users/${address}/${route}`;
	const create = action({ id: `create-${route}`, label: `Create ${noun}`, submit: "Create", primary: true, method: "POST", url,
		fields: [{ name: "name", label: "Device or purpose", required: true }, DAYS_FIELD],
		done: (made) => showSecret(`The new ${noun}`, made[secret]) });
	return panel(title, note, create, table(title, [
		["Name", (one) => (one.protocols ? `${one.name} (only ${one.protocols.join(", ")})` : one.name)],
		["Created", (one) => time(one.created_us), "time"],
		["Expires", (one) => time(one.expires_us, "never"), "time"],
		actionsColumn((one) => action({ id: `revoke-${one.id}`, label: "Revoke", title: `Revoke ${one.name}?`, method: "DELETE", url: `${url}/${one.id}`,
			warning: "Programs that use it can no longer log in. All others have to reconnect.", done: `Revoked ${one.name}.` })),
	], await getList(url, list), `There are no ${noun}s.`));
}

/** @param {string} address */
export const appPasswordsPanel = (address) => secretsPanel(address, { route: "app-passwords", list: "app_passwords", secret: "password",
	title: "App passwords", noun: "app password", note: "A separate password for one mail program or device, which can be revoked by itself." });

/** @param {string} address */
export const userTokensPanel = (address) => secretsPanel(address, { route: "tokens", list: "tokens", secret: "token",
	title: "JMAP tokens", noun: "token", note: "Bearer tokens for JMAP clients." });
