/* Shows the view that the URL's fragment names: #section/name/tab?filter=value. */

import { Problem, caller, get, may } from "./api.js";
import { byId, fill, make, say } from "./dom.js";
import { t } from "./texts.js";
import { unicode } from "./unicode.js";

/**
 * @typedef {{parts: string[], filter: Record<string, string>, pages: string[]}} Route
 *   `pages` has the cursor of each page after the first, up to the one that is shown.
 * @typedef {(route: Route) => Promise<import("./dom.js").Content>} View
 * @typedef {{name: string, title: string, view: View, needs: string, group?: string, refreshMs?: number, applies?: () => Promise<boolean>}} Section
 *   A section is offered if the caller may GET `needs`. One that does not apply is left out of the menu.
 */

const main = byId("main");
const nav = byId("nav");
/** @type {Section[]} */
let sections = [];
/** @type {(why?: string) => void} */
let onExpired;
let timer = 0;
let turn = 0;
let shown = "";

/** @returns {Route} */
export function currentRoute() {
	const [place, search] = location.hash.slice(1).split("?");
	const parameters = new URLSearchParams(search);
	const pages = parameters.getAll("after");
	parameters.delete("after");
	/* Unlike decodeURIComponent, this accepts a stray "%". */
	const parts = place.split("/").map((part) => new URLSearchParams(`x=${part.replaceAll("+", "%2B")}`).get("x") ?? "");
	return { parts, filter: Object.fromEntries(parameters), pages };
}

/** @type {(parts: string[], filter?: Record<string, string>, pages?: string[]) => string} */
export function hashOf(parts, filter = {}, pages = []) {
	const search = String(new URLSearchParams([...Object.entries(filter).filter(([, value]) => value), ...pages.map((page) => ["after", page])]));
	return `#${parts.map((part) => encodeURIComponent(part).replaceAll("%40", "@")).join("/")}${search && `?${search}`}`;
}

/** @type {(text: string, ...parts: string[]) => HTMLElement} */
export const link = (text, ...parts) => make("a", { href: hashOf(parts) }, unicode(text));

/**
 * Changes the URL. The caller then calls refresh(), as every action does.
 * @param {string} hash
 */
export function go(hash) {
	if (hash !== location.hash)
		history.pushState(null, "", hash);
}

/**
 * The tabs of one user or domain, and the content of the current one. A tab is a name, a title and a view.
 * @type {(route: Route, all: ([string, string, () => Promise<unknown>] | false)[]) => Promise<unknown[]>}
 */
export async function tabs({ parts }, all) {
	const offered = all.flatMap((tab) => (tab ? [tab] : []));
	const current = offered.find(([name]) => name === parts[2]) ?? offered[0];
	const links = offered.map(([name, title]) =>
		make("a", { id: `tab-${name}`, href: hashOf([parts[0], parts[1], name]), "aria-current": name === current[0] && "true" }, title));
	return [make("nav", { class: "tabs", "aria-label": parts[1] }, links), await current[2]().catch(failure)];
}

/** @param {any} problem */
function failure(problem) {
	if (problem.status === 401)
		throw problem;
	if (problem.status === undefined)
		reportError(problem);
	/* The user must be able to correct a search that the server has refused. */
	const search = [400, 422].includes(problem.status) && main.querySelector("form[role=search]");
	return [search, make("p", { class: "problem", role: "alert" }, t(problem.message))];
}

/* A refresh replaces all elements, so the timer starts none while the user types or has selected text. */
function isBusy() {
	const selection = getSelection();
	const hasSelection = selection && !selection.isCollapsed && main.contains(selection.anchorNode);
	return document.hidden || hasSelection || document.querySelector("dialog, main :is(input, select, textarea):focus");
}

/** @param {string} hash */
function markCurrent(hash) {
	for (const one of nav.querySelectorAll("a"))
		if (one.hash === hash)
			one.setAttribute("aria-current", "page");
		else
			one.removeAttribute("aria-current");
}

/** @param {Section} section */
function enter(section) {
	document.title = `${t(section.title)} – Holdfast`;
	markCurrent(`#${section.name}`);
	main.replaceChildren();
	main.focus({ preventScroll: true });
	scrollTo(0, 0);
}

/** @param {Section} section */
function schedule(section) {
	if (section.refreshMs)
		timer = setTimeout(() => (isBusy() ? schedule(section) : refresh(true)), section.refreshMs);
}

/* The view reports a failure itself. */
async function suspensionNotice() {
	const isSuspended = (caller.tenant || caller.domain) && caller.role !== "user" && await get("/v1/caller").then(({ suspended }) => suspended, () => false);
	return isSuspended ? make("p", { id: "suspended", class: "problem" },
		"Your provider has suspended your organisation. Its users cannot log in, and its outgoing mail is held. Incoming mail still arrives.") : null;
}

export async function refresh(isTimer = false) {
	if (!sections.length)
		return;
	const mine = ++turn;
	const route = currentRoute();
	const section = sections.find(({ name }) => name === route.parts[0]) ?? sections[0];
	route.parts[0] = section.name;
	clearTimeout(timer);
	const place = hashOf(route.parts.slice(0, 2));
	if (shown !== place)
		enter(section);
	shown = place;
	main.setAttribute("aria-busy", String(!isTimer));
	/* failure() lets only an expired login through. */
	const [notice, content] = await Promise.all([suspensionNotice(), section.view(route).catch(failure).catch((problem) => problem)]);
	if (mine !== turn)
		return;
	main.removeAttribute("aria-busy");
	if (content instanceof Problem) {
		onExpired(content.needsCode ? "This account now needs a code from its authenticator app. Sign in again." : undefined);
		return;
	}
	if (!isTimer || !isBusy())
		fill(main, notice, content);
	schedule(section);
}

/** @type {(all: Section[], expired: (why?: string) => void) => Promise<void>} */
export function start(all, expired) {
	sections = all.filter(({ needs }) => may("GET", needs));
	onExpired = expired;
	const offered = sections;
	const listed = new Set(offered.filter(({ applies }) => !applies));
	const draw = () => {
		fill(nav, offered.filter((one) => listed.has(one)).map(({ name, title, group }, at, menu) =>
			[group !== menu[at - 1]?.group && make("span", {}, group), link(t(title), name)]));
		markCurrent(shown.split("/")[0]);
	};
	draw();
	/* The page does not wait for these. If the server cannot tell, the section may be needed most. */
	for (const section of offered)
		section.applies?.().catch(() => true).then((does) => {
			if (does && sections === offered) {
				listed.add(section);
				draw();
			}
		});
	document.body.classList.add("signed-in");
	return refresh();
}

export function stop() {
	turn++;
	clearTimeout(timer);
	sections = [];
	shown = "";
	document.querySelector("dialog")?.close();
	document.body.classList.remove("signed-in");
	main.removeAttribute("aria-busy");
	fill(nav);
}

/** @param {() => void} signOut The next user must not see this one's last search, or the password that the phone page has kept. */
export const onSignOut = (signOut) => byId("sign-out").addEventListener("click", () => {
	history.replaceState(null, "", location.pathname);
	sessionStorage.clear();
	signOut();
});

addEventListener("hashchange", () => {
	say("");
	if (!document.querySelector("dialog[closedby]"))
		document.querySelector("dialog")?.close();
	refresh();
});
byId("skip").addEventListener("click", (event) => {
	event.preventDefault();
	main.focus();
});
