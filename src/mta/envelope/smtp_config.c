#include "mta/envelope/smtp_config.h"

struct smtp_config smtp_config;
