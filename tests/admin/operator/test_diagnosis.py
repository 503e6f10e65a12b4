"""holdfastctl domain diagnose."""

from support.patience import until
from support.provider import RECORDS, Customer, outsider, running_provider, send
from support.reports import attached, report
from support.sending import send_with

LISTS = "--block-lists", "bl.test"


def test_the_likeliest_cause_comes_first(tmp_path):
    with running_provider(tmp_path, ttl=0) as server:
        shop, firm = (Customer(server, "shop", "home.test").join(), Customer(server, "firm", "home.test").join())
        server.ctl("dkim", "generate", shop.domain, "--algorithm", "ed25519")
        lines = server.ctl("domain", "dns", shop.domain).stdout.split("; Optional")[0].splitlines()
        right = [*RECORDS, "1.0.0.127.in-addr.arpa. PTR mail.example.org."]
        right += [line.replace(" IN ", " ", 1) for line in lines if not line.startswith(";")]

        def diagnosis():
            return server.ctl_json("domain", "diagnose", shop.domain, *LISTS, check=False)

        def sources():
            return [finding["source"] for finding in diagnosis()["findings"]]

        server.names.set(right)
        assert "there is no such block list" in str(diagnosis()["unchecked"])
        right.append("2.0.0.127.bl.test. A 127.0.0.2")
        server.names.set([*right, "1.0.0.127.bl.test. A 127.255.255.254"])
        printed = server.ctl("domain", "diagnose", shop.domain, *LISTS).stdout
        assert "No cause was found" in printed and "the list refuses this resolver" in printed

        server.names.set([*(line for line in right if "v=spf1" not in line), "1.0.0.127.bl.test. A 127.0.0.2"])
        assert sources() == ["block_list", "dns"] and "127.0.0.1 is listed" in diagnosis()["cause"]

        server.receiver.script["RCPT"] = "550 5.7.23 SPF validation failed"
        own, foreign = outsider(), outsider()
        assert not send(server, firm.boss, foreign) and not send(server, shop.boss, own, own)
        server.add_user(shop.at("postmaster"))
        with server.smtp() as client:
            client.ehlo("mx.example.net")
            send_with(client, shop.at("postmaster"), attached(report("dmarc", shop.domain)), outsider())
        until(lambda: "2 bounced" in str(diagnosis()) and "dmarc_report" in sources(), shows=diagnosis)
        assert sources() == ["dns", "block_list", "refusals", "dmarc_report"] and "SPF" in diagnosis()["cause"]

        seen = str(shop.do("GET", f"/v1/domains/{shop.domain}/diagnosis?block_lists=bl.test"))
        assert own.split("@")[1] in seen and foreign.split("@")[1] not in seen and "big.test reports" in seen
        assert server.ctl("domain", "diagnose", shop.domain, *LISTS, check=False).returncode == 1

        server.names.set([*(line for line in right if "PTR" not in line), "1.0.0.127.bl.test. A 127.0.0.2"])
        server.receiver.script["RCPT"] = "550 5.7.25 cannot find your reverse hostname, not listed in DNS"
        assert not send(server, shop.boss, outsider())
        until(lambda: "PTR" in diagnosis()["cause"], shows=diagnosis)

        server.names.bogus.append(f"{shop.domain}.")
        server.names.set(right)
        until(lambda: "The MX lookup failed" in str(diagnosis()["findings"]), shows=diagnosis)
