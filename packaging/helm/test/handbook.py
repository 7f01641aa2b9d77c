"""The blocks of the handbook's page, so that the tests do what a reader does."""

import re

from commands import REPOSITORY, run

PAGE = (REPOSITORY / "docs/src/kubernetes.md").read_text()


def blocks(heading):
    section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```\w+\n(.*?)^```", section, re.DOTALL | re.MULTILINE)


CREATE_TOKENS, CREATE_VALUES, INSTALL, WAIT = blocks("Install a cluster")
(INSTALL_SINGLE,) = blocks("Install a single server")
(CLIENT_POD,) = blocks("Connect clients")
(TLS,) = blocks("TLS")
(MONITORING,) = blocks("Look inside")
SETTINGS, UPGRADE = blocks("Upgrade")


def follow(*scripts):
    run("sh -ec", "".join(scripts))


def add_values(text):
    with open("ticketing.yaml", "a") as values:
        values.write(text)
