#pragma once

/* The settings that each bucket has for itself. */

#include "base/setting.h"
#include "wire/s3/s3.h"

extern const char *const s3_style_names[];

/* Rows whose names begin with `stem`, for the struct s3_config `config`. */
/* clang-format off */
#define S3_BUCKET_SETTINGS(stem, config) \
	{stem "endpoint", SETTING_TEXT, &(config).endpoint, "", 0, 0, NULL, false, \
		"URL of the object store: https://host or http://host:port."}, \
	{stem "region", SETTING_TEXT, &(config).region, "us-east-1", 0, 0, NULL, false, \
		"Region used to sign requests."}, \
	{stem "access_key", SETTING_TEXT, &(config).access_key, "", 0, 0, NULL, true, \
		"Access key id."}, \
	{stem "secret_file", SETTING_SECRET_FILE, &(config).secret_file, "", 0, 0, NULL, true, \
		"File whose first line is the secret access key."}, \
	{stem "credentials_file", SETTING_FILE, &(config).credentials_file, "", 0, 0, NULL, false, \
		"File in the format of ~/.aws/credentials, optionally with a session token, instead of " stem "access_key. It is read again every second."}, \
	{stem "profile", SETTING_TEXT, &(config).profile, "default", 0, 0, NULL, false, \
		"The profile in " stem "credentials_file."}, \
	{stem "web_identity_token_file", SETTING_FILE, &(config).token_file, "", 0, 0, NULL, false, \
		"File with an OIDC token that STS exchanges for temporary credentials, instead of " stem "access_key."}, \
	{stem "role_arn", SETTING_TEXT, &(config).role_arn, "", 0, 0, NULL, false, \
		"The role to assume with the web identity."}, \
	{stem "sts_endpoint", SETTING_TEXT, &(config).sts_endpoint, "", 0, 0, NULL, false, \
		"URL of the STS service. Empty uses that of AWS in " stem "region."}, \
	{stem "ca_file", SETTING_CERTIFICATE_FILE, &(config).ca_file, "", 0, 0, NULL, false, \
		"CA certificates for verifying the object store. Empty uses the system's."}, \
	{stem "style", SETTING_CHOICE, &(config).style, "path", 0, 0, s3_style_names, false, \
		"Whether requests put the bucket name in the path or in the host name."}, \
	{stem "create_only", SETTING_BOOL, &(config).create_only, "yes", 0, 0, NULL, false, \
		"Create objects with If-None-Match so that none is overwritten. Turn this off if the store rejects that header."}
/* clang-format on */
