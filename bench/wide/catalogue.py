"""The operations that the server has, from its own tables."""

from support import control
from support.server import Server
from support.sources import names_in

COMMAND_TABLES = {
    "IMAP": ("src/front/imap", r'\{SLICE_INIT\("([^"]+)"\),\s+imap_\w+,'),
    "POP3": ("src/front/pop3", r'\{POP3_VERB_\w+,\s+SLICE_INIT\("([A-Z]+)"\)'),
    "ManageSieve": ("src/front/managesieve", r'\{"([A-Z]+)", [A-Z_]+, \d'),
    "JMAP": ("src/front/jmap", r'\{"(\w+/\w+)", \w+'),
}
WITHOUT_TABLE = {"LMTP delivery", "SMTP submission", "JMAP session", "JMAP upload", "JMAP download", "JMAP push"}


def operations(server: Server) -> set[str]:
    commands = {f"{protocol} {name}" for protocol, table in COMMAND_TABLES.items() for name in names_in(*table)}
    paths = control.get(server.data, "/openapi.json")["paths"]
    routes = {f"{method.upper()} {path.removeprefix('/v1/')}" for path, methods in paths.items() for method in methods}
    tasks = {f"task {kind['kind']}" for kind in control.get(server.data, "/v1/task-kinds")["kinds"]}
    return commands | routes | tasks | WITHOUT_TABLE
