/* Requests to the server that this page came from, and what the caller may request. */

/** @typedef {{name: string, role: string, domain: ?string, tenant?: string, calendars?: boolean, routes: string[]}} Caller */

export class Problem extends Error {
	/**
	 * @param {number} status
	 * @param {string} detail
	 * @param {boolean} needsCode The password was right, but the account has two-step login.
	 */
	constructor(status, detail, needsCode = false) {
		super(detail.charAt(0).toUpperCase() + detail.slice(1));
		this.status = status;
		this.needsCode = needsCode;
	}
}

let authorization = "";
/* A TOTP code, or the pass that the server has given for one. */
let code = "";
let warning = "";
let clockOffsetMs = 0;
/** @type {Caller} */
export let caller = { name: "", role: "", domain: null, routes: [] };

/** @param {string} header The value of the Authorization header from now on. */
export function authorize(header) {
	authorization = header;
	code = header && code;
}

/** @type {(header: string, totpCode?: ?string) => Promise<void>} With null as the code, it keeps the pass that the server last gave. */
export async function signIn(header, totpCode = "") {
	code = totpCode ?? code;
	caller = await ask("GET", "/v1/caller", undefined, { Authorization: header });
	authorize(header);
}

export const isRestricted = () => Boolean(caller.tenant || caller.domain);

let protectedUrl = "";

/** @param {string} url Of a user whom the caller may not change; empty: none. */
export function protect(url) {
	protectedUrl = url;
}

/**
 * Does one of the caller's routes match this request?
 * @param {string} method
 * @param {string} url
 */
export function may(method, url) {
	if (protectedUrl && method !== "GET" && `${url.split("?")[0]}/`.startsWith(`${protectedUrl}/`))
		return false;
	const parts = `${method} ${url.split("?")[0]}`.split("/");
	return caller.routes.map((route) => route.split("/")).some((route) =>
		route.length === parts.length && route.every((part, at) => part.startsWith("{") || part === parts[at]));
}

/** @type {(method: string, url: string, body?: unknown, more?: Record<string, string>) => Promise<Response>} */
async function send(method, url, body, more) {
	const headers = { Authorization: authorization, Prefer: "return=representation", ...code ? { "Holdfast-Code": code } : {},
		...body === undefined ? {} : { "Content-Type": "application/json" }, ...more };
	/* Without "omit", the browser would answer a Basic challenge with a prompt of its own. */
	const response = await fetch(url, { method, headers, body: JSON.stringify(body), cache: "no-store", credentials: "omit" })
		.catch(() => Promise.reject(new Problem(0, "The server is not responding.")));
	warning = response.headers.get("Holdfast-Warning") ?? warning;
	clockOffsetMs = Date.parse(response.headers.get("Date") ?? "") - Date.now() || 0;
	if (response.ok) {
		code = response.headers.get("Holdfast-Code") ?? code;
		return response;
	}
	const isJson = response.headers.get("Content-Type")?.includes("json");
	throw new Problem(response.status, isJson ? (await response.json()).detail : `The server responded with ${response.status}.`,
		response.headers.get("Holdfast-Code") === "required");
}

/** @type {(method: string, url: string, body?: unknown, headers?: Record<string, string>) => Promise<any>} */
export async function ask(method, url, body, headers) {
	const response = await send(method, url, body, headers);
	return response.status === 204 ? null : response.json();
}

/** The server's time in microseconds, to within a second. The browser's clock may be wrong. */
export const serverNow = () => (Date.now() + clockOffsetMs) * 1000;

/** Returns the server's warning about a recent change, once. */
export function takeWarning() {
	const taken = warning;
	warning = "";
	return taken;
}

/** @param {string} url */
export const get = (url) => ask("GET", url);

/** @type {(url: string, name: string) => Promise<any[]>} */
export const getList = async (url, name) => (await get(url))[name];

/** @param {string} url */
export const getOrNull = (url) => get(url).catch((problem) => (problem.status === 404 ? null : Promise.reject(problem)));

/** The headers that let a PUT create something, but replace nothing. */
export const IF_NEW = { "If-None-Match": "*" };

/**
 * Reads something in order to change it. With the headers, the change is refused if another one has come in between.
 * @type {(url: string) => Promise<{current: any, headers: Record<string, string>}>} `current` is null if it does not exist.
 */
export const getForChange = (url) => send("GET", url).then(
	async (response) => ({ current: await response.json(), headers: { "If-Match": response.headers.get("ETag") ?? "" } }),
	(problem) => (problem.status === 404 ? { current: null, headers: IF_NEW } : Promise.reject(problem)));

/**
 * Repeats a request that works for a few seconds at a time, and returns the sum of one field of the responses.
 * @type {(url: string, body: object, field: string, goOn: (sum: number) => void) => Promise<number>} `goOn` is called between two requests.
 */
export async function postUntilDone(url, body, field, goOn) {
	let sum = 0;
	let after;
	do {
		if (after)
			goOn(sum);
		const answer = await ask("POST", url, { ...body, after });
		sum += answer[field];
		after = answer.next ?? undefined;
	} while (after);
	return sum;
}

/**
 * Mail may be hostile, so a file is saved under a type that no browser renders.
 * @type {(content: BlobPart, name: string) => string}
 */
export function saveFile(content, name) {
	const link = document.createElement("a");
	link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
	link.download = name;
	link.click();
	setTimeout(() => URL.revokeObjectURL(link.href), 60000);
	return `Saved ${name}.`;
}

/** @type {(url: string, name: string) => Promise<string>} */
export const download = async (url, name) => saveFile(await (await send("GET", url)).arrayBuffer(), name);

/**
 * A template tag that encodes each value as one part of a path.
 * @type {(strings: TemplateStringsArray, ...values: (string | number)[]) => string}
 */
export function path(strings, ...values) {
	const parts = values.map((value) => encodeURIComponent(value));
	/* The browser would resolve these, and send the request to another route. */
	if (parts.some((part) => part === "." || part === ".."))
		throw new Problem(0, "A name cannot be \".\" or \"..\".");
	return strings.reduce((all, part, at) => all + parts[at - 1] + part);
}

/**
 * Adds the parameters that are not empty. The server does not read "+" as a space.
 * @type {(url: string, parameters: Record<string, any>) => string}
 */
export function query(url, parameters) {
	const pairs = Object.entries(parameters).filter(([, value]) => value).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
	return pairs.length ? `${url}?${pairs.join("&")}` : url;
}
