/* The self-service page. Each request carries the user's password, which is kept only in memory. */

import { Problem, ask, authorize, caller, may, path, signIn } from "./api.js";
import { appPasswordsPanel } from "./app_passwords.js";
import { byId, fill, make, panel, say } from "./dom.js";
import { form, submitButton } from "./form.js";
import { forwardPanel } from "./forward.js";
import { journalPanel } from "./journal.js";
import { refresh, start, stop } from "./router.js";
import { vacationPanel } from "./vacation.js";
import { vaultPanel } from "./vault.js";

/** @type {(name: string, password: string) => string} RFC 7617, in UTF-8. */
const basic = (name, password) => `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`;

/** @type {(name: string, label: string, autocomplete: string) => import("./form.js").Field} */
const passwordField = (name, label, autocomplete) => ({ name, label, type: "password", required: true, attributes: { autocomplete } });

async function passwordView() {
	const url = path`/v1/users/${caller.name}/password`;
	if (!may("PUT", url))
		return panel("Password", "Your password is kept in your organisation's directory. Change it there.", null);
	const fields = [passwordField("current", "Current password", "current-password"),
		passwordField("password", "New password", "new-password"), passwordField("again", "New password again", "new-password")];
	/** @param {import("./form.js").Values} values */
	const change = async ({ current, password, again }) => {
		if (password !== again)
			throw new Problem(0, "The new passwords differ.");
		await ask("PUT", url, { password }, basic(caller.name, current)).catch((problem) =>
			Promise.reject(problem.status === 401 ? new Problem(401, "The current password is wrong.") : problem));
		authorize(basic(caller.name, password));
		say("Your password has been changed.");
		await refresh();
	};
	const element = form("password", fields, change, submitButton("password-save", "Change password"));
	/* This tells a password manager which entry to update. */
	element.prepend(make("input", { hidden: true, autocomplete: "username", value: caller.name }));
	return panel("Password", "Mail programs that use your password will ask for the new one. App passwords keep working.", null, element);
}

/** @type {import("./router.js").Section[]} */
const SECTIONS = [
	{ name: "password", title: "Password", view: passwordView, needs: "/v1/caller" },
	{ name: "app-passwords", title: "App passwords", view: () => appPasswordsPanel(caller.name), needs: "/v1/users/*/app-passwords" },
	{ name: "vacation", title: "Vacation reply", view: () => vacationPanel(caller.name), needs: "/v1/users/*/vacation" },
	{ name: "forward", title: "Forwarding", view: () => forwardPanel(caller.name), needs: "/v1/users/*/forward" },
	{ name: "journal", title: "Activity", view: (route) => journalPanel(caller.name, route), needs: "/v1/users/*/journal" },
	{ name: "vault", title: "Deleted mail", view: (route) => vaultPanel(caller.name, route), needs: "/v1/users/*/vault" },
];

/** @param {import("./form.js").Values} values */
async function enter({ address, password }) {
	await signIn(basic(address, password));
	fill(byId("caller"), caller.name);
	say("");
	await start(SECTIONS, () => signOut("Your password is no longer accepted. Sign in again."));
}

function signOut(why = "") {
	stop();
	authorize("");
	say(why, true);
	const fields = [{ name: "address", label: "Email address", required: true, attributes: { autocomplete: "username", inputmode: "email" } },
		{ ...passwordField("password", "Password", "current-password"), help: "An app password does not work here." }];
	fill(byId("main"), make("div", { class: "panel sign-in" }, make("h2", {}, "Sign in to your mail settings"),
		form("sign-in", fields, enter, submitButton("sign-in", "Sign in"))));
	byId("sign-in-address").focus();
}

byId("sign-out").addEventListener("click", () => signOut());
signOut();
