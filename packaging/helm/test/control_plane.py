"""The real API server and controllers of Kubernetes."""

import json
import secrets
import ssl
import subprocess
import urllib.request

from commands import PATIENCE_SECONDS, SCRATCH, eventually, run
from network import BRIDGE_ADDRESS

DIRECTORY = SCRATCH / "control-plane"
KEY, CERTIFICATE = DIRECTORY / "key.pem", DIRECTORY / "cert.pem"
URL = "https://127.0.0.1:6443"
MACHINE = "machine"

ETCD = f"etcd --data-dir {DIRECTORY}/etcd --logger zap --log-level error"
API_SERVER = f"""kube-apiserver --etcd-servers http://127.0.0.1:2379
    --advertise-address {BRIDGE_ADDRESS} --service-cluster-ip-range 198.51.100.0/24
    --tls-cert-file {CERTIFICATE} --tls-private-key-file {KEY} --token-auth-file {DIRECTORY}/users
    --service-account-issuer {URL} --service-account-key-file {KEY}
    --service-account-signing-key-file {KEY} --disable-admission-plugins ServiceAccount"""
CONTROLLERS = f"""kube-controller-manager --kubeconfig {SCRATCH}/.kube/config --secure-port 0
    --leader-elect=false
    --controllers statefulset,endpointslice,disruption,garbagecollector,pvc-protection"""


class ControlPlane:
    """Its processes end with the namespaces of the tests."""

    def __init__(self):
        DIRECTORY.mkdir()
        self._token = secrets.token_hex()
        self._processes = {}
        (DIRECTORY / "users").write_text(f"{self._token},test,test,system:masters\n")
        run(f"""openssl req -x509 -newkey rsa:2048 -nodes -keyout {KEY} -out {CERTIFICATE}
            -subj /CN=test -addext subjectAltName=IP:127.0.0.1""")
        self._tls = ssl.create_default_context(cafile=CERTIFICATE)
        self._keep_running(ETCD, API_SERVER)
        run(f"kubectl config set-cluster test --server {URL} --certificate-authority {CERTIFICATE}")
        run(f"kubectl config set-credentials test --token {self._token}")
        run("kubectl config set-context test --cluster test --user test")
        run("kubectl config use-context test")

    def wait(self):
        def is_ready():
            self._keep_running(ETCD, API_SERVER)
            return self.request("GET", "/readyz")

        eventually(is_ready, despite=OSError)
        self.request("POST", "/api/v1/nodes", {"metadata": {"name": MACHINE}})
        self.run_controllers()

    def run_controllers(self):
        self._keep_running(CONTROLLERS)

    def _keep_running(self, *commands):
        """These programs give up if the machine stalls during their start."""
        for command in commands:
            name = command.split()[0]
            if name not in self._processes or self._processes[name].poll() is not None:
                with open(DIRECTORY / f"{name}.log", "a") as log:
                    self._processes[name] = subprocess.Popen(command.split(), stderr=log)

    def request(self, method, path, body=None):
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": f"application/{kind}"}
        data = body and json.dumps(body).encode()
        request = urllib.request.Request(URL + path, data, headers, method=method)
        with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS, context=self._tls) as reply:
            return reply.read()

    def objects(self, path):
        """Return the objects of a list by their names."""
        items = json.loads(self.request("GET", path))["items"]
        return {item["metadata"]["name"]: item for item in items}


def print_logs(line_count=10):
    for log in DIRECTORY.glob("*.log"):
        print(log.name, *log.read_text().splitlines()[-line_count:], sep="\n")
