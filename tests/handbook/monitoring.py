"""Tests packaging/monitoring, monitoring.md, metrics.md and runbooks.md with a real Prometheus.

It scrapes a cluster and a single server under load, with the page's configuration. The rules are
not changed, so an alert counts as soon as it is pending. alerts.test.yml tests when it fires.
"""

import concurrent.futures
import contextlib
import json
import logging
import re
import shutil
import string
import subprocess
import threading

from prometheus import Prometheus, get
from servers import REPOSITORY, SLOTS, Cluster, eventually, free_address, init, temporary_processes
from ticketing import Broker, BusyError, TicketingError

FILES = REPOSITORY / "packaging" / "monitoring"
PAGE = (REPOSITORY / "docs" / "src" / "monitoring.md").read_text()
METRICS = (REPOSITORY / "docs" / "src" / "metrics.md").read_text()
RUNBOOKS = (REPOSITORY / "docs" / "src" / "runbooks.md").read_text()
CLUSTER, SINGLE = re.findall(r"job_name: (\S+)", PAGE)
APPLICATION_TOKEN = "the-token-of-reports"
WORKER_COUNT = 3
WORK_SECONDS = 0.01
# Far more sets of the longest keys than fit into 64 MB.
FULL_SET_COUNT_MAX = 20_000
# The test's "yesterday".
EARLIER = "1s"
# A stalled machine causes these, and they last for minutes.
ALERTS_OF_STALLS = {
    "TicketingClientsCutOff",
    "TicketingManyLeaderChanges",
    "TicketingSlowDisk",
    "TicketingWaitsGrowing",
}


def block(language):
    """Return the page's code block in a language."""
    return re.search(rf"^```{language}\n(.*?)^```$", PAGE, re.DOTALL | re.MULTILINE)[1]


def certificate(directory, days):
    """Make a certificate, and return the settings of a server that uses it."""
    cert, key = str(directory / f"cert-{days}.pem"), str(directory / f"key-{days}.pem")
    command = (
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days {days} "
        "-subj /CN=locks -addext subjectAltName=IP:127.0.0.1 "
        "-addext basicConstraints=critical,CA:FALSE"
    ).split()
    subprocess.run([*command, "-out", cert, "-keyout", key], check=True, capture_output=True)
    return {"TICKETING_TLS_CERT": cert, "TICKETING_TLS_KEY": key}


def configure(directory, addresses):
    """Write the page's configuration, with these targets and shorter intervals."""
    text = block("yaml").replace("15s", "500ms")
    for shown, address in zip(re.findall(r"\w+\.example:\d+", text), addresses, strict=True):
        text = text.replace(shown, address)
    (directory / "prometheus.yml").write_text(text)
    shutil.copy(FILES / "alerts.yml", directory)


@contextlib.contextmanager
def load(broker):
    """Let workers compete for a key, whatever happens to the servers. Closes the broker."""
    is_over = threading.Event()

    def work():
        while not is_over.wait(WORK_SECONDS):
            with contextlib.suppress(TicketingError), broker.acquire("order", wait=1, lease=5):
                is_over.wait(WORK_SECONDS)

    with concurrent.futures.ThreadPoolExecutor(WORKER_COUNT) as pool, broker:
        workers = [pool.submit(work) for _ in range(WORKER_COUNT)]
        try:
            yield broker
        finally:
            is_over.set()
    for worker in workers:
        worker.result()


def check_metrics(addresses, tables):
    """The servers have exactly the metrics, types, labels and label values of the tables."""
    texts = [get(address, "/metrics") for address in addresses]
    served = "".join(texts)
    rows = re.findall(r"^\| `(ticketing_\w+)` \| (\w+) \|(.*?)\|", tables, re.MULTILINE)
    differing = {row[:2] for row in rows} ^ set(re.findall(r"# TYPE (\w+) (\w+)", served))
    assert not differing, f"only in metrics.md, or only on the server: {differing}"
    for name, _, cell in rows:
        labels = [re.findall(r"`(\w+)`", part) for part in cell.split(";") if part.strip()]
        series = re.findall(rf"^{name}(?:_count)?{{(.*)}}", served, re.MULTILINE)
        pairs = set(re.findall(r'(\w+)="(.*?)"', ",".join(series)))
        assert {label for label, *_ in labels} == dict(pairs).keys(), f"{name} has {pairs}"
        for label, *shown in labels:
            values = {value for other, value in pairs if other == label}
            assert not shown or set(shown) == values, f"{name} has {label} {values}"
    for text in texts:
        subprocess.run(["promtool", "check", "metrics"], input=text, text=True, check=True)


def check_rules(prometheus):
    """Each rule uses series that exist, and has a test, a row on the page and a runbook."""
    rules = prometheus.rules()
    _, *parts = re.split(r"^##+ (.*)$", RUNBOOKS, flags=re.MULTILINE)
    runbooks = dict(zip(parts[::2], parts[1::2], strict=True))
    alerts = {title for title in runbooks if title.startswith("Ticketing")}
    assert alerts == {rule["name"] for rule in rules}, "runbooks.md has other alerts"
    tests = (FILES / "alerts.test.yml").read_text()
    for rule in rules:
        name = rule["name"]
        selectors = re.findall(r"\b(?:ticketing_\w+|up\b)(?:{.*?})?", rule["query"])
        assert selectors, f"{name} uses no metric"
        for selector in selectors:
            prometheus.expect(selector)
        link = f"runbooks.md#{name.lower()}"
        assert rule["annotations"]["runbook_url"].endswith(f"/docs/src/{link}"), name
        row = f"| [{name}]({link}) | {rule['labels']['severity']} |"
        assert row in PAGE, f"monitoring.md lacks {row}"
        assert f'alertname="{name}"' in tests, f"{name} fires in no test"
        assert "**What to do.**" in runbooks[name], f"the runbook of {name} has no remedy"


def check_dashboard(prometheus, job):
    """Each query returns data, with the labels that its legend shows."""
    dashboard = json.loads((FILES / "dashboard.json").read_text())
    variables = {variable["name"]: variable for variable in dashboard["templating"]["list"]}
    values = {name: variable.get("allValue") for name, variable in variables.items()}
    values |= {"job": job, "earlier": EARLIER, "__rate_interval": "1m"}

    def run(query):
        return prometheus.expect(string.Template(query).substitute(values))

    for name, variable in variables.items():
        if variable["type"] == "query":
            run(re.fullmatch(rf"label_values\((.*), {name}\)", variable["query"])[1])
    count = 0
    for panel in dashboard["panels"]:
        if job == SINGLE and "empty for a single server" in panel["title"]:
            break
        for target in [] if panel["type"] == "row" else panel["targets"]:
            legend = set(re.findall(r"{{(\w+)}}", target.get("legendFormat", "")))
            assert all(legend <= labels.keys() for labels in run(target["expr"])), target
            count += 1
    print(f"{job}: {count} queries of the dashboard return data")


def expect_panel(prometheus: Prometheus, title: str, condition: str) -> None:
    """Wait until a panel of the dashboard shows such a value for the cluster."""
    panels = json.loads((FILES / "dashboard.json").read_text())["panels"]
    (query,) = (panel["targets"][0]["expr"] for panel in panels if panel["title"] == title)
    query = string.Template(query).substitute(cluster=".*", namespace=".*", job=CLUSTER)
    prometheus.expect(f"max({query}) {condition}")


def expect_alerts(prometheus, job, *names):
    """Wait until a job has these alerts and no others."""

    def check():
        active = set()
        for rule in prometheus.rules():
            assert rule["health"] == "ok", rule
            if any(alert["labels"]["job"] == job for alert in rule["alerts"]):
                active.add(rule["name"])
        expected = {f"Ticketing{name}" for name in names}
        assert active - ALERTS_OF_STALLS == expected, f"{job} has {active}, not {expected}"

    eventually(check)
    print(f"{job}: {', '.join(names) or 'no alert'}")


def leader_slot(cluster):
    """Return the slot that leads, once all nodes are ready."""
    texts = [get(address, "/metrics") for address in cluster.http_addresses]
    leaders = [slot for slot in SLOTS if "\nticketing_is_leader 1" in texts[slot]]
    assert len(leaders) == 1 and all("\nticketing_ready 1" in text for text in texts)
    return leaders[0]


def forget_drain(prometheus: Prometheus, cluster: Cluster) -> None:
    """A drain has an alert until it is cancelled, although all nodes are ready."""
    socket = cluster.processes.directory / f"{CLUSTER}-0.socket"
    command = ["ticketing-server", "drain", "--admin-socket", socket]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    expect_alerts(prometheus, CLUSTER, "Draining")
    expect_panel(prometheus, "Serving", "== 0")

    subprocess.run([*command, "--cancel"], check=True, stdout=subprocess.DEVNULL)
    expect_alerts(prometheus, CLUSTER)
    expect_panel(prometheus, "Serving", "== 1")


def lose_leader(prometheus, cluster):
    """The others go on without the leader, and its next process ends the alerts."""
    slot = eventually(leader_slot, cluster)
    cluster.kill(slot)
    expect_alerts(prometheus, CLUSTER, "NodeDown", "MembersMissing")
    others = f'job="{CLUSTER}", instance!="{cluster.http_addresses[slot]}"'
    prometheus.expect(f"increase(ticketing_leader_changes_total{{{others}}}[15m]) > 0")
    prometheus.expect(f'irate(ticketing_acquires_total{{{others}, outcome="granted"}}[1m]) > 0')
    cluster.start(slot)
    expect_alerts(prometheus, CLUSTER)


def lose_majority(prometheus, cluster):
    """The leader stays alone. With empty state directories, new processes cannot help it."""
    followers = set(SLOTS) - {eventually(leader_slot, cluster)}
    for slot in followers:
        cluster.kill(slot)
    expect_alerts(prometheus, CLUSTER, "NoLeader", "NodeDown", "MembersMissing")
    for slot in followers:
        shutil.rmtree(cluster.state_directory(slot))
        cluster.start(slot)
    prometheus.expect(f'ALERTS{{job="{CLUSTER}", alertname="TicketingIdentityOver"}}')


def exceed_keys(broker, address):
    """Ask for more keys than the single server allows."""
    with contextlib.suppress(TicketingError):
        broker.acquire_set(["a", "b", "c"], wait=0, lease=5)
    assert re.search(r'refused_total{limit="keys"} [1-9]', get(address, "/metrics"))


def fill_memory() -> None:
    """The dashboard shows a cluster's memory as used up when acquires get Busy."""
    with temporary_processes() as processes:
        cluster = Cluster(processes, CLUSTER, TICKETING_MEMORY_LIMIT="64M")
        configure(processes.directory, [*cluster.http_addresses, free_address()])
        with Prometheus(processes.directory) as prometheus, cluster.broker() as broker:
            expect_panel(prometheus, "Memory used", "< 0.5")

            tickets = []
            with contextlib.suppress(BusyError):
                for number in range(FULL_SET_COUNT_MAX):
                    keys = [f"{number}-{part}".ljust(128, "x") for part in range(16)]
                    tickets.append(broker.acquire_set(keys, wait=30, lease=250))
            assert len(tickets) < FULL_SET_COUNT_MAX, "the cluster never got full"
            expect_panel(prometheus, "Memory used", "> 0.8")


def start_single(processes, http_address):
    """Start a durable server for two keys, whose certificate ends soon. Return a client."""
    address, tls = free_address(), certificate(processes.directory, days=7)
    rights = processes.directory / "rights"
    rights.write_text(f"application reports\ntoken {APPLICATION_TOKEN}\nall-keys\n")
    init(processes.directory / "single")
    processes.start(
        SINGLE,
        "ticketing-server",
        TICKETING_LISTEN=address,
        TICKETING_HTTP_LISTEN=http_address,
        TICKETING_ADMIN_SOCKET=str(processes.directory / "single.socket"),
        TICKETING_MAX_KEYS="2",
        TICKETING_RIGHTS_FILE=str(rights),
        TICKETING_STATE_DIR=str(processes.directory / "single"),
        TICKETING_DURABLE="true",
        **tls,
    )
    return Broker(address, token=APPLICATION_TOKEN, ssl=tls["TICKETING_TLS_CERT"])


def main():
    # Releases fail while servers are down, and the client warns of each.
    logging.getLogger("ticketing").setLevel(logging.ERROR)
    with temporary_processes() as processes, contextlib.ExitStack() as stack:
        tls = certificate(processes.directory, days=90)
        cluster, single = Cluster(processes, CLUSTER, is_durable=True, **tls), free_address()
        stack.enter_context(load(cluster.broker(ssl=tls["TICKETING_TLS_CERT"])))
        broker = stack.enter_context(load(start_single(processes, single)))
        configure(processes.directory, [*cluster.http_addresses, single])
        prometheus = stack.enter_context(Prometheus(processes.directory))

        eventually(check_metrics, cluster.http_addresses, METRICS)
        eventually(check_metrics, [single], METRICS.split("## Nodes of a cluster")[0])
        prometheus.expect(f"sum(ticketing_ready) == {len(SLOTS) + 1}")
        check_rules(prometheus)
        for job in (CLUSTER, SINGLE):
            check_dashboard(prometheus, job)
        for time in ("wait", "hold", "commit"):
            prometheus.expect(block("promql").replace("1d", EARLIER).replace("wait", time))

        expect_alerts(prometheus, CLUSTER)
        forget_drain(prometheus, cluster)
        lose_leader(prometheus, cluster)
        lose_majority(prometheus, cluster)
        expect_alerts(prometheus, SINGLE, "CertificateEnding")
        eventually(exceed_keys, broker, single)
        expect_alerts(prometheus, SINGLE, "CertificateEnding", "Refusals")
        broker.close()  # Otherwise it would repeat a release for 5 s.
        processes.kill(SINGLE)
        expect_alerts(prometheus, SINGLE, "Down", "Refusals")

    fill_memory()


if __name__ == "__main__":
    main()
