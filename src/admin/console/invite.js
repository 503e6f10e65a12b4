/* Invitations, and a domain's requirement of two-step login. */

import { action } from "./action.js";
import { get } from "./api.js";
import { showSecret } from "./dialog.js";
import { badge, facts, panel } from "./dom.js";

/** @param {string} [user] Without one, the dialog asks for the address. */
export const inviteAction = (user) => action({ id: "invite", label: "Invite", method: "POST", url: "/v1/invitations",
	note: "The link works once, for seven days. The user chooses a password with it, and can set up two-step login and a phone.",
	fields: [...user ? [] : [{ name: "address", label: "Address", type: "address", required: true, help: "The user is created if necessary." }],
		{ name: "to", label: "Mail the link to", type: "address", help: "If it is empty, the link is shown to you." }],
	body: (values) => ({ address: user, ...values }),
	done: ({ address, url, sent_to: to }) => (url ? showSecret(`The link for ${address}`, url) : `Mailed the link for ${address} to ${to}.`) });

/** @param {string} domainUrl */
export async function twoStepPanel(domainUrl) {
	const url = `${domainUrl}/two-step`;
	const { required } = await get(url);
	return panel("Two-step login", "If it is required, mail programs need app passwords, and users enrol through an invitation.",
		action({ id: "two-step", label: required ? "Waive" : "Require", method: "PUT", url, body: () => ({ required: !required }),
			warning: required ? "A password alone is enough again for users without an authenticator." : "Users without an authenticator cannot use their password until you invite them.",
			done: required ? "Two-step login is optional." : "Two-step login is required." }),
		facts(["State", required ? badge("required", "well") : badge("optional")]));
}
