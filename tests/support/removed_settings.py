"""The settings that release 0.9.0 had and this one lacks."""

# For each name, the value that describes today's behaviour, and another one that 0.9.0 accepted.
REMOVED = {
    "compatibility_level": ("8", "7"),
    "accounts.disable_stops_mail": ("yes", "no"),
    "accounts.guard_take_over": ("yes", "no"),
    "admin.token_allows_hash": ("no", "yes"),
    "backup.stop_on_copy": ("yes", "no"),
    "consistency.rejoin_requires_repair": ("yes", "no"),
    "imap.risk_skipped_messages": ("no", "yes"),
    "jmap.upload_status": ("200", "201"),
    "net.count_logins_per_address": ("no", "yes"),
    "net.require_web_ports": ("no", "yes"),
    "oidc.separate_admin_tokens": ("yes", "no"),
    "outbound.limit_backscatter": ("yes", "no"),
    "postgresql.hold_after_recovery": ("yes", "no"),
    "queue.confine_user_priority": ("yes", "no"),
    "queue.report_remote_delays": ("no", "yes"),
    "rules.drop_lists": ("yes", "no"),
    "rules.local_ends_at_tenant": ("yes", "no"),
    "submission.always_check_header": ("yes", "no"),
    "tls.ca_replaces_system": ("yes", "no"),
}
