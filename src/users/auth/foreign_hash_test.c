#include "testing/test.h"

#include "users/auth/foreign_hash.h"

static int set_up(void **state)
{
	static struct op op;
	op_init(&op, "test");
	*state = &op;
	return 0;
}

static int tear_down(void **state)
{
	op_done(*state);
	return 0;
}

/* Hashes of "hold fast", made by crypt(3), libargon2, doveadm pw and Python's hashlib. */
static const char *const hashes[] = {
	"$1$JQi3KtYj$pzBW120xJuoVfZKl8GaIK1",
	"$5$XdigzMuRnbK..CLt$bCRPzCPmiy0BmDEA49wP2.AYdTQYhgUQA9fz9ioUtV4",
	"$5$rounds=20000$4IxDGLUAp6oKzGuU$ZWxH1tblC8lqqMeLfMGyhdA/17YwwEpz3OJa5f32UU/",
	"$6$qY5ePawV4wafFj1t$xD/aKOxsWwB.fDMHW9DjKNr6XU9Tt2veIVbnTk/"
	"iAIYraBHFhG7FEtZb/zgmcMqp16Wp2IWUc57YTevvnlR8D.",
	"$6$ab$zisROV38IUajDYZwly3/GD5Re05fu1n7lTgsRjIwWSBX6x4Y4pd38Xkr9FCepVzr/"
	"CnHNq.GkZO55QPdbhgd5.",
	"$2a$04$W/OCMXFnJR/qHHIQ/h/jYeQYs/X88UymAD2eqxwcAUINCV1Cmv91i",
	"$2b$04$levcuKihqc.WYE/HCOyWsupL8m65X8IPpQBeGERsOSoa9hNbKykOG",
	"$2y$05$PFYT9nK2aH9nPoEh90UyJ.hAj1IjXH.mmFmq/3GMOvuOkD9cyYWKO",
	"$y$j75$X/58dJPlMXNQelJZpuDUQ1$hSo1.1V50uHPF9ShET4aUa1fGGW7J9IjpyD6mdyMXJ8",
	"$y$j9T$7iRBETlzUFXmEGeqDgnDi.$.hVtcTFJQtmOz8ykcaemYLCEkQQR0CAxiz9SuGBTVAA",
	"$7$BU..../....ZyNsSLKP8JVdpIjyIkiN7.$L6hP9.ATc1xoyopDU2cvdcLWvOD.qgmFkZTa2KA6.CC",
	"$argon2id$v=19$m=1024,t=2,p=1$twLmDrVp3op7ppBLxEsR2w$"
	"e3wmnm+cE2M/1Wi2ZOR+JhNC8aapxoJCQOgR3zi1GeM",
	"{SHA512-CRYPT}$6$33WgRqB32BFwcwk0$vzRTWHY3X9T/CR8jUZ0YHBczfqSDasGKcNYTQ337/"
	"mqvvvk0Gk5CllXG7Lz.G9d30izy4Uwge5GqRuaTO7OrH1",
	"{SHA256-CRYPT}$5$vOX84RGtPBMxTeeV$Ic3dWKoTwUdC5xZCmWQ.rz5XblBYnz.1ajEcZHmh3J3",
	"{MD5-CRYPT}$1$em.XkhTB$U4sfJFMyCMBf2k6YRVuwt.",
	"{MD5}$1$9czqUAGe$uDHUtcYD8zUOSAaK31OtI0",
	"{BLF-CRYPT}$2y$05$bLZwKj0k6EeAbCUA/B9vwO3IVZEnbEvDWAQDZTPBpv5UIqCXn0Dr.",
	"{CRYPT}$2y$05$K9vwd5DXD4nlNLiKYu7cQ.qrp2C2UfILn3SSXp0la7S.0EuoHE/mi",
	"{ARGON2I}$argon2i$v=19$m=32768,t=3,p=1$YDnpxKccPmCH2+x1VD2ZTA$"
	"ofmKZ6HgRqi1JgilhRkqjqpRuNeG/SjdLN57OyILO8g",
	"{PBKDF2}$1$GoaTH7xZQ9j4vON.$5000$5309c21c19c442b2428d7b79b8dbb3b8836e20d8",
	"{PBKDF2-SHA512}$1$alice@example.org$1000$"
	"/0Iu3m69LqhJB2Zp/ssZ7L1mgT0sJb8ng0f9UfKGtHK8pcRMaK"
	"dl9OB00Ioe2WBzJsZFdZKbPa+AX2qcWRkGKA==",
	"{SSHA512}xNb4d9QEK3sAyZ7lIZtu23/DgstF4lmbZFGKqKcJBGGvt7ulRe/"
	"1XqUoN32Dnre4akanrKxxIEUB5TcPWV8DST3q7o8=",
	"{SSHA256}PMcf1FxxI7Q3vD8fu6CiXZB7twIDamGUtdlgBScjj5gX4CDj",
	"{SSHA}sAnOc3n6xo1LdNlLM+cilJRXEJgNHfi3",
	"{ssha}sAnOc3n6xo1LdNlLM+cilJRXEJgNHfi3",
	"{SMD5}vBvodGLlKAinZG7XjnS6aILjDUE=",
	"{SHA512}rtF1iNo2D3uO6GvPqArq76ae1udfGzCbM1p23TnNYXKDkKgYM3EPXEXeNuYxsGa8w7Y/"
	"L5AZEltNdRRuENa5OQ==",
	"{SHA256}Z/gatmsMiJAVNQZugfbhTbPWFY9u91wBni1dkqpOpps=",
	"{SHA}F3b7u27tvEObPPhSl7hkm5pyqj4=",
	"{SHA1}F3b7u27tvEObPPhSl7hkm5pyqj4=",
	"{PLAIN-MD5}80409e9f1e5e22becb40b2b0fa7b17f2",
	"{LDAP-MD5}gECenx5eIr7LQLKw+nsX8g==",
	"{SSHA.HEX}5f21cd7b7de1f8d1c32b43ebb863a263f4d03f9129120a99",
	"{SHA256.HEX}67f81ab66b0c88901535066e81f6e14db3d6158f6ef75c019e2d5d92aa4ea69b",
	"{SSHA512.B64}Scu2VcewESflkG9B8eVKzUGgPCpyH6q0Lxjfy7ELrQlxHT0XCjGVo/"
	"WX5o0HwDRcqBI16ppYyW7xze9KkSDRqm0r5MY=",
	"{SSHA256.BASE64}6tIn1LOT82eiJi/PRdlGJQBRvjQiQ5bOJXNN5BJwubjav6P7",
};

static void a_hash_of_each_scheme_knows_its_password(void **state)
{
	struct op *op = *state;
	for (size_t i = 0; i < ARRAY_SIZE(hashes); i++) {
		struct slice hash;
		bool is_password, matches;
		struct error *err =
			foreign_hash_parse(op, slice_from_cstr(hashes[i]), &hash, &is_password);
		if (err)
			fail_msg("%s: %s", hashes[i], err->message);
		assert_false(is_password);
		assert_true(hash_is_foreign(hash));
		assert_null(foreign_hash_check(op, hash, SLICE("hold fast"), &matches));
		if (!matches)
			fail_msg("%s does not match", hashes[i]);
		assert_null(foreign_hash_check(op, hash, SLICE("hold fasT"), &matches));
		assert_false(matches);
	}
}

static void a_plaintext_password_is_recognised(void **state)
{
	static const char *const given[] = {
		"{PLAIN}hold fast", "{CLEARTEXT}hold fast", "{clear}hold fast"};
	for (size_t i = 0; i < ARRAY_SIZE(given); i++) {
		struct slice text;
		bool is_password;
		assert_null(
			foreign_hash_parse(*state, slice_from_cstr(given[i]), &text, &is_password));
		assert_true(is_password && slice_equal(text, SLICE("hold fast")));
	}
}

#define SALT_AND_HASH "$YDnpxKccPmCH2+x1VD2ZTA$ofmKZ6HgRqi1JgilhRkqjqpRuNeG"
#define DIGITS_43 "ZWxH1tblC8lqqMeLfMGyhdA/17YwwEpz3OJa5f32UU/"
#define DIGITS_53 "levcuKihqc.WYE/HCOyWsupL8m65X8IPpQBeGERsOSoa9hNbKykOG"

static const struct {
	const char *hash, *said;
} refused[] = {
	{"", "truncated"},
	{"x", "truncated"},
	{"!", "truncated"},
	{"{", "truncated"},
	{"{CRYPT", "truncated"},
	{"{CRYPT}", "truncated"},
	{"{CRYPT}ab0.zTfYCKM2s", "truncated"}, /* DES */
	{"$apr1$IvMeDuWM$bXv9K6iiraLrJaECAX/Q2/", "unsupported crypt"},
	{"$1$JQi3KtYj$pzBW120xJuoVfZKl8GaIK", "truncated"},
	{"$1$JQi3KtYjJ$pzBW120xJuoVfZKl8GaIK1", "truncated"},
	{"$5$a:b$" DIGITS_43, "truncated"},
	{"$5$rounds=99$ab$" DIGITS_43, "truncated"},
	{"$5$rounds=5000$" DIGITS_43, "truncated"},
	{"$5$rounds=999999999$ab$" DIGITS_43, "too much"},
	{"$2b$31$" DIGITS_53, "too much"},
	{"$2b$32$" DIGITS_53, "truncated"},
	{"$2x$05$" DIGITS_53, "unsupported crypt"},
	{"$y$jET$ab$" DIGITS_43, "too much"},
	{"$y$j9T$$" DIGITS_43, "truncated"},
	{"$7$RU..../....ab$" DIGITS_43, "too much"},
	{"$7$CUzzzz/....ab$" DIGITS_43, "too much"},
	{"$7$CU.........ab$" DIGITS_43, "truncated"},
	{"$argon2id$v=19$m=262145,t=1,p=1" SALT_AND_HASH, "too much"},
	{"$argon2id$v=19$m=65536,t=4294967295,p=1" SALT_AND_HASH, "too much"},
	{"$argon2id$v=19$m=65536,t=1,p=255" SALT_AND_HASH, "too much"},
	{"$argon2id$v=19$m=0,t=1,p=1" SALT_AND_HASH, "truncated"},
	{"$argon2id$v=19$m=65536,t=1$YDnpxKccPmCH2+x1VD2ZTA$ofmKZ6HgRqi1", "truncated"},
	{"{ARGON2I}$argon2id$v=19$m=65536,t=1,p=1" SALT_AND_HASH, "truncated"},
	{"{PBKDF2}$1$ab$4000000000$5309c21c19c442b2428d7b79b8dbb3b8836e20d8", "too much"},
	{"{PBKDF2}$1$ab$5000$5309c21c19c442b2428d7b79b8dbb3b8836e20", "truncated"},
	/* An export of this hash would inject a line for another user. */
	{"{PBKDF2}$1$\nboss@example.org:{PLAIN}mine\n$5$F3b7u27tvEObPPhSl7hkm5pyqj4=", "truncated"},
	{"{PBKDF2}$1$a:b$5$F3b7u27tvEObPPhSl7hkm5pyqj4=", "truncated"},
	{"{SSHA}F3b7u27tvEObPPhSl7hkm5pyqj4=", "truncated"}, /* without a salt */
	{"{SHA256}F3b7u27tvEObPPhSl7hkm5pyqj4=", "truncated"},
	{"{SHA256.ROT13}Z/gatmsMiJAVNQZugfbhTbPWFY9u91wBni1dkqpOpps=", "scheme SHA256.ROT13"},
	{"{CRAM-MD5}f16f9cd57afad6931bff9508ef68ea2db1b62513b604cf995e4f882bed6d4f1a",
		"scheme CRAM-MD5"},
	{"{DIGEST-MD5}80409e9f1e5e22becb40b2b0fa7b17f2", "scheme DIGEST-MD5"},
};

static void what_could_never_be_checked_is_refused_when_it_is_given(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		struct slice hash;
		bool is_password;
		struct error *err = foreign_hash_parse(
			*state, slice_from_cstr(refused[i].hash), &hash, &is_password);
		if (!err || err->kind != ERR_INVALID || !strstr(err->message, refused[i].said))
			fail_msg("%s: %s", refused[i].hash, err ? err->message : "was taken");
	}
}

static bool takes_500_bytes(struct op *op, const char *hash)
{
	char password[500];
	bool matches;
	memset(password, 'x', sizeof(password));
	assert_null(foreign_hash_check(
		op, slice_from_cstr(hash), slice_of(password, sizeof(password)), &matches));
	return matches;
}

/* All three are hashes of that password. */
static void a_long_password_is_not_hashed_for_many_rounds(void **state)
{
	assert_true(takes_500_bytes(
		*state, "{CRYPT}$5$rounds=6000$ab$cGGWpYGJCA38ZDowm2WPK3fU2i2UtSqxp9ybKEbh907"));
	assert_false(takes_500_bytes(
		*state, "{CRYPT}$5$rounds=256001$ab$tgFrmo9yN1W3oDZ8zYfRe5v8O94EKhgjutXW/7MFsy1"));
	assert_false(takes_500_bytes(*state,
		"{CRYPT}$6$rounds=256001$ab$eM0jjG6Y82FH6xDTYjd/"
		"RuOzvUDZecQBVEsP2pRRN6pZ3GPpWfU3OJUlFCu2ehFyeeTHqZbxGggdDWxbdJHLh0"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_hash_of_each_scheme_knows_its_password, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_plaintext_password_is_recognised, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			what_could_never_be_checked_is_refused_when_it_is_given, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_long_password_is_not_hashed_for_many_rounds, set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
