/* The self-service page. Each request carries the user's password, which is kept only in memory. */

import { Problem, ask, authorize, caller, get, may, path } from "./api.js";
import { appPasswordsPanel } from "./app_passwords.js";
import { clientSetupPanel } from "./client_setup.js";
import { byId, facts, fill, make, meter, panel, say } from "./dom.js";
import { senderListPanels } from "./drop_list.js";
import { form, submitButton } from "./form.js";
import { count, quota, size } from "./format.js";
import { forwardPanel } from "./forward.js";
import { ownQuarantinePanel } from "./own_quarantine.js";
import { journalPanel } from "./journal.js";
import { forgotButton, recoveryPanel } from "./recovery.js";
import { onSignOut, refresh, start, stop } from "./router.js";
import { scheduledPanel } from "./scheduled.js";
import { basic, passwordField, passwordForm } from "./sign_in.js";
import { chooseLanguage, t } from "./texts.js";
import { throwawaysPanel } from "./throwaways.js";
import { totpPanel } from "./totp.js";
import { unicode } from "./unicode.js";
import { summaryOf, summaryPanels } from "./user_summary.js";
import { vacationPanel } from "./vacation.js";
import { vaultPanel } from "./vault.js";

async function storagePanel() {
	const { used, limit } = await get(path`/v1/users/${caller.name}`);
	const share = Math.max(limit.bytes && used.bytes / limit.bytes, limit.count && used.count / limit.count);
	return panel("Storage", null, null, facts(
		["In use", [`${size(used.bytes)}, ${count(used.count, "message")}`, Boolean(limit.bytes || limit.count) && meter(Math.round(100 * share))]],
		["Quota", quota(limit, "unlimited")]));
}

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
		await ask("PUT", url, { password }, { Authorization: basic(caller.name, current) }).catch(async (problem) => {
			if (problem.needsCode)
				await refresh();
			throw problem.status === 401 ? new Problem(401, "The current password is wrong.") : problem;
		});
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
	{ name: "account", title: "Your account", view: () => Promise.all([clientSetupPanel(caller.name), storagePanel()]), needs: "/v1/caller" },
	{ name: "password", title: "Password", view: () => Promise.all([passwordView(), totpPanel(caller.name), recoveryPanel(caller.name)]), needs: "/v1/caller" },
	{ name: "app-passwords", title: "App passwords", view: () => appPasswordsPanel(caller.name), needs: "/v1/users/*/app-passwords" },
	{ name: "access", title: "Who has access", view: () => summaryOf(caller.name).then(summaryPanels), needs: "/v1/users/*/summary" },
	{ name: "vacation", title: "Vacation reply", view: () => vacationPanel(caller.name), needs: "/v1/users/*/vacation" },
	{ name: "forward", title: "Forwarding", view: () => forwardPanel(caller.name), needs: "/v1/users/*/forward" },
	{ name: "throwaways", title: "Throw-away addresses", view: () => throwawaysPanel(caller.name), needs: "/v1/users/*/throwaways" },
	{ name: "senders", title: "Senders", view: () => senderListPanels(path`/v1/users/${caller.name}`, "you"), needs: "/v1/users/*/drop-list" },
	{ name: "scheduled", title: "Scheduled mail", view: () => scheduledPanel(caller.name), needs: "/v1/users/*/scheduled" },
	{ name: "quarantine", title: "Quarantine", view: (route) => ownQuarantinePanel(caller.name, route), needs: "/v1/users/*/quarantine" },
	{ name: "journal", title: "Activity", view: (route) => journalPanel(caller.name, route), needs: "/v1/users/*/journal" },
	{ name: "vault", title: "Deleted mail", view: (route) => vaultPanel(caller.name, route), needs: "/v1/users/*/vault" },
];

async function enter() {
	fill(byId("caller"), unicode(caller.name));
	say("");
	await start(SECTIONS, (why) => signOut(why ?? "Your password or code is no longer accepted. Sign in again."));
}

function signOut(why = "") {
	stop();
	authorize("");
	say(why, true);
	fill(byId("main"), make("div", { class: "panel sign-in" }, make("h2", {}, t("Sign in to your mail settings")), passwordForm("sign-in", false, enter), forgotButton()));
	byId("sign-in-address").focus();
}

await chooseLanguage();
onSignOut(signOut);
signOut();
