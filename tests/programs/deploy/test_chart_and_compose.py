"""The Helm chart and compose.yaml, offline: they are valid, and holdfastd accepts what each container gets."""

import base64
import json
import os
import pathlib
import re
import subprocess

import kubernetes_validate
import pytest
import yaml

from support.server import HOLDFASTD

pytestmark = pytest.mark.full

ROOT = pathlib.Path(__file__).resolve().parents[3]
TOOLS = ROOT / "build-deploy/bin"
CHART = [ROOT / "deploy/helm/holdfast", "--values", ROOT / "deploy/helm/example-values.yaml"]
STORE_SECRETS = {"cassandra.password": "one", "s3.secret": 'a "b": c', "rabbitmq.password": "007", "backup.secret": "b"}
EVERYTHING = {
    "existingSecret": "",
    "secrets": STORE_SECRETS,
    "roles": {"front": {"replicas": 0}, "worker": {"replicas": 0}, "both": {"replicas": 3}},
    "config": {"smtp": {"max_message": 30000000}},
    "env": [{"name": "HOLDFAST__LOG__LEVEL", "value": "warning"}],
    "listeners": {"imap": None, "pop3s": {"section": "pop3", "key": "listen_tls", "port": 995, "container": 2995}},
    "service": {"type": "ClusterIP"},
    "extraVolumes": [{"name": "ca", "configMap": {"name": "company-ca"}}],
    "extraVolumeMounts": [{"name": "ca", "mountPath": "/ca"}],
    "ingress": {"jmapHost": "jmap.example.org", "selfServiceHost": "me.example.org", "className": "nginx"},
    "serviceAccountName": "mail",
    "podAnnotations": {"a": "b"},
    "persistence": {"storageClass": "fast"},
    "serviceMonitor": {"enabled": True, "tokenSecret": "metrics", "labels": {"release": "prometheus"}},
}


def helm(*command, values):
    arguments = [TOOLS / "helm", *command, *CHART, "--values", "-"]
    return subprocess.run(arguments, input=json.dumps(values), capture_output=True, text=True)


def render(values):
    """Maps (kind, name) to each object."""
    done = helm("template", "mail", values=values)
    assert done.returncode == 0, done.stderr
    return {(found["kind"], found["metadata"]["name"]): found for found in yaml.safe_load_all(done.stdout) if found}


def of_kind(objects, kind):
    return [found for found in objects.values() if found["kind"] == kind]


def selects(selector, found):
    return selector.items() <= found["metadata"]["labels"].items()


def check(root, files, environment):
    """Runs `holdfastd --check` without a network, with the container's files below `root`."""
    for path, content in files.items():
        file = root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(re.sub(r"(?<= )(?=/(etc|run|var)/)", str(root), content))
    data = root / "var/lib/holdfast"
    data.mkdir(parents=True)
    command = [HOLDFASTD, "--check", "--config", root / "etc/holdfast/holdfast.conf", "--data", data]
    container = ["unshare", "--map-user=2525", "--map-group=2525", "--net"]
    done = subprocess.run([*container, *command], env=os.environ | environment, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.fixture(scope="module")
def secrets(tmp_path_factory):
    """The Secrets that the operator creates."""
    folder = tmp_path_factory.mktemp("tls")
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mail.example.org"
    subprocess.run(
        [*request.split(), "-keyout", "tls.key", "-out", "tls.crt"], cwd=folder, check=True, capture_output=True
    )
    return {
        "holdfast-tls": {file.name: file.read_text() for file in folder.iterdir()},
        "holdfast-stores": STORE_SECRETS,
    }


def projected_files(pod, objects, secrets):
    """What the kubelet would mount at /etc/holdfast."""
    known = {("secret", name): data for name, data in secrets.items()}
    for found in of_kind(objects, "ConfigMap"):
        known["configMap", found["metadata"]["name"]] = found["data"]
    for found in of_kind(objects, "Secret"):
        known["secret", found["metadata"]["name"]] = {k: base64.b64decode(v).decode() for k, v in found["data"].items()}
    [volume] = [volume for volume in pod["volumes"] if "projected" in volume]
    [mount] = [mount["mountPath"] for mount in pod["containers"][0]["volumeMounts"] if mount["name"] == volume["name"]]
    files = {}
    for source in volume["projected"]["sources"]:
        [(kind, reference)] = source.items()
        data = known[kind, reference["name"]]
        for item in reference.get("items", [{"key": key, "path": key} for key in data]):
            files[f"{mount}/{item['path']}"] = data[item["key"]]
    return files


@pytest.mark.parametrize("values", [{}, EVERYTHING], ids=["example", "everything"])
def test_the_chart_is_valid_and_so_is_the_configuration_of_each_role(values, secrets, tmp_path):
    linted = helm("lint", "--strict", values=values)
    assert linted.returncode == 0, linted.stdout
    objects = render(values)
    # The validator has no schemas for custom resources.
    for found in objects.values():
        if found["kind"] != "ServiceMonitor":
            kubernetes_validate.validate(found, "1.33", strict=True)
    roles = []
    for nodes in of_kind(objects, "StatefulSet"):
        pod = nodes["spec"]["template"]["spec"]
        environment = {variable["name"]: variable["value"] for variable in pod["containers"][0]["env"]}
        files = projected_files(pod, objects, secrets)
        assert files["/etc/holdfast/s3.secret"] == STORE_SECRETS["s3.secret"]
        roles.append(environment["HOLDFAST__NODE__ROLE"])
        check(tmp_path / roles[-1], files, environment)
    assert roles == (["both"] if values else ["front", "worker"])


def test_the_chart_takes_a_postgresql_connection_string(secrets, tmp_path):
    command = [TOOLS / "helm", "template", "mail", CHART[0], "--values", ROOT / "deploy/helm/postgresql-values.yaml"]
    rendered = yaml.safe_load_all(subprocess.check_output(command, text=True))
    objects = {(found["kind"], found["metadata"]["name"]): found for found in rendered if found}
    [nodes] = of_kind(objects, "StatefulSet")
    stores = {"holdfast-stores": {"postgresql.password": "one", "backup.secret": "b"}}
    files = projected_files(nodes["spec"]["template"]["spec"], objects, secrets | stores)
    assert "cassandra" not in files["/etc/holdfast/holdfast.conf"]
    check(tmp_path, files, {})


def test_mail_goes_to_listening_front_nodes_and_every_ledger_is_persistent():
    objects = render({})
    config = yaml.safe_load(objects["ConfigMap", "mail-holdfast"]["data"]["holdfast.conf"])
    service = objects["Service", "mail-holdfast"]["spec"]
    front, worker = (nodes["spec"] for nodes in of_kind(objects, "StatefulSet"))
    assert selects(service["selector"], front["template"]) and not selects(service["selector"], worker["template"])
    ports = {port["name"]: port["containerPort"] for port in front["template"]["spec"]["containers"][0]["ports"]}
    targets = {port["port"]: f"*:{ports[port['targetPort']]}" for port in service["ports"]}
    assert (targets[25], targets[465]) == (config["smtp"]["listen"], config["submission"]["listen_tls"])
    assert (targets[143], targets[993]) == (config["imap"]["listen"], config["imap"]["listen_tls"])
    assert config["admin"]["listen_tls"] == f"*:{ports['admin']}" not in targets.values()
    for nodes in (front, worker):
        mount = {"name": nodes["volumeClaimTemplates"][0]["metadata"]["name"], "mountPath": "/var/lib/holdfast"}
        assert mount in nodes["template"]["spec"]["containers"][0]["volumeMounts"]


@pytest.mark.parametrize(
    ("values", "url", "are_standard"),
    [
        ({}, "https://mail.example.org", True),
        ({"listeners": {"jmap": {"port": 8444}}}, "https://mail.example.org:8444", True),
        (
            {"config": {"jmap": {"url": "https://j.example"}, "autoconfig": {"standard_ports": False}}},
            "https://j.example",
            False,
        ),
    ],
)
def test_clients_are_told_the_ports_of_the_service(values, url, are_standard):
    config = yaml.safe_load(render(values)["ConfigMap", "mail-holdfast"]["data"]["holdfast.conf"])
    assert (config["jmap"]["url"], config["autoconfig"]["standard_ports"]) == (url, are_standard)
    assert config["tls"]["check_interval"] == "1 min"


def test_a_changed_schema_job_has_a_new_name_and_every_pod_has_the_extra_volumes():
    jobs = [of_kind(render(values), "Job")[0] for values in ({}, {}, {"image": {"tag": "9"}}, EVERYTHING)]
    assert jobs[0] == jobs[1] and len({job["metadata"]["name"] for job in jobs}) == 3
    for found in (jobs[-1], *of_kind(render(EVERYTHING), "StatefulSet")):
        pod = found["spec"]["template"]["spec"]
        assert EVERYTHING["extraVolumes"][0] in pod["volumes"]
        assert EVERYTHING["extraVolumeMounts"][0] in pod["containers"][0]["volumeMounts"]


def test_a_listen_setting_in_the_values_wins():
    values = {"config": {"imap": {"listen": "[::]:2143"}, "admin": {"listen_tls": "[::]:8443"}}}
    config = yaml.safe_load(render(values)["ConfigMap", "mail-holdfast"]["data"]["holdfast.conf"])
    assert config["imap"] == {"listen": "[::]:2143", "listen_tls": "*:2993"}
    assert config["admin"] == {"listen_tls": "[::]:8443"}


def test_a_pod_that_serves_mail_is_drained_before_it_stops():
    sets = of_kind(render({"drainSeconds": 40}), "StatefulSet")
    front, worker = (nodes["spec"]["template"]["spec"] for nodes in sets)
    assert front["containers"][0]["lifecycle"] == {"preStop": {"exec": {"command": ["sleep", "40"]}}}
    assert front["terminationGracePeriodSeconds"] == 100 and "lifecycle" not in worker["containers"][0]


def test_the_ingress_reaches_jmap_and_self_service_and_never_the_admin_api():
    assert not of_kind(render({}), "Ingress")
    objects = render(EVERYTHING | {"listeners": {"jmap": None}})
    config = yaml.safe_load(objects["ConfigMap", "mail-holdfast"]["data"]["holdfast.conf"])
    [nodes] = of_kind(objects, "StatefulSet")
    container = nodes["spec"]["template"]["spec"]["containers"][0]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    reached = {}
    for rule in objects["Ingress", "mail-holdfast"]["spec"]["rules"]:
        backend = rule["http"]["paths"][0]["backend"]["service"]
        service = objects["Service", backend["name"]]["spec"]
        assert selects(service["selector"], nodes["spec"]["template"])
        [port] = [port for port in service["ports"] if port["name"] == backend["port"]["name"]]
        reached[rule["host"]] = f"*:{ports[port['targetPort']]}"
    assert reached == {
        "jmap.example.org": config["jmap"]["listen_tls"],
        "me.example.org": config["admin"]["self_service_listen_tls"],
    }
    assert config["admin"]["listen_tls"] not in reached.values() and config["jmap"]["url"] == "https://jmap.example.org"
    balanced = objects["Service", "mail-holdfast"]["spec"]["ports"]
    assert not {"jmap", "self-service"} & {port["name"] for port in balanced}


def test_the_service_behind_the_ingress_takes_annotations():
    own = {"traefik.ingress.kubernetes.io/service.serverstransport": "default-holdfast@kubernetescrd"}
    objects = render({"ingress": {"jmapHost": "jmap.example.org", "serviceAnnotations": own}})
    scheme = {"traefik.ingress.kubernetes.io/service.serversscheme": "https"}
    assert objects["Service", "mail-holdfast-web"]["metadata"]["annotations"] == own | scheme


def test_the_service_monitor_scrapes_the_admin_service():
    objects = render(EVERYTHING)
    monitor = objects["ServiceMonitor", "mail-holdfast"]["spec"]
    [service] = [found for found in of_kind(objects, "Service") if selects(monitor["selector"]["matchLabels"], found)]
    [endpoint] = monitor["endpoints"]
    assert [port["name"] for port in service["spec"]["ports"]] == [endpoint["port"]]
    assert service["metadata"]["labels"][monitor["jobLabel"]] == "holdfast"
    assert endpoint["tlsConfig"] == {"serverName": "mail.example.org"}


@pytest.mark.parametrize(
    ("values", "error"),
    [
        ({"tlsSecret": ""}, "tlsSecret is required"),
        ({"config": {"s3": {"bucket": ""}}}, "config.s3.bucket is required"),
        ({"config": {"engine": {"kind": "rocksdb"}}}, "must be cassandra"),
        ({"config": {"engine": {"kind": "postgresql"}}}, "config.postgresql.connection is required"),
        ({"roles": {"worker": {"replicas": 0}}}, "front nodes require"),
        ({"roles": {"back": {"replicas": 1}}}, "roles.back is not"),
        ({"secrets": {"s3.secret": 12345678}}, "must be a string"),
        ({"serviceMonitor": {"enabled": True}}, "tokenSecret is required"),
    ],
)
def test_the_chart_refuses_values_that_cannot_work(values, error):
    done = helm("template", "mail", values=values)
    assert done.returncode != 0 and error in done.stderr


def compose(environment):
    command = [TOOLS / "docker-compose", "--env-file", "/dev/null", "--file", ROOT / "deploy/compose.yaml"]
    return subprocess.run([*command, "config", "--format", "json"], env=environment, capture_output=True, text=True)


def test_compose_is_valid_and_so_is_the_configuration_of_each_node(tmp_path):
    environment = {"S3_SECRET": "one", "RABBITMQ_PASSWORD": "two", "MAIL_DOMAINS": "example.org, example.net"}
    done = compose(environment)
    assert (done.returncode, done.stderr) == (0, "")
    project = json.loads(done.stdout)
    build = project["services"]["schema"]["build"]
    assert (pathlib.Path(build["context"]) / build["dockerfile"]).is_file()
    for name in ("node1", "node2"):
        node = project["services"][name]
        [mounted] = node["configs"]
        config = pathlib.Path(project["configs"][mounted["source"]]["file"]).read_text()
        files = {
            used["target"]: environment[project["secrets"][used["source"]]["environment"]] for used in node["secrets"]
        }
        check(tmp_path / name, files | {mounted["target"]: config}, node["environment"])
        assert {str(port["target"]) for port in node["ports"]} == set(re.findall(r"0\.0\.0\.0:(\d+)", config))


def test_compose_has_no_default_passwords():
    done = compose({})
    assert done.returncode != 0 and "set it in deploy/.env" in done.stderr


@pytest.mark.parametrize(("config", "level"), [({}, None), ({"compatibility_level": 8}, 8)])
def test_a_new_installation_has_a_level_only_if_the_values_have_one(config, level):
    [text] = [found["data"]["holdfast.conf"] for found in of_kind(render({"config": config}), "ConfigMap")]
    assert yaml.safe_load(text).get("compatibility_level") == level


def test_an_older_level_in_the_values_is_refused():
    done = helm("template", "mail", values={"config": {"compatibility_level": 7}})
    assert done.returncode != 0 and "set config.compatibility_level to 8" in done.stderr


@pytest.mark.parametrize(("preset", "warnings"), [("", {"thresholds": [80, 95]}), ("pop3-multi-dc", None)])
def test_a_new_installation_has_the_quota_warnings_of_init(preset, warnings):
    objects = render({"config": {"consistency": {"preset": preset}}})
    [text] = [found["data"]["holdfast.conf"] for found in of_kind(objects, "ConfigMap")]
    assert yaml.safe_load(text).get("quota_warning") == warnings
