"""The alert rules fire when they should, and they and the dashboard use only metrics that the server has."""

import json
import pathlib
import re
import subprocess

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[3]
ALERTS = ROOT / "deploy/monitoring/alerts.yaml"
DASHBOARD = ROOT / "deploy/monitoring/dashboard.json"
CASES = ROOT / "tests/programs/deploy/alert-cases.yaml"
RULES = [rule for group in yaml.safe_load(ALERTS.read_text())["groups"] for rule in group["rules"]]
QUERIES = [target["expr"] for panel in json.loads(DASHBOARD.read_text())["panels"] for target in panel["targets"]]


def promtool(*arguments):
    command = [ROOT / "tools/in-counterpart", "prometheus", "promtool", *arguments]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def series_of_the_server():
    """Maps each name to its labels, from the reference, which tests/programs/docs compares with the server."""
    series = {}
    table = (ROOT / "docs/reference/metrics.md").read_text()
    for name, kind, labels in re.findall(r"^\| `(holdfast_\w+)` \| (\w+) \|([^|]*)\|", table, re.M):
        for suffix in ("_bucket", "_sum", "_count") if kind == "histogram" else ("",):
            series[name + suffix] = labels
    return series


def test_each_alert_fires_for_a_bad_node_and_not_for_a_good_one():
    assert "SUCCESS" in promtool("test", "rules", CASES)
    tested = {
        check["alertname"] for case in yaml.safe_load(CASES.read_text())["tests"] for check in case["alert_rule_test"]
    }
    assert tested == {rule["alert"] for rule in RULES}


def test_the_reference_lists_each_alert():
    listed = re.findall(r"^\| `(Holdfast\w+)` \| (\w+) \|", (ROOT / "docs/reference/alerts.md").read_text(), re.M)
    assert listed == [(rule["alert"], rule["labels"]["severity"]) for rule in RULES]


def test_the_queries_of_the_dashboard_are_valid(tmp_path):
    queries = [query.replace("$__rate_interval", "5m") for query in QUERIES]
    rules = [{"record": f"query{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump({"groups": [{"name": "dashboard", "rules": rules}]}))
    assert f"{len(QUERIES)} rules found" in promtool("check", "rules", tmp_path / "rules.yaml")


def test_every_metric_and_label_exists():
    series = series_of_the_server()
    assert set(re.findall(r"holdfast_\w+", ALERTS.read_text() + DASHBOARD.read_text())) - set(series) == set()
    queries = "\n".join(QUERIES + [rule["expr"] for rule in RULES])
    selected = re.findall(r'(holdfast_\w+)\{(\w+="\w+")', queries)
    grouped = [(name, f"{label}=") for label, name in re.findall(r"by \((?!le\))(\w+)\) \(rate\((\w+)", queries)]
    assert selected and grouped
    assert [(name, label) for name, label in selected + grouped if label not in series[name]] == []
