/* Prints times, sizes and counts. */

import { t } from "./texts.js";

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @type {(us: ?number | undefined, otherwise?: string) => string} */
export const time = (us, otherwise = "–") => (us ? TIME.format(us / 1000) : t(otherwise));

/** @param {string} text A sentence of the server, whose times are in UTC. */
export const withLocalTimes = (text) =>
	text.replace(/(\d{4}-\d\d-\d\d)(?: at)? (\d\d:\d\d(?::\d\d)?) UTC/g, (whole, day, clock) => time(Date.parse(`${day}T${clock}Z`) * 1000, whole));

/** @param {number} seconds */
export function span(seconds) {
	/** @type {[number, string][]} */
	const units = [[86400, "d"], [3600, "h"], [60, "min"]];
	const [length, unit] = units.find(([least]) => seconds >= least) ?? [1, "s"];
	return `${Math.floor(seconds / length)} ${unit}`;
}

/** @type {(number: number, thing: string) => string} */
export const count = (number, thing) => t(`${number.toLocaleString(document.documentElement.lang)} ${thing}${number === 1 ? "" : "s"}`);

/** @param {number} bytes */
export function size(bytes) {
	const units = ["B", "KiB", "MiB", "GiB", "TiB"];
	let at = 0;
	for (; bytes >= 1024 && at < units.length - 1; at++)
		bytes /= 1024;
	return `${at ? bytes.toFixed(1) : bytes} ${units[at]}`;
}

/** @type {(limits: {bytes: number, count: number}, otherwise: string) => string} */
export const quota = (limits, otherwise) =>
	[limits.bytes && size(limits.bytes), limits.count && count(limits.count, "message")].filter(Boolean).join(", ") || t(otherwise);

/** @param {Record<string, number>} counts A task's counters. Those at zero are left out. */
export const counters = (counts) =>
	Object.entries(counts).filter(([, value]) => value).map(([name, value]) => `${name.replaceAll("_", " ")}: ${value}`).join(", ");
