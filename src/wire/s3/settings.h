#pragma once

/* The settings that each bucket has for itself. */

#include "base/setting.h"
#include "wire/s3/s3.h"

extern const char *const s3_style_names[];

/* Rows whose names begin with `stem`, for the struct s3_config `config`. */
/* clang-format off */
#define S3_BUCKET_SETTINGS(stem, config) \
	{stem "endpoint", SETTING_TEXT, &(config).endpoint, .default_value = "", \
		.help = "URL of the object store: https://host or http://host:port."}, \
	{stem "region", SETTING_TEXT, &(config).region, .default_value = "us-east-1", \
		.help = "Region used to sign requests."}, \
	{stem "access_key", SETTING_TEXT, &(config).access_key, .default_value = "", .reloadable = true, \
		.help = "Access key id."}, \
	{stem "secret_file", SETTING_SECRET_FILE, &(config).secret_file, .default_value = "", .reloadable = true, \
		.help = "File whose first line is the secret access key."}, \
	{stem "credentials_file", SETTING_FILE, &(config).credentials_file, .default_value = "", \
		.help = "File in the format of ~/.aws/credentials, optionally with a session token, instead of " stem "access_key. It is read again every second."}, \
	{stem "profile", SETTING_TEXT, &(config).profile, .default_value = "default", \
		.help = "The profile in " stem "credentials_file."}, \
	{stem "web_identity_token_file", SETTING_FILE, &(config).token_file, .default_value = "", \
		.help = "File with an OIDC token that STS exchanges for temporary credentials, instead of " stem "access_key."}, \
	{stem "role_arn", SETTING_TEXT, &(config).role_arn, .default_value = "", \
		.help = "The role to assume with the web identity."}, \
	{stem "sts_endpoint", SETTING_TEXT, &(config).sts_endpoint, .default_value = "", \
		.help = "URL of the STS service. Empty uses that of AWS in " stem "region."}, \
	{stem "ca_file", SETTING_CERTIFICATE_FILE, &(config).ca_file, .default_value = "", \
		.help = "CA certificates for verifying the object store. Empty uses the system's."}, \
	{stem "style", SETTING_CHOICE, &(config).style, .default_value = "path", .choices = s3_style_names, \
		.help = "Whether requests put the bucket name in the path or in the host name."}, \
	{stem "create_only", SETTING_BOOL, &(config).create_only, .default_value = "yes", \
		.help = "Create objects with If-None-Match so that none is overwritten. Turn this off if the store rejects that header."}
/* clang-format on */
