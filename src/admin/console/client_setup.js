/* The settings for mail programs, and the QR code that takes them to a phone. */

import { action } from "./action.js";
import { caller, path } from "./api.js";
import { closeButton, openOneTimeDialog } from "./dialog.js";
import { buttons, copyable, facts, make, panel } from "./dom.js";
import { qrCode } from "./qr_code.js";
import { t } from "./texts.js";

/**
 * One of the documents that the server gives to mail programs; null if it has none.
 * @type {(url: string) => Promise<?Document>}
 */
export async function fetchXml(url) {
	const response = await fetch(url);
	return response.ok ? new DOMParser().parseFromString(await response.text(), "text/xml") : null;
}

/** @type {(address: string, hasCalendars?: boolean) => Promise<HTMLElement>} */
export async function settingsList(address, hasCalendars) {
	const file = await fetchXml("/mail/config-v1.1.xml");
	if (!file)
		return make("p", {}, t("Ask your administrator for the settings."));
	/** @type {(title: string, type: string) => [string, string] | false} */
	const row = (title, type) => {
		const [host, port, socket] = ["hostname", "port", "socketType"].map((name) => file.querySelector(`[type=${type}] ${name}`)?.textContent);
		return Boolean(host) && [title, `${host}, port ${port}, ${socket === "SSL" ? "SSL/TLS" : socket}`];
	};
	const dav = `https://${file.querySelector("emailProvider")?.id}/SOGo/dav/`;
	return facts(["User name", address], row("Incoming (IMAP)", "imap"), row("Incoming (POP3)", "pop3"), row("Outgoing (SMTP)", "smtp"),
		hasCalendars ? ["Calendars and contacts (CalDAV, CardDAV)", dav] : false);
}

/** @type {(address: string, primary?: boolean) => ?HTMLElement} */
export const phoneAction = (address, primary) => action({ id: "set-up-phone", label: "Set up a phone", submit: "Continue", primary, method: "POST",
	url: path`/v1/users/${address}/phones`, note: "The phone gets an app password of its own, which can be revoked if it is lost.",
	fields: [{ name: "name", label: "Name of the phone", value: "Phone", required: true }], done: ({ qr_code: rows, password, url }) => {
		/* A phone cannot scan its own screen. */
		const isPhone = matchMedia("(pointer: coarse), (max-width: 42rem)").matches;
		const code = qrCode(rows, "The QR code for the phone");
		const link = buttons(make("a", { id: "this-device", class: isPhone ? "button primary" : "button", href: url, target: "_blank" }, t("Set up this device")));
		openOneTimeDialog(isPhone ? "Set up a phone" : "Scan this with the phone's camera",
			isPhone ? [link, make("details", {}, make("summary", {}, t("A QR code for another phone")), code)] : [code, link],
			make("p", {}, t("The link and the code contain this app password, so show them to nobody else. It cannot be shown again.")),
			copyable("secret", password), buttons(closeButton("Done")));
	} });

/** @param {string} address */
export const clientSetupPanel = async (address) => panel("Mail programs", "Most programs find these settings from your address.",
	phoneAction(address, true), await settingsList(address, caller.calendars));
