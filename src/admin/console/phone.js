/* The page that the QR code opens on a phone. Its fragment is "PASSWORD.ADDRESS", with the address in base64url. ".dav" follows if the user has calendars. */

import { fetchXml, settingsList } from "./client_setup.js";
import { byId, copyable, fill, heading, make, panel } from "./dom.js";
import { chooseLanguage, t } from "./texts.js";

async function applePanel() {
	if (!await fetchXml("/mail/apple.mobileconfig"))
		return null;
	const href = "/mail.mobileconfig";
	/* The profile has to come from the server, with its content type. The cookie keeps the password out of the URL. */
	const onclick = () => {
		document.cookie = `holdfast-phone=${encodeURIComponent(login)}; Path=${href}; Max-Age=60; Secure; SameSite=Strict`;
	};
	return panel("iPhone and iPad", "Download the profile in Safari. Then open Settings, choose Profile Downloaded, and install it.",
		make("a", { id: "profile", class: "button primary", href, onclick }, t("Download the profile")));
}

/** @param {string} text */
function decoded(text) {
	try {
		return new TextDecoder().decode(Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (one) => one.charCodeAt(0)));
	} catch {
		return "";
	}
}

/* The password must not stay in the browser's history, but a phone reloads a page when the user returns from its settings. */
const KEY = "holdfast-phone";
if (location.hash)
	sessionStorage.setItem(KEY, location.hash.slice(1));
const login = sessionStorage.getItem(KEY) ?? "";
const [password, encoded = "", extra] = login.split(".");
const address = decoded(encoded);
history.replaceState(null, "", location.pathname);
await chooseLanguage();
fill(byId("main"), !address ? make("p", { class: "problem" }, t("This link is incomplete. Set up the phone again.")) : [
	heading(address),
	await applePanel(),
	panel("Android and other apps", "Add an account of the type IMAP or “Other”, with your address and this password.", null,
		copyable("password", password), await settingsList(address, extra === "dav")),
]);
