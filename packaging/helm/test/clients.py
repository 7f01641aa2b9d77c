"""What the handbook gives to clients."""

import base64
import os
import re
import shutil
from pathlib import Path

import yaml

import handbook
from commands import run


def client_environment(kubelet):
    """The variables of the handbook's client. Its files are below the current directory."""
    pod = yaml.safe_load(handbook.CLIENT_POD)
    (container,), (volume,) = pod["containers"], pod["volumes"]
    directory = Path("." + container["volumeMounts"][0]["mountPath"])
    directory.mkdir(parents=True, exist_ok=True)
    secret = kubelet.objects("secrets")[volume["secret"]["secretName"]]["data"]
    for item in volume["secret"]["items"]:
        (directory / item["path"]).write_bytes(base64.b64decode(secret[item["key"]]))
    paths = {each["name"]: "." + each["value"] for each in container["env"]}
    config = kubelet.objects("configmaps")[container["envFrom"][0]["configMapRef"]["name"]]
    return {**os.environ, **config["data"], **paths}


def url_of_notes(kubelet):
    """The URL of `helm get notes`. Its files are below the current directory."""
    token_file = Path(client_environment(kubelet)["TICKETING_TOKEN_FILE"])
    notes = run("helm get notes ticketing")
    assert token_file.read_text().strip() not in notes
    (url,) = re.findall(r"TICKETING_URL='(\S+)'", notes)
    if Path("ca.crt").exists():
        shutil.copy("ca.crt", token_file.parent)
    return url.replace("=/run/", "=./run/")
