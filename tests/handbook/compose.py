"""Follows the Compose steps of docker.md without Docker, which .ci/checks/hosts.sh has.

The server runs as the image's user, with the file's settings, and can write only to its mounts.
It uses the page's ports, so run this in a network namespace of its own.
"""

import os
import re
import shutil
import subprocess
from pathlib import Path

import yaml
from servers import REPOSITORY, eventually, temporary_processes

PAGE = (REPOSITORY / "docs" / "src" / "docker.md").read_text()
FILE, SECRET, INIT, START, LOCK = re.findall(r"compose\.py -->\n```\w+\n([^`]*)```", PAGE)
COMPOSE = yaml.safe_load(FILE)
(SERVICE,) = COMPOSE["services"].values()
(UNATTENDED,) = re.findall(r"`(TICKETING_ON_MISSING_STATE: \w+)`", PAGE)
IMAGE_USER = 65532


def shell(script: str, project: Path) -> str:
    """Run commands of the page, as a reader with a strict umask."""
    command = ["sh", "-ec", f"docker() {{ :; }}\n{script}"]
    return subprocess.check_output(command, cwd=project, text=True, umask=0o077)


def create_container(root: Path, project: Path) -> dict[str, str]:
    """Fill `root` with the server and its mounts, and return the settings with paths below it."""
    root.mkdir()
    shutil.copyfile(str(shutil.which("ticketing-server")), root / "ticketing-server")
    (root / "ticketing-server").chmod(0o755)
    for mount in SERVICE["tmpfs"]:
        make_writable(Path(f"{root}{mount.split(':')[0]}"))
    for mount in SERVICE["volumes"]:
        source, target, *_ = mount.split(":")
        inside = Path(f"{root}{target}")
        inside.parent.mkdir(parents=True, exist_ok=True)
        if source in COMPOSE["volumes"]:
            make_writable(root.parent / source)
            inside.symlink_to(root.parent / source)
        else:
            shutil.copytree(project / source, inside)
    settings = SERVICE["environment"].items()
    return {name: f"{root}{value}" if value.startswith("/") else value for name, value in settings}


def make_writable(directory: Path) -> None:
    directory.mkdir(0o700, parents=True, exist_ok=True)
    os.chown(directory, IMAGE_USER, IMAGE_USER)


def output_of(command: list[str], settings: dict[str, str]) -> str:
    ended = subprocess.run(command, env=os.environ | settings, capture_output=True, text=True)
    assert ended.returncode == 0, ended
    return ended.stdout


def main() -> None:
    os.umask(0o022)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    as_user = ["setpriv", f"--reuid={IMAGE_USER}", f"--regid={IMAGE_USER}", "--clear-groups"]
    _, health_program, *health_arguments = SERVICE["healthcheck"]["test"]
    with temporary_processes() as processes:
        processes.directory.chmod(0o755)
        project = processes.directory / "project"
        project.mkdir()
        shell(SECRET, project)
        assert project.stat().st_mode & 0o077 == 0, "other users can read the token"

        root = processes.directory / "init"
        settings = create_container(root, project)
        arguments = INIT.removeprefix("docker compose run --rm server ").split()
        output_of([*as_user, f"{root}/ticketing-server", *arguments], settings)

        assert START.startswith("docker compose up "), START
        for name in ("first", "after-crash"):
            root = processes.directory / name
            settings = create_container(root, project)
            server = [*as_user, f"{root}/ticketing-server"]
            line = processes.start(name, *server, **settings)
            listening = set(re.findall(r"0\.0\.0\.0:(\d+)", line))
            assert listening == {port.split(":")[-1] for port in SERVICE["ports"]}, line
            health_check = [*as_user, f"{root}{health_program}", *health_arguments]
            assert "durable true" in eventually(output_of, health_check, settings)
            hold = f"ticketing lock {name} --hold-min 250s -- true"
            assert shell(LOCK + hold, project) == "mine\n"
            assert "first#min" in output_of([*server, "locks"], settings), "the lock is lost"
            processes.kill(name)
            processes.running[name].wait()

        root = processes.directory / "lost" / "unattended"
        root.parent.mkdir()
        settings = create_container(root, project) | yaml.safe_load(UNATTENDED)
        server = [*as_user, f"{root}/ticketing-server"]
        processes.start("unattended", *server, **settings)
        status = subprocess.run([*server, "status"], env=os.environ | settings, capture_output=True)
        assert b"waiting_for the predecessor's leases" in status.stdout, status
    print("compose.py: passed")


if __name__ == "__main__":
    main()
