/* Defines the capabilities of Apache James. */

#include "front/jmap/james/capabilities.h"

#include "front/jmap/james/delegation.h"

const struct jmap_capability james_shares_capability = {
	.uri = "urn:apache:james:params:jmap:mail:shares"};

const struct jmap_capability james_quota_capability = {
	.uri = "urn:apache:james:params:jmap:mail:quota"};

const struct jmap_capability james_sort_order_capability = {
	.uri = "urn:apache:james:params:jmap:mail:identity:sortorder", .is_personal = true};

static const struct jmap_method delegation_methods[] = {
	{"Delegate/get", james_delegate_get, JMAP_GET_ARGUMENTS},
	{"Delegate/set", james_delegate_set, "create update destroy"},
	{"DelegatedAccount/get", james_delegated_account_get, JMAP_GET_ARGUMENTS},
	{"DelegatedAccount/set", james_delegated_account_set, "create update destroy"},
	{0},
};

const struct jmap_capability james_delegation_capability = {
	.uri = "urn:apache:james:params:jmap:delegation",
	.is_personal = true,
	.excludes_delegates = true,
	.methods = delegation_methods,
};
