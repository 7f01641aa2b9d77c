"""Runs a real Prometheus on loopback, and asks it."""

import json
import subprocess
import urllib.error
import urllib.parse
import urllib.request

from servers import PATIENCE_SECONDS, eventually, free_address

WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(address, path):
    """Return the body of a successful answer."""
    try:
        with WITHOUT_PROXY.open(f"http://{address}{path}", timeout=PATIENCE_SECONDS) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as error:
        raise OSError(f"{path}: {error.code} {error.read().decode()}") from None


class Prometheus:
    """Runs with the `prometheus.yml` of a directory, until the end of the `with` block."""

    def __init__(self, directory):
        self.address = free_address()
        command = [
            "prometheus",
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            f"--web.listen-address={self.address}",
        ]
        with (directory / "prometheus.log").open("w") as log:
            self.process = subprocess.Popen(command, cwd=directory, stderr=log)

    def ask(self, path, **parameters):
        """Call the HTTP API."""
        query = urllib.parse.urlencode(parameters)
        return json.loads(get(self.address, f"/api/v1/{path}?{query}"))["data"]

    def expect(self, query):
        """Wait until a query returns a number, and return the labels of its series."""

        def check():
            result = self.ask("query", query=query)["result"]
            found = [series["metric"] for series in result if series["value"][1] != "NaN"]
            assert found, f"no data: {query}"
            return found

        return eventually(check)

    def rules(self):
        """Return all rules, each with its alerts that fire or are pending."""
        return [rule for group in self.ask("rules")["groups"] for rule in group["rules"]]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
