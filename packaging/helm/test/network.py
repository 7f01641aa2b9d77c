"""The network of the pods: a bridge, a namespace for each pod, and a hosts file for their names."""

import itertools

from commands import SCRATCH, run

#: Reserved for documentation.
SUBNET = "192.0.2"
BRIDGE_ADDRESS = f"{SUBNET}.1"
#: The pods see it as /etc.
ETC = SCRATCH / "etc"

_numbers = itertools.count(2)


def create():
    run("ip link set lo up")
    # Without a hardware address of its own, the bridge would change it when a pod is added.
    run("ip link add pods address 02:00:00:00:00:01 up type bridge")
    run(f"ip address add {BRIDGE_ADDRESS}/24 dev pods")
    ETC.mkdir()
    (ETC / "nsswitch.conf").write_text("hosts: files\n")
    (ETC / "hosts").touch()
    publish({})
    for file in ETC.iterdir():
        run(f"mount --bind {file} /etc/{file.name}")


def add_host():
    """Return an address that was never used. It is also the name of its namespace."""
    number = next(_numbers)
    address = f"{SUBNET}.{number}"
    run(f"ip netns add {address}")
    run(f"ip link add pod{number} master pods up type veth peer name eth0 netns {address}")
    steps = f"link set lo up\nlink set eth0 up\naddress add {address}/24 dev eth0\n"
    run(f"ip -netns {address} -batch -", input=steps)
    return address


def publish(addresses):
    """Replace all names."""
    names = {"localhost": "127.0.0.1", **addresses}
    text = "".join(f"{address} {name}\n" for name, address in sorted(names.items()))
    if (ETC / "hosts").read_text() != text:
        (ETC / "hosts").write_text(text)
