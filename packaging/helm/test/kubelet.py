"""Stands in for scheduler, kubelet and name server, which would need a container engine.

It ignores the delays and thresholds of probes, limits of resources, and network policies. The name
of a Service leads directly to a pod.
"""

import threading
from concurrent.futures import ThreadPoolExecutor

import network
from commands import POLL_PAUSE_SECONDS
from control_plane import MACHINE
from pod import Pod, claim_ids, secret_files


class Kubelet:
    """Runs the pods of one namespace."""

    def __init__(self, api, namespace):
        self.pods = {}
        #: While it is set, names keep their old addresses.
        self.is_caching_names = False
        #: While it is set, running pods keep the old files of their Secrets.
        self.is_caching_secrets = False
        self._api, self._namespace = api, namespace
        self._path = f"/api/v1/namespaces/{namespace}"
        self._stopping = set()
        self._tending = threading.Lock()
        self._end = threading.Event()
        self._thread = ThreadPoolExecutor(1).submit(self._run)

    def close(self):
        self._end.set()
        self._thread.result()
        for pod in self.pods.values():
            pod.process.kill()
            pod.process.wait()

    def paused(self):
        """While this context lasts, no process is started."""
        return self._tending

    def objects(self, kind):
        return self._api.objects(f"{self._path}/{kind}")

    def endpoints(self):
        """Yield each published pod, with the name of its Service."""
        path = f"/apis/discovery.k8s.io/v1/namespaces/{self._namespace}/endpointslices"
        for part in self._api.objects(path).values():
            for endpoint in part["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    yield endpoint, part["metadata"]["labels"]["kubernetes.io/service-name"]

    def _run(self):
        while not self._end.wait(POLL_PAUSE_SECONDS):
            self._api.run_controllers()
            try:
                secrets = self.objects("secrets?labelSelector=owner!=helm")
                for name, manifest in self.objects("pods").items():
                    with self._tending:
                        self._tend(name, manifest, secrets)
                self._publish_names()
            except OSError as error:
                print(f"kubelet: {error}; trying again")

    def _tend(self, name, manifest, secrets):
        path = f"{self._path}/pods/{name}"
        if "deletionTimestamp" in manifest["metadata"]:
            self._stop(name, path)
            return
        try:
            files = secret_files(manifest["spec"], secrets)
            if name not in self.pods:
                claims = claim_ids(manifest["spec"], self.objects("persistentvolumeclaims"))
        except KeyError:
            return
        if "nodeName" not in manifest["spec"]:
            binding = {"metadata": {"name": name}, "target": {"name": MACHINE}}
            self._api.request("POST", f"{path}/binding", binding)
        if name not in self.pods:
            self.pods[name] = Pod(manifest, files, claims)
        pod = self.pods[name]
        if not self.is_caching_secrets:
            pod.project(files)
        if pod.process.poll() is not None:
            pod.start()
        is_ready = str(pod.passes("startupProbe") and pod.passes("readinessProbe"))
        known = {each["type"]: each["status"] for each in manifest["status"].get("conditions", [])}
        if known.get("Ready") != is_ready:
            conditions = [{"type": "Ready", "status": is_ready}]
            status = {"phase": "Running", "podIP": pod.address, "conditions": conditions}
            self._api.request("PATCH", f"{path}/status", {"status": status})

    def _stop(self, name, path):
        pod = self.pods.get(name)
        if pod is None or pod.process.poll() is not None:
            self.pods.pop(name, None)
            status = {"conditions": [{"type": "Ready", "status": "False"}]}
            self._api.request("PATCH", f"{path}/status", {"status": status})
            self._api.request("DELETE", f"{path}?gracePeriodSeconds=0")
        elif pod not in self._stopping:
            self._stopping.add(pod)
            pod.process.terminate()

    def _publish_names(self):
        addresses = {}
        endpoints = list(self.endpoints())
        services = self.objects("services")
        for endpoint, service in endpoints:
            # The endpoints of a removed Service stay for a moment.
            if service not in services:
                continue
            name = f"{service}.{self._namespace}.svc.cluster.local"
            if services[service]["spec"]["clusterIP"] == "None":
                name = f"{endpoint['hostname']}.{name}"
            addresses[name] = endpoint["addresses"][0]
        if not self.is_caching_names:
            network.publish(addresses)
