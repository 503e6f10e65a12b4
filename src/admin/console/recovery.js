/* A user's recovery address, and the request for a link to it. */

import { action, askFirst } from "./action.js";
import { get, may, path } from "./api.js";
import { facts, make, panel } from "./dom.js";
import { t } from "./texts.js";

/** @param {string} user */
export async function recoveryPanel(user) {
	const url = path`/v1/users/${user}/recovery-address`;
	if (!may("GET", url))
		return null;
	const { address, unconfirmed } = await get(url);
	return panel("Recovery address", "The link for a forgotten password goes there, and so do notices of important changes.", [
		Boolean(address || unconfirmed) && action({ id: "remove-recovery", label: "Remove", method: "DELETE", url,
			warning: "Only an administrator can then help with a forgotten password.", done: "Removed the recovery address." }),
		action({ id: "set-recovery", label: "Set address", submit: "Send link", method: "PUT", url,
			fields: [{ name: "address", label: "An address at another provider", type: "address", required: true }],
			done: "Open the link in the mail to that address to confirm it." }),
	], facts(["Address", address ?? "–"], unconfirmed && ["Not confirmed yet", unconfirmed]));
}

export const forgotButton = () => make("button", { type: "button", id: "forgot", class: "link", onclick: () => askFirst({ id: "forgot", label: "Forgot password",
	submit: "Send link", method: "POST", url: "/v1/forgot-password", note: "If your password is kept in your organisation's directory, change it there.",
	fields: [{ name: "address", label: "Email address", required: true, attributes: { inputmode: "email" } }],
	done: "If this account has a recovery address, a link is on its way there. Otherwise, ask your administrator." }) }, t("Forgot password"));
