/* Requests to the server that this page came from, and what the caller may request. */

/** @typedef {{name: string, role: string, domain: ?string, tenant?: string, routes: string[]}} Caller */

export class Problem extends Error {
	/**
	 * @param {number} status
	 * @param {string} detail
	 */
	constructor(status, detail) {
		super(detail.charAt(0).toUpperCase() + detail.slice(1));
		this.status = status;
	}
}

let authorization = "";
/* A TOTP code, or the pass that the server has given for one. */
let code = "";
let warning = "";
/** @type {Caller} */
export let caller = { name: "", role: "", domain: null, routes: [] };

/** @param {string} header The value of the Authorization header from now on. */
export function authorize(header) {
	authorization = header;
	code = header && code;
}

/** @type {(header: string, totpCode?: string) => Promise<void>} */
export async function signIn(header, totpCode = "") {
	code = totpCode;
	caller = await ask("GET", "/v1/caller", undefined, header);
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

/** @type {(method: string, url: string, body?: unknown, header?: string) => Promise<Response>} */
async function send(method, url, body, header = authorization) {
	const headers = { Authorization: header, Prefer: "return=representation", ...code ? { "Holdfast-Code": code } : {}, ...body === undefined ? {} : { "Content-Type": "application/json" } };
	/* Without "omit", the browser would answer a Basic challenge with a prompt of its own. */
	const response = await fetch(url, { method, headers, body: JSON.stringify(body), cache: "no-store", credentials: "omit" })
		.catch(() => Promise.reject(new Problem(0, "The server is not responding.")));
	warning = response.headers.get("Holdfast-Warning") ?? warning;
	if (response.ok) {
		code = response.headers.get("Holdfast-Code") ?? code;
		return response;
	}
	const isJson = response.headers.get("Content-Type")?.includes("json");
	throw new Problem(response.status, isJson ? (await response.json()).detail : `The server responded with ${response.status}.`);
}

/** @type {(method: string, url: string, body?: unknown, header?: string) => Promise<any>} */
export async function ask(method, url, body, header) {
	const response = await send(method, url, body, header);
	return response.status === 204 ? null : response.json();
}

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

/**
 * Repeats a request that works for a few seconds at a time, and returns the sum of one field of the responses.
 * @type {(url: string, body: object, field: string) => Promise<number>}
 */
export async function postUntilDone(url, body, field) {
	let sum = 0;
	let after;
	do {
		const answer = await ask("POST", url, { ...body, after });
		sum += answer[field];
		after = answer.next ?? undefined;
	} while (after);
	return sum;
}

/**
 * Mail may be hostile, so it is saved under a type that no browser renders.
 * @type {(url: string, name: string) => Promise<string>}
 */
export async function download(url, name) {
	const link = document.createElement("a");
	link.href = URL.createObjectURL(new Blob([await (await send("GET", url)).arrayBuffer()], { type: "application/octet-stream" }));
	link.download = name;
	link.click();
	setTimeout(() => URL.revokeObjectURL(link.href), 60000);
	return `Saved ${name}.`;
}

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
