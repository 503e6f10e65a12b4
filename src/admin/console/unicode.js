/* Shows international domains in Unicode. The API and all requests keep their ASCII form. */

const BASE = 36;

/** @type {(delta: number, length: number, isFirst: boolean) => number} RFC 3492 6.1 */
function adapt(delta, length, isFirst) {
	let rest = Math.floor(delta / (isFirst ? 700 : 2));
	let bias = 0;
	for (rest += Math.floor(rest / length); rest > 455; bias += BASE)
		rest = Math.floor(rest / 35);
	return bias + Math.floor(BASE * rest / (rest + 38));
}

/** @param {string} punycode RFC 3492 6.2. It throws a RangeError for some malformed input. */
function decode(punycode) {
	const end = punycode.lastIndexOf("-");
	const letters = [...punycode.slice(0, Math.max(end, 0))];
	const digits = [...punycode.slice(end + 1)].map((digit) => (parseInt(digit, BASE) + 26) % BASE);
	for (let point = 128, at = 0, bias = 72; digits.length; at++) {
		const before = at;
		for (let weight = 1, k = BASE; digits.length; k += BASE) {
			const digit = /** @type {number} */ (digits.shift());
			const least = Math.min(Math.max(k - bias, 1), 26);
			at += digit * weight;
			if (digit < least)
				break;
			weight *= BASE - least;
		}
		bias = adapt(at - before, letters.length + 1, before === 0);
		point += Math.floor(at / (letters.length + 1));
		at %= letters.length + 1;
		letters.splice(at, 0, String.fromCodePoint(point));
	}
	return letters.join("");
}

/**
 * For the server's own domains and addresses. A stranger's stay in ASCII, where a look-alike is obvious. So does a label that the
 * browser would not encode to the same text again.
 * @param {string} text
 */
export const unicode = (text) => text.replace(/\bxn--[a-z0-9-]+(?![^\s@]*@)/g, (label) => {
	try {
		const shown = decode(label.slice(4));
		return new URL(`https://${shown}`).hostname === label ? shown : label;
	} catch {
		return label;
	}
});
