/* The page that a link opens. Its fragment is the link's secret. Nothing changes until the user presses a button. */

import { Problem, ask, path, signIn } from "./api.js";
import { clientSetupPanel } from "./client_setup.js";
import { buttons, byId, fill, heading, make, panel, say } from "./dom.js";
import { form, submitButton } from "./form.js";
import { CODE_FIELD, basic, passwordField } from "./sign_in.js";
import { chooseLanguage, t } from "./texts.js";
import { keyOffer, showRecoveryCodes } from "./totp.js";

/* The secret must not stay in the browser's history, but a phone reloads a page when the user returns from the authenticator app. */
const KEY = "holdfast-link";
if (location.hash)
	sessionStorage.setItem(KEY, location.hash.slice(1));
const secret = sessionStorage.getItem(KEY) ?? "";
history.replaceState(null, "", location.pathname);
addEventListener("hashchange", () => location.reload());

const settingsLink = () => make("a", { id: "to-settings", class: "button", href: "/" }, t("Go to your mail settings"));

/** @param {object} values */
async function redeem(values) {
	await ask("POST", "/v1/link/redeem", { secret, ...values });
	sessionStorage.clear();
}

/**
 * A user who had an authenticator before needs its code, and so continues on the sign-in page.
 * @type {(address: string, password: string, hasEnrolled: boolean) => Promise<void>}
 */
async function welcome(address, password, hasEnrolled) {
	const isSignedIn = await signIn(basic(address, password), null).then(() => true, () => false);
	fill(byId("main"), heading(address, "Your password has been set."), isSignedIn && await clientSetupPanel(address),
		panel("Recovery address", "Add one under Password in your mail settings, in case you forget your password.", settingsLink()));
	if (hasEnrolled)
		await ask("POST", path`/v1/users/${address}/totp/recovery-codes`).then(showRecoveryCodes,
			(problem) => say(`Two-step login is on, but you have no recovery codes. ${problem.message}`, true));
}

/** @param {any} link */
function passwordPanel({ address, offer, requires_two_step: isRequired }) {
	const fields = [passwordField("password", "New password", "new-password"), passwordField("again", "New password again", "new-password"),
		...offer ? [{ ...CODE_FIELD, required: isRequired, help: isRequired ? undefined : "Leave it empty to do without two-step login." }] : []];
	const element = form("link", fields, async ({ password, again, code }) => {
		if (password !== again)
			throw new Problem(0, "The new passwords differ.");
		await redeem({ password, ...code && { key: offer.key, code: code.replaceAll(" ", "") } });
		await welcome(address, password, Boolean(code));
	}, submitButton("link-save", "Set password"));
	if (offer)
		element.children[1].after(make("h3", {}, t("Scan this with an authenticator app")), ...keyOffer(offer));
	/* This tells a password manager which entry to save. */
	element.prepend(make("input", { hidden: true, autocomplete: "username", value: address }));
	return panel("Choose your password", "Several unrelated words make a good one.", null, element);
}

/** @param {string} address */
const confirmationPanel = (address) => panel("Recovery address", "Links for a forgotten password of this account will go to the address that received this link.", null,
	form("link", [], async () => {
		await redeem({});
		fill(byId("main"), heading(address, "Your recovery address is confirmed."), buttons(settingsLink()));
	}, submitButton("link-save", "Confirm")));

/** The authenticator app has the first key that was offered, so a reload keeps that. */
async function openLink() {
	const link = await ask("POST", "/v1/link/open", { secret: secret || "-" });
	if (link.offer) {
		link.offer = JSON.parse(sessionStorage.getItem(secret) ?? "null") ?? link.offer;
		sessionStorage.setItem(secret, JSON.stringify(link.offer));
	}
	return [heading(link.address), link.kind === "confirmation" ? confirmationPanel(link.address) : passwordPanel(link)];
}

await chooseLanguage();
fill(byId("main"), await openLink().catch((problem) => [make("p", { class: "problem", role: "alert" }, t(problem.message)), buttons(settingsLink())]));
