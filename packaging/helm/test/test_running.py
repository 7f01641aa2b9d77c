"""Follows the handbook, with real servers in the pods."""

import json
import re
import signal
import time
from pathlib import Path
from urllib.error import HTTPError

import pytest
from ticketing import Broker, TicketingError

import handbook
import operators
from clients import client_environment, url_of_notes
from commands import CommandError, eventually, run
from kubelet import Kubelet
from pod import Pod

LONGEST_LEASE_SECONDS = 250
#: Time for Kubernetes to do what it must not do. A slow machine cannot fail a test by it.
OBSERVATION_SECONDS = 1


def connect(kubelet, **options):
    variables = client_environment(kubelet)
    return Broker(
        variables["TICKETING_ADDRESSES"].split(","),
        fingerprint=variables.get("TICKETING_FINGERPRINT"),
        token=Path(variables["TICKETING_TOKEN_FILE"]).read_text(),
        **options,
    )


def assert_url_of_notes_works(kubelet):
    with Broker.from_url(url_of_notes(kubelet)) as broker:
        acquire(broker).release()


def acquire(broker):
    """Each try has a new key, because one that failed may have left its key held."""

    def attempt():
        return broker.acquire(f"key-{time.monotonic_ns()}", wait=10, lease=LONGEST_LEASE_SECONDS)

    return eventually(attempt, despite=TicketingError)


def assert_held(kubelet, ticket):
    pod = kubelet.pods["ticketing-0"]
    eventually(lambda: str(ticket.token) in pod.execute("locks"), despite=CommandError)


def addresses(kubelet):
    return {pod.address for pod in list(kubelet.pods.values())}


def wait_for_new_pods(kubelet, old):
    eventually(lambda: len(addresses(kubelet) - old) == len(old))
    handbook.follow(handbook.WAIT)


def install_cluster(kubelet, create_values=handbook.CREATE_VALUES):
    handbook.follow(handbook.CREATE_TOKENS, create_values)
    handbook.add_values(handbook.TLS + handbook.MONITORING)
    handbook.follow(handbook.INSTALL)
    operators.issue_certificates()
    handbook.follow(handbook.WAIT)
    assert len(kubelet.pods) == 3


def test_an_update_waits_for_each_vote_and_all_addresses_change(api, namespace, kubelet):
    def may_evict(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/{namespace}/pods/{name}/eviction?dryRun=All"
        try:
            return api.request("POST", path, eviction)
        except HTTPError:
            return False

    install_cluster(kubelet)
    eventually(lambda: may_evict("ticketing-0"))
    assert_url_of_notes_works(kubelet)
    with connect(kubelet, ssl="ca.crt") as broker:
        held, old = acquire(broker), addresses(kubelet)

        # The others cannot reach the first new pod, so it runs and does not vote.
        kubelet.is_caching_names = True
        handbook.add_values(handbook.SETTINGS)
        handbook.follow(handbook.UPGRADE)
        eventually(lambda: addresses(kubelet) - old)
        eventually(lambda: kubelet.pods["ticketing-2"].passes("livenessProbe"))
        time.sleep(OBSERVATION_SECONDS)
        assert not kubelet.pods["ticketing-2"].passes("readinessProbe")
        assert len(addresses(kubelet) & old) == 2
        eventually(lambda: not may_evict("ticketing-0"))
        acquire(broker).abandon()

        kubelet.is_caching_names = False
        wait_for_new_pods(kubelet, old)
        with acquire(broker) as later:
            assert later.token > held.token
        assert_held(kubelet, held)


def test_a_cluster_begins_again_after_a_crash_of_all_pods(kubelet):
    install_cluster(kubelet)
    ((metrics,),) = (spec["endpoints"] for spec in operators.specs("ServiceMonitor"))
    pods = list(kubelet.pods.values())
    processes = [pod.process for pod in pods]
    # No process may live on and admit the successor of another one.
    for number in signal.SIGSTOP, signal.SIGKILL:
        for process in processes:
            process.send_signal(number)
    for process in processes:
        process.wait()
    # Grants may take minutes more: so soon after the start, the longest lease may not be recorded.
    eventually(lambda: all("\nticketing_has_leader 1" in (pod.get(metrics) or "") for pod in pods))


def test_an_operator_sees_a_named_holder_and_gets_a_new_token_without_a_restart(
    kubelet: Kubelet, monkeypatch: pytest.MonkeyPatch
) -> None:
    def sees_holder() -> bool:
        # Each try has a new lock, because a new leader does not know the names of older holders.
        with acquire(broker) as held:
            row = rf"(?m)^\S+ +{held.token} .* shop-7/1/checkout$"
            return bool(re.search(row, handbook.follow(handbook.LIST_LOCKS)))

    def all_accept_token() -> str:
        for process in processes:
            process.send_signal(signal.SIGHUP)
        status = "ticketing-server status --wait-healthy=1 --operator-token-file operator-token"
        return run(status, "--url", url)

    handbook.follow(handbook.CREATE_OPERATOR_TOKEN)
    install_cluster(
        kubelet, re.sub("tokens: .*\n", handbook.OPERATOR_VALUES, handbook.CREATE_VALUES)
    )
    processes = [pod.process for pod in kubelet.pods.values()]
    clients_url = url_of_notes(kubelet)
    url = re.sub("token_file=[^&]*&", "", clients_url)
    monkeypatch.setenv("URL", url)
    with Broker.from_url(clients_url, client_name="shop-7/1/checkout") as broker:
        eventually(sees_holder, despite=CommandError)
        with pytest.raises(CommandError, match="refused the operator's token"):
            run("ticketing-server locks --url", clients_url)

        new = "the-new-token-of-this-test"
        Path("operator-token").rename("old-token")
        Path("operator-token").write_text(new)
        change = {"stringData": {"operator-token": new}}
        run("kubectl patch secret ticketing-operator --patch", json.dumps(change))
        eventually(all_accept_token, despite=CommandError)
        with pytest.raises(CommandError, match="refused the operator's token"):
            run("ticketing-server locks --operator-token-file old-token --url", url)
    assert all(process.poll() is None for process in processes)


@pytest.fixture
def single(kubelet):
    handbook.follow(handbook.CREATE_TOKENS, handbook.INSTALL_SINGLE_FOR_TESTS, handbook.WAIT)
    return kubelet.pods["ticketing-0"]


def test_a_single_server_keeps_its_locks_and_gets_no_rival(kubelet, single):
    assert_url_of_notes_works(kubelet)
    assert "\ndurable true\n" in single.execute("status")
    with connect(kubelet) as broker:
        held = acquire(broker)
        run("kubectl delete pod ticketing-0 --wait=false")
        wait_for_new_pods(kubelet, {single.address})
        with acquire(broker) as later:
            assert later.token > held.token
        assert_held(kubelet, held)

    run("kubectl scale statefulset/ticketing --replicas 2")
    handbook.follow(handbook.WAIT)
    time.sleep(OBSERVATION_SECONDS)
    assert [each["targetRef"]["name"] for each, _ in kubelet.endpoints()] == ["ticketing-0"]


def test_a_single_server_that_was_made_durable_keeps_its_locks_over_a_crash(kubelet):
    install = handbook.INSTALL_SINGLE_FOR_TESTS.replace("durable: true\n", "")
    handbook.follow(handbook.CREATE_TOKENS, install, handbook.WAIT)
    single = kubelet.pods["ticketing-0"]
    with connect(kubelet) as broker:
        before = acquire(broker)
        assert "\ndurable false\n" in single.execute("status")
        handbook.follow(f"{handbook.UPGRADE_WITHOUT_FILE} --set durable=true")
        wait_for_new_pods(kubelet, {single.address})
        after = acquire(broker)
        process = kubelet.pods["ticketing-0"].process
        process.kill()
        process.wait()
        with acquire(broker) as later:
            assert later.token > after.token
        assert_held(kubelet, before)
        assert_held(kubelet, after)


def test_a_rotation_needs_no_restart_and_admits_clients_that_are_ahead_of_the_server(
    kubelet: Kubelet, single: Pod
) -> None:
    def start_client_with(*lines: str) -> None:
        kubelet.is_caching_secrets = True
        change = {"stringData": {"token": "\n".join(lines)}}
        run("kubectl patch secret ticketing-tokens --patch", json.dumps(change))
        run("ticketing lock seat --wait 60s -- true", env=client_environment(kubelet))

    def status() -> str:
        # By itself, the server would take up to a minute.
        process.send_signal(signal.SIGHUP)
        return single.execute("status")

    def wait_for_server(sign: str) -> None:
        assert sign not in status()
        kubelet.is_caching_secrets = False
        eventually(lambda: sign in status())

    process = single.process
    assert_url_of_notes_works(kubelet)
    old = Path(client_environment(kubelet)["TICKETING_TOKEN_FILE"]).read_text()
    new = "the-new-token-of-this-test"
    is_added, is_moved, is_unused = handbook.ROTATION_SIGNS
    start_client_with(old, new)
    wait_for_server(is_added)
    start_client_with(new, "", "# old", old)
    wait_for_server(is_moved)
    eventually(lambda: is_unused in status())
    start_client_with(new, "# old")
    wait_for_server("TICKETING_TOKEN_FILE tokens=1")
    assert process.poll() is None


def test_applications_get_their_own_keys_and_a_new_one_needs_no_restart(kubelet: Kubelet) -> None:
    def add_application(name: str) -> None:
        Path(f"applications/{name}.token").write_text(f"the-token-of-the-{name}")
        with Path("applications/rights").open("a") as rights:
            rights.write(f"application {name}\ntoken-file {name}.token\nprefix {name}/\n")
        handbook.follow(handbook.APPLY_RIGHTS)

    def lock(name: str, key: str) -> str:
        # By itself, the server would take up to a minute.
        process.send_signal(signal.SIGHUP)
        token = {"TICKETING_TOKEN_FILE": f"applications/{name}.token"}
        return run(f"ticketing lock {key} -- echo mine", env=client_environment(kubelet) | token)

    Path("applications").mkdir()
    add_application("shop")
    install = handbook.INSTALL_SINGLE_FOR_TESTS.replace("durable: true\n", handbook.RIGHTS_VALUES)
    handbook.follow(handbook.CREATE_TOKENS, install, handbook.WAIT)
    process = kubelet.pods["ticketing-0"].process
    eventually(lambda: lock("shop", "shop/1"), despite=CommandError)
    with pytest.raises(CommandError, match="refused the key"):
        lock("shop", "reports/1")

    add_application("reports")
    eventually(lambda: lock("reports", "reports/1"), despite=CommandError)
    assert process.poll() is None
