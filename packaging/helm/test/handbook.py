"""The blocks of the handbook's pages, so that the tests do what a reader does."""

import re

from commands import REPOSITORY, run
from pod import ENTRANCES

#: `kubectl exec POD -- COMMAND` would need a real kubelet.
KUBECTL = f"""kubectl() {{
  if [ "$1 $3" = "exec --" ]; then
    entrance={ENTRANCES}/$2; shift 3; sh "$entrance" "$@"
  else
    command kubectl "$@"
  fi
}}
"""


def section(heading: str, page: str = "kubernetes.md") -> str:
    text = (REPOSITORY / "docs/src" / page).read_text()
    return re.split(r"\n##+ ", text.split(f"# {heading}\n")[1])[0]


def blocks(heading, page="kubernetes.md"):
    return re.findall(r"^```\w+\n(.*?)^```", section(heading, page), re.DOTALL | re.MULTILINE)


CREATE_TOKENS, CREATE_VALUES, INSTALL, WAIT = blocks("Install a cluster")
(INSTALL_SINGLE,) = blocks("Install a single server")
CREATE_SINGLE_VALUES = INSTALL_SINGLE.partition("helm install")[0]
#: The value that skips a single server's wait on a new volume.
(SKIP_WAIT,) = re.findall("`(onMissingState: .*?)`", section("Install a single server"))
INSTALL_SINGLE_FOR_TESTS = INSTALL_SINGLE.replace("\nEND\n", f"\n{SKIP_WAIT}\nEND\n")
(CLIENT_POD,) = blocks("Connect clients")
(TLS,) = blocks("TLS")
APPLY_RIGHTS, RIGHTS_VALUES = blocks("Rights by key")
(MONITORING,) = blocks("Look inside")
CREATE_OPERATOR_TOKEN, OPERATOR_VALUES, LIST_LOCKS = blocks("With an operator's token")
SETTINGS, UPGRADE = blocks("Upgrade")
(FILE_FLAGS,) = re.findall("replacing `(.*?)` above with `(.*?)`", section("Upgrade"))
#: Without the wait for ready pods, so that it can also repair a release.
UPGRADE_WITHOUT_FILE = UPGRADE.partition("&&")[2].strip().replace(*FILE_FLAGS)
(REPLACE_VOLUME,) = re.findall("node's volume is lost .*?`(.*?)`", section("When something fails"))
(REPLACE_PODS,) = re.findall("no pod is ready.*?`(.*?)`", section("When something fails"))
(DELETE_VOLUMES,) = re.findall("`(kubectl delete .*?)`", section("A new identity"))
(REPLACE_SINGLE_VOLUME,) = re.findall(
    "`(kubectl .*?)`", section("A single server's volume is lost")
)
GROWING = blocks("With the Helm chart", "growing.md")
MOVING = blocks("With the Helm chart", "moving.md")
PEER_TLS = blocks("Between the pods", "securing.md")
CLIENT_TLS = blocks("Between clients and pods", "securing.md")
#: What the reader waits for in `status`.
ROTATION_SIGNS = re.findall(
    "`(TICKETING_TOKEN_FILE[ :].*?)`", section("Rotate the client token", "rotation.md")
)


def follow(*scripts, **options):
    return run("sh -ec", KUBECTL + "".join(scripts), **options)


def add_values(text):
    with open("ticketing.yaml", "a") as values:
        values.write(text)
