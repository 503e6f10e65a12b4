/* Two-step login: turning it on with an authenticator app, and off. */

import { action } from "./action.js";
import { ask, caller, get, path, saveFile } from "./api.js";
import { closeButton, closeDialog, openDialog, openOneTimeDialog } from "./dialog.js";
import { badge, buttons, copyable, facts, make, panel, say } from "./dom.js";
import { form, submitButton } from "./form.js";
import { qrCode } from "./qr_code.js";
import { refresh } from "./router.js";
import { CODE_FIELD } from "./sign_in.js";
import { t } from "./texts.js";

/** @param {{codes: string[]}} answer */
export function showRecoveryCodes({ codes }) {
	const save = make("button", { type: "button", id: "save-codes", onclick: () => saveFile(`${codes.join("\n")}\n`, "recovery-codes.txt") }, t("Download"));
	openOneTimeDialog("Your recovery codes", make("p", {}, t("If you lose the app, each of these signs you in once. Keep them apart from your phone. They cannot be shown again.")),
		copyable("recovery-codes", codes.join("\n")), buttons(save, closeButton("Done")));
}

/** @typedef {{key: string, secret: string, url: string, qr_code: string[]}} Offer */

/** @param {Offer} offer */
export const keyOffer = ({ secret, url, qr_code: rows }) => [qrCode(rows, "The QR code for the authenticator app"),
	make("div", { class: "acts" }, make("a", { id: "open-authenticator", class: "button", href: url }, t("Open the app on this device"))),
	make("p", {}, t("Or type this key into the app:")), copyable("secret", secret)];

/** @type {(url: string, offer: Offer) => void} */
function confirmKey(url, offer) {
	openDialog("Scan this with an authenticator app", keyOffer(offer),
		form("dialog", [{ ...CODE_FIELD, required: true }], async ({ code }) => {
			await ask("PUT", url, { key: offer.key, code: code.replaceAll(" ", "") });
			closeDialog();
			say("Two-step login is on. Give each mail program an app password.");
			await ask("POST", `${url}/recovery-codes`).then(showRecoveryCodes,
				(problem) => say(`Two-step login is on, but you have no recovery codes. ${problem.message}`, true));
			await refresh();
		}, [closeButton("Cancel"), submitButton("dialog-submit", "Turn on")]));
}

/** @param {string} address */
export async function totpPanel(address) {
	const url = path`/v1/users/${address}/totp`;
	const { enabled, recovery_codes_left: left, confirmed } = await get(url);
	const renew = address === caller.name && action({ id: "totp-recovery", label: "New recovery codes", method: "POST", url: `${url}/recovery-codes`,
		warning: left ? "Your earlier recovery codes stop working." : undefined, done: showRecoveryCodes });
	const confirm = confirmed === false && action({ id: "totp-confirm", label: "Confirm for the console", submit: "Confirm", method: "POST", url: `${url}/confirm`,
		note: "An administrator's authenticator opens the console only once it is confirmed. Ask the user in person for a current code.",
		fields: [{ ...CODE_FIELD, label: "Code from the user's authenticator app", required: true }], body: ({ code }) => ({ code: code.replaceAll(" ", "") }),
		done: "Confirmed the authenticator." });
	return panel("Two-step login", "The web pages then also ask for a code from an authenticator app, and mail programs need app passwords.", enabled
		? [confirm, renew, action({ id: "totp-off", label: "Turn off", method: "DELETE", url, warning: "The password alone is enough again.", done: "Two-step login is off." })]
		: address === caller.name && action({ id: "totp-on", label: "Turn on", primary: true, method: "POST", url, done: (offer) => confirmKey(url, offer) }),
	facts(["State", enabled ? badge("on", "well") : badge("off")], enabled && ["Recovery codes", left ? t(`${left} left`) : badge("none", "look")]));
}
