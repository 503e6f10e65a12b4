"""A real Apache James to move away from. It keeps everything in memory, and delivers only to its own users."""

import json
import pathlib
import smtplib
import socket
import subprocess
import urllib.parse
import urllib.request

from support.old_servers import MASTER, MASTER_PASSWORD, OldServer
from support.patience import until
from support.postfix import is_listening
from support.server import PASSWORD

ROOT = pathlib.Path(__file__).parents[2]
LISTENER = """<{kind} enabled="true"><jmxName>{name}</jmxName><bind>127.0.0.1:{port}</bind>
<tls socketTLS="{is_tls}" startTLS="{starts_tls}">
<privateKey>file://key.pem</privateKey><certificates>file://certificate.pem</certificates></tls>{more}</{kind}>"""
HANDLERS = '<handlerchain>{}<handler class="org.apache.james.{}.CoreCmdHandlerLoader"/></handlerchain>'
RECIPIENT_CHECK = '<handler class="org.apache.james.smtpserver.fastfail.ValidRcptHandler"/>'
FILES = {
    "dnsservice.xml": "<dnsservice><servers><server>127.0.0.1</server></servers>"
    "<autodiscover>false</autodiscover></dnsservice>",
    "domainlist.xml": "<domainlist><autodetect>false</autodetect><autodetectIP>false</autodetectIP>"
    "<defaultDomain>localhost</defaultDomain></domainlist>",
    "usersrepository.xml": '<usersrepository name="LocalUsers"><algorithm>PBKDF2-SHA512</algorithm>'
    f"<enableVirtualHosting>true</enableVirtualHosting><administratorId>{MASTER}</administratorId></usersrepository>",
    "mailrepositorystore.xml": "<mailrepositorystore><defaultProtocol>memory</defaultProtocol><mailrepositories>"
    '<mailrepository class="org.apache.james.mailrepository.memory.MemoryMailRepository">'
    "<protocols><protocol>memory</protocol></protocols></mailrepository></mailrepositories></mailrepositorystore>",
    "mailetcontainer.xml": """<mailetcontainer enableJmx="false"><context><postmaster>postmaster</postmaster></context>
<spooler><threads>2</threads><errorRepository>memory://var/mail/error/</errorRepository></spooler><processors>
<processor state="root"><mailet match="All" class="ToProcessor"><processor>transport</processor></mailet></processor>
<processor state="error"><mailet match="All" class="Null"/></processor>
<processor state="transport"><mailet match="All" class="RemoveMimeHeader"><name>bcc</name></mailet>
<mailet match="All" class="RecipientRewriteTable"/><mailet match="RecipientIsLocal" class="LocalDelivery"/>
<mailet match="All" class="Null"/></processor></processors></mailetcontainer>""",
    "hosts": f"127.0.0.1 localhost {socket.gethostname()}",
    "listeners.xml": "<listeners/>",
    "lmtpserver.xml": "<lmtpservers/>",
    "recipientrewritetable.xml": "<recipientrewritetable/>",
    "jmx.properties": "jmx.enabled=false",
    "jmap.properties": "enabled=false",
    "logback.xml": '<configuration><appender name="all" class="ch.qos.logback.core.ConsoleAppender"><encoder>'
    '<pattern>%level %msg%n</pattern></encoder></appender><root level="WARN"><appender-ref ref="all"/></root>'
    "</configuration>",
}


class James(OldServer):
    separator = "."

    def listeners(self, kind, names, more=""):
        def one(name):
            tls = {"is_tls": name.endswith("_tls"), "starts_tls": not name.endswith("_tls")}
            return LISTENER.format(kind=kind, name=name, port=self.port(name), more=more, **tls)

        return {f"{kind}.xml": f"<{kind}s>{''.join(map(one, names))}</{kind}s>"}

    def start(self, more_files=lambda james: {}):
        subprocess.run([ROOT / "tools/install-james"], check=True)
        self.prepare("conf")
        self.url = f"http://127.0.0.1:{self.port('admin')}"
        files = (
            FILES
            | self.listeners("imapserver", ["imap", "imap_tls"], "<plainAuthDisallowed>false</plainAuthDisallowed>")
            | self.listeners("pop3server", ["pop3"], HANDLERS.format("", "pop3server.core"))
            | self.listeners("smtpserver", ["smtp"], HANDLERS.format(RECIPIENT_CHECK, "smtpserver"))
            | self.listeners("managesieveserver", ["managesieve"])
            | {"webadmin.properties": f"enabled=true\nhost=127.0.0.1\nport={self.port('admin')}"}
            | more_files(self)
        )
        for name, text in files.items():
            (self.folder / "conf" / name).write_text(text + "\n")
        command = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
        command += [f"-Dworking.directory={self.folder}", "-Dlogback.configurationFile=conf/logback.xml"]
        # Java then never asks the system's resolver.
        command += ["-Djdk.net.hosts.file=conf/hosts"]
        command += ["-cp", ROOT / "build-counterparts/james/lib/*", "org.apache.james.MemoryJamesServerMain"]
        log = self.folder / "log"
        with log.open("w") as output:
            self.process = subprocess.Popen(
                command, cwd=self.folder, stdout=output, stderr=output, start_new_session=True
            )
        ports = [self.port(name) for name in ("imap", "imap_tls", "pop3", "smtp", "managesieve", "admin")]
        try:
            until(lambda: self.process.poll() is not None or all(map(is_listening, ports)), seconds=120)
            assert self.process.poll() is None, log.read_text()
            self.admin("PUT", "/domains/example.org")
            self.add_user(MASTER, MASTER_PASSWORD)
        except BaseException:
            self.process.kill()
            raise

    def admin(self, method, path, body=None, accept="*/*"):
        data = body.encode() if isinstance(body, str) else body and json.dumps(body).encode()
        url = self.url + urllib.parse.quote(path, safe="/@%")
        headers = {"Content-Type": "application/json", "Accept": accept}
        request = urllib.request.Request(url, data, headers, method=method)
        with urllib.request.urlopen(request) as response:
            return response.read()

    def add_user(self, user, password=PASSWORD):
        self.admin("PUT", f"/users/{user}", {"password": password})

    def deliver(self, content, to):
        with smtplib.SMTP("127.0.0.1", self.port("smtp")) as client:
            client.sendmail("sender@example.net", [to], content)

    def settings(self):
        """Those of the guide."""
        return {name: value for name, value in super().settings().items() if name != "move.mail_protocol"} | {
            "move.pop3": "none",
            "move.managesieve": "none",
            "move.mail_host": f"127.0.0.1:{self.port('smtp')}",
            "move.store_passwords": "yes",
        }
