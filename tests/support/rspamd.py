"""A real rspamd on loopback ports, with Bayes in Redis and one rule that does what a message's Test- fields say. It
loads none of its packaged rules or modules, so it asks no other host."""

import json
import os
import pathlib
import socket
import subprocess
import tempfile
import urllib.request

from support import name_server
from support.patience import until
from support.server import counterpart

PASSWORD = "a password for learning"

RULES = """
rspamd_config:register_symbol({name = "CLAM_VIRUS", score = 0, callback = function(task)
  return task:has_header("Test-Virus")
end})
rspamd_config:register_symbol({name = "TEST", score = 1, callback = function(task)
  local recipients = {}
  for _, one in ipairs(task:get_recipients("smtp") or {}) do table.insert(recipients, one.addr) end
  local envelope = {tostring(task:get_from_ip()), task:get_helo() or "-", task:get_user() or "-",
    ((task:get_from("smtp") or {})[1] or {}).addr or "-", table.concat(recipients, ","), task:get_queue_id() or "-"}
  task:set_milter_reply({
    add_headers = {["Test-Envelope"] = {value = table.concat(envelope, " "), order = 1}, ["Test-Last"] = "one\\ntwo"},
    remove_headers = {["Test-Remove"] = 0}})
  local action = task:get_header("Test-Action")
  if action then task:set_pre_result(action, "Told to " .. action) end
  return true, tonumber(task:get_header("Test-Score") or "0")
end})
"""

CONFIGURATION = """
options {{
  pidfile = "{folder}/pid"; tempdir = "{folder}"; hs_cache_dir = "{folder}"; disable_hyperscan = true;
  url_tld = "{folder}/tld"; filters = ""; disable_monitoring = true; task_timeout = 60s;
  dns {{ nameserver = ["127.0.0.1:{dns}"]; }}
}}
lang_detection {{ languages = "{folder}/languages"; }}
logging {{ type = "console"; level = "info"; }}
lua = "{folder}/rules.lua";
actions {{
  reject = 20; rewrite_subject = 10; add_header = 6; greylist = 4; subject = "[SPAM] %s";
  quarantine {{ {quarantine}; }}
  discard {{ flags = ["no_threshold"]; }}
  phishing {{ flags = ["no_threshold"]; }}
  soft_reject {{ flags = ["no_threshold"]; }}
}}
group "bayes" {{ symbols {{ BAYES_SPAM {{ weight = 9; }} BAYES_HAM {{ weight = -3; }} }} }}
classifier "bayes" {{
  tokenizer {{ name = "osb"; }}
  cache {{ type = "redis"; }}
  min_token_hits = 1;
  backend = "redis"; servers = "{redis_host}:{redis}"; timeout = 30s;
  new_schema = true; min_tokens = 11; min_learns = 1;
  statfile {{ symbol = "BAYES_HAM"; spam = false; }}
  statfile {{ symbol = "BAYES_SPAM"; spam = true; }}
}}
worker "normal" {{ bind_socket = "127.0.0.1:{normal}"; count = 1; }}
worker "controller" {{
  bind_socket = "127.0.0.1:{controller}"; count = 1; password = "{password}"; enable_password = "{password}";
}}
worker "rspamd_proxy" {{
  bind_socket = "127.0.0.1:{milter}"; count = 1; milter = yes;
  upstream "local" {{ default = yes; hosts = "127.0.0.1:{normal}"; }}
}}
"""


class Rspamd:
    def __init__(self, redis_host="127.0.0.1", dns_port=9, more_configuration="", quarantine_score=None):
        self.quarantine = f"score = {quarantine_score}" if quarantine_score else 'flags = ["no_threshold"]'
        self.redis_host, self.dns_port, self.more_configuration = redis_host, dns_port, more_configuration
        self.ports = {name: name_server.free_port() for name in ("normal", "controller", "milter", "redis")}
        self.url = f"http://127.0.0.1:{self.ports['normal']}"
        self.learn_url = f"http://127.0.0.1:{self.ports['controller']}"
        self.milter = f"127.0.0.1:{self.ports['milter']}"
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def __enter__(self):
        self.temporary = tempfile.TemporaryDirectory()
        folder = pathlib.Path(self.temporary.name)
        (folder / "rules.lua").write_text(RULES)
        (folder / "tld").write_text("org\nnet\ncom\n")
        (folder / "languages").mkdir()
        (folder / "languages/en.json").symlink_to("/usr/share/rspamd/languages/en.json")
        values = {"folder": folder, "password": PASSWORD, "redis_host": self.redis_host, "dns": self.dns_port}
        values["quarantine"] = self.quarantine
        (folder / "rspamd.conf").write_text(CONFIGURATION.format(**values, **self.ports) + self.more_configuration)
        self.log = folder / "log"
        command = [*counterpart("rspamd", "rspamd"), "--no-fork", "--insecure", "--config", folder / "rspamd.conf"]
        redis = ["redis-server", "--bind", "127.0.0.1", "--port", str(self.ports["redis"]), "--save", ""]
        with self.log.open("w") as log:
            self.redis = subprocess.Popen(redis, stdout=log, cwd=folder, env=name_server.counterpart("redis")[1])
            environment = {**os.environ, "DBDIR": str(folder), "RUNDIR": str(folder)}
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=environment)
        until(self.is_ready)
        return self

    def __exit__(self, *_):
        for process in self.process, self.redis:
            process.terminate()
            process.wait(60)
        self.temporary.cleanup()

    def is_ready(self):
        assert self.process.poll() is None and self.redis.poll() is None, self.log.read_text()
        try:
            socket.create_connection(("127.0.0.1", self.ports["redis"])).close()
            return all(self.opener.open(f"{url}/ping", timeout=30).read() for url in (self.url, self.learn_url))
        except OSError:
            return False

    def learned(self):
        request = urllib.request.Request(f"{self.learn_url}/stat", headers={"Password": PASSWORD})
        return json.load(self.opener.open(request, timeout=30))["learned"]
