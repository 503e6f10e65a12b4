/* The console: its sections, and signing in. A token is kept for this tab alone, and a password only in memory. */

import { aliasesView } from "./aliases.js";
import { authorize, caller, get, signIn } from "./api.js";
import { dataCentresView } from "./data_centres.js";
import { byId, fill, make, say } from "./dom.js";
import { domainsView } from "./domains.js";
import { dropListView } from "./drop_list.js";
import { findMailView } from "./find_mail.js";
import { form, submitButton } from "./form.js";
import { overviewView } from "./overview.js";
import { plotsView } from "./plots.js";
import { queueView } from "./queue.js";
import { quotasView } from "./quotas.js";
import { recallView } from "./recall.js";
import { repositoriesView } from "./repositories.js";
import { onSignOut, start, stop } from "./router.js";
import { passwordForm } from "./sign_in.js";
import { storageView } from "./storage.js";
import { movesView } from "./moves.js";
import { tasksView } from "./tasks.js";
import { tenantsView } from "./tenants.js";
import { tokensView } from "./tokens.js";
import { traceView } from "./trace.js";
import { unicode } from "./unicode.js";
import { usersView } from "./users.js";
import { vaultView } from "./vault.js";

const KEY = "holdfast-token";
const SIGN_IN_WAIT_MS = 2000;

/** @type {import("./router.js").Section[]} */
const SECTIONS = [
	{ name: "overview", title: "Overview", view: overviewView, needs: "/v1/overview", refreshMs: 10000 },
	{ name: "plots", title: "Activity", view: plotsView, needs: "/v1/history", refreshMs: 10000 },
	{ group: "Directory", name: "users", title: "Users", view: usersView, needs: "/v1/users" },
	{ group: "Directory", name: "domains", title: "Domains", view: domainsView, needs: "/v1/domains" },
	{ group: "Directory", name: "tenants", title: "Tenants", view: tenantsView, needs: "/v1/tenants" },
	{ group: "Directory", name: "aliases", title: "Aliases", view: aliasesView, needs: "/v1/aliases" },
	{ group: "Directory", name: "quotas", title: "Quotas", view: quotasView, needs: "/v1/quota-use" },
	{ group: "Mail", name: "find", title: "Find a mail", view: findMailView, needs: "/v1/mail-log" },
	{ group: "Mail", name: "recall", title: "Search and recall", view: recallView, needs: "/v1/mail-searches" },
	{ group: "Mail", name: "queue", title: "Queue", view: queueView, needs: "/v1/queue/mails", refreshMs: 5000 },
	{ group: "Mail", name: "repositories", title: "Quarantine", view: repositoriesView, needs: "/v1/repositories/*/mails" },
	{ group: "Mail", name: "vault", title: "Deleted mail", view: vaultView, needs: "/v1/users/*/vault" },
	{ group: "Mail", name: "trace", title: "Trace", view: traceView, needs: "/v1/trace/*" },
	{ group: "Mail", name: "drop-list", title: "Senders", view: dropListView, needs: "/v1/drop-list" },
	{ group: "Server", name: "storage", title: "Storage", view: storageView, needs: "/v1/overview", refreshMs: 10000 },
	{ group: "Server", name: "moves", title: "Moves", view: movesView, needs: "/v1/moves", refreshMs: 2000,
		applies: () => get("/v1/moves?limit=1000").then(({ moves, next }) => moves.length > 0 || Boolean(next)) },
	{ group: "Server", name: "tasks", title: "Tasks", view: tasksView, needs: "/v1/tasks", refreshMs: 2000 },
	{ group: "Server", name: "tokens", title: "API tokens", view: tokensView, needs: "/v1/tokens" },
	{ group: "Server", name: "data-centres", title: "Data centres", view: dataCentresView, needs: "/v1/data-centers", refreshMs: 5000,
		applies: () => get("/v1/data-centers").then((status) => status.data_centers.length > 1) },
];

/** @param {string} whenExpired */
async function show(whenExpired) {
	const name = caller.name === "admin.token_file" ? "Administrator" : unicode(caller.name);
	fill(byId("caller"), name, make("small", {}, [caller.role, caller.tenant ?? unicode(caller.domain ?? "")].filter(Boolean).join(", ")));
	say("");
	await start(SECTIONS, (why) => signOut(why ?? whenExpired));
}

/** @param {string} token */
async function enter(token) {
	await signIn(`Bearer ${token}`);
	sessionStorage.setItem(KEY, token);
	await show("The token has expired or was revoked.");
}

/* The form must appear even if the store does not answer. */
const leadsWithPassword = () => Promise.race([get("/v1/sign-in").then((answer) => answer.password_first, () => false),
	new Promise((resolve) => { setTimeout(resolve, SIGN_IN_WAIT_MS, false); })]);

let isPasswordFirst = false;

function signOut(why = "") {
	stop();
	authorize("");
	sessionStorage.removeItem(KEY);
	fill(byId("node"));
	say(why, true);
	const field = { name: "token", label: "API token", type: "password", required: true,
		help: "The server's operator creates one with: holdfastctl token create NAME ROLE", attributes: { id: "token", pattern: "[ -~]*" } };
	const byToken = form("sign-in", [field], ({ token }) => enter(token.trim()), submitButton("sign-in", "Sign in"));
	const byPassword = passwordForm("login", true, () => show("Your password or code is no longer accepted. Sign in again."));
	fill(byId("main"), make("div", { class: "panel sign-in" }, make("h2", {}, "Sign in to the console"), isPasswordFirst
		? [byPassword, make("details", {}, make("summary", { id: "use-token" }, "Use an API token instead"), byToken)]
		: [byToken, make("details", {}, make("summary", { id: "use-password" }, "Use your password instead"), byPassword)]));
	byId(isPasswordFirst ? "login-address" : "token").focus();
}

onSignOut(signOut);
leadsWithPassword().then((leads) => {
	const kept = sessionStorage.getItem(KEY);
	isPasswordFirst = leads;
	if (kept)
		enter(kept).catch((problem) => signOut(problem.message));
	else
		signOut();
});
