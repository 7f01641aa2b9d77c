"""Runs a pod's container as a process with its own network, files and user, and without a shell."""

import base64
import http.client
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import network
from commands import SCRATCH, run

#: A script for each pod's name, which runs its arguments in the container.
ENTRANCES = SCRATCH / "entrances"


def secret_files(spec, secrets):
    """The files of each volume with secrets. Raises KeyError while one is missing."""

    def files(source: dict) -> dict[str, bytes]:
        data = secrets[source["name"]]["data"]
        items = source.get("items") or [{"key": key, "path": key} for key in data]
        return {item["path"]: base64.b64decode(data[item["key"]]) for item in items}

    def sources(volume: dict) -> list[dict]:
        if "secret" in volume:
            return [{"name": volume["secret"]["secretName"]}]
        return [source["secret"] for source in volume["projected"]["sources"]]

    return {
        volume["name"]: {
            path: content for source in sources(volume) for path, content in files(source).items()
        }
        for volume in spec["volumes"]
        if "projected" in volume or "secret" in volume
    }


def claim_ids(spec, claims):
    """The id of each volume's claim. Raises KeyError while one is missing or being deleted."""
    usable = {
        name: claim["metadata"]["uid"]
        for name, claim in claims.items()
        if "deletionTimestamp" not in claim["metadata"]
    }
    return {
        volume["name"]: usable[volume["persistentVolumeClaim"]["claimName"]]
        for volume in spec["volumes"]
        if "persistentVolumeClaim" in volume
    }


class Pod:
    def __init__(self, manifest, files, claims):
        self.claims = claims
        self.metadata, self._spec = manifest["metadata"], manifest["spec"]
        (self._container,) = self._spec["containers"]
        self._security = self._spec["securityContext"]
        self._volumes = {volume["name"]: volume for volume in self._spec["volumes"]}
        self._directory = SCRATCH / "pods" / self.metadata["uid"]
        self._image = self._directory / "image"
        self._entrance = ENTRANCES / self.metadata["name"]
        self._files = None
        self.address = network.add_host()
        self._bind(Path(shutil.which("ticketing-server")), "/ticketing-server")
        self._bind(network.ETC, "/etc")
        # Unlike the program of the image, that of the tests needs the system's libraries.
        for path in filter(Path.exists, map(Path, ["/lib", "/lib64", "/proc"])):
            self._bind(path, str(path))
        self.project(files)
        for mount in self._container["volumeMounts"]:
            source = self._volume(mount["name"]) / mount.get("subPath", "")
            self._bind(source, mount["mountPath"], "ro" if mount.get("readOnly") else "rw")
        self.start()

    def path(self, inside):
        """Where a path of the container is outside it."""
        return self._image / inside.lstrip("/")

    def _bind(self, source, path, access="ro"):
        target = self.path(path)
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir():
            target.mkdir()
        else:
            target.touch()
        run(f"mount --bind --options {access}", source, target)

    def _volume(self, name):
        path = self._directory / name
        if claim := self.claims.get(name):
            path = SCRATCH / "claims" / claim
            (path / "lost+found").mkdir(parents=True, exist_ok=True)
        path.mkdir(exist_ok=True)
        os.chown(path, 0, self._security["fsGroup"])
        path.chmod(0o2775)
        return path

    def project(self, files):
        """Replace all files of a volume at once, by a symbolic link, as Kubernetes does."""
        if files == self._files:
            return
        self._files = files
        for name, contents in files.items():
            volume = self._volume(name)
            version = Path(tempfile.mkdtemp(prefix="..", dir=volume))
            version.chmod(0o2755)
            source = self._volumes[name].get("projected") or self._volumes[name]["secret"]
            for path, content in contents.items():
                (version / path).write_bytes(content)
                (version / path).chmod(source["defaultMode"])
                if not (volume / path).is_symlink():
                    (volume / path).symlink_to(f"..data/{path}")
            (volume / "..next").symlink_to(version.name)
            (volume / "..next").replace(volume / "..data")

    def _value(self, variable):
        if "value" in variable:
            return variable["value"]
        field = variable["valueFrom"]["fieldRef"]["fieldPath"]
        return self.metadata["labels"][re.fullmatch(r"metadata\.labels\['(.*)'\]", field)[1]]

    def environment(self):
        variables = {each["name"]: self._value(each) for each in self._container["env"]}
        return {"PATH": os.environ["PATH"], **variables}

    def _write_entrance(self):
        variables = shlex.join(f"{name}={value}" for name, value in self.environment().items())
        user = "--userspec={runAsUser}:{runAsGroup} --groups={fsGroup}".format(**self._security)
        enter = f"nsenter --net=/run/netns/{self.address} chroot {user} {self._image}"
        ENTRANCES.mkdir(exist_ok=True)
        # Another thread may be reading the old script.
        script = self._directory / "entrance"
        script.write_text(f'exec env --ignore-environment {variables} {enter} "$@"')
        script.replace(self._entrance)

    def start(self):
        self._write_entrance()
        self.process = subprocess.Popen(["sh", self._entrance, "/ticketing-server"])

    def execute(self, *arguments):
        """Like `kubectl exec POD -- /ticketing-server ARGUMENTS`."""
        return run("sh", self._entrance, "/ticketing-server", *arguments)

    def get(self, endpoint, timeout_seconds=10):
        """Return the body from a named port and a path, or None if the request fails."""
        ports = {port["name"]: port["containerPort"] for port in self._container["ports"]}
        url = f"http://{self.address}:{ports[endpoint['port']]}{endpoint['path']}"
        try:
            with urllib.request.urlopen(url, timeout=timeout_seconds) as reply:
                return reply.read().decode()
        except OSError, http.client.HTTPException:
            return None

    def passes(self, name):
        probe = self._container.get(name)
        if probe is None:
            return True
        if "exec" in probe:
            command = ["sh", self._entrance, *probe["exec"]["command"]]
            return subprocess.run(command, capture_output=True).returncode == 0
        return self.get(probe["httpGet"], probe["timeoutSeconds"]) is not None
