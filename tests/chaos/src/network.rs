//! Simulated hosts that can be disconnected. Each slot has a network namespace with two interfaces:
//! one on a bridge for the nodes, and one on a bridge for clients, which can still reach a
//! disconnected node.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::process::{Command, Stdio};

/// The two networks. `number` is the second byte of their addresses.
const NETS: [Net; 2] = [Net { letter: 'p', number: 225 }, Net { letter: 'c', number: 226 }];

/// Without a fixed one, a bridge uses that of an interface. After a disconnection, this interface
/// would still receive the slot's packets to this host.
const BRIDGE_HARDWARE_ADDRESS: &str = "02:00:00:00:00:fe";

/// The last byte of this host's addresses. Those of the slots start from 1.
const HOST: u8 = 254;

#[derive(Clone, Copy)]
struct Net {
    letter: char,
    number: u8,
}

/// Namespaces and interfaces. They are removed when this is dropped.
pub(crate) struct Network {
    name: String,
    slot_count: usize,
    subnet: u8,
}

/// Tells whether this process may create network namespaces.
pub(crate) fn is_available() -> bool {
    ip(&["netns", "add", "ticketing-test"]).is_ok()
        && ip(&["netns", "del", "ticketing-test"]).is_ok()
}

impl Network {
    pub(crate) fn new(slot_count: usize) -> Result<Self, String> {
        let id = std::process::id() as u8;
        let network = Self { name: format!("tkc{id}"), slot_count, subnet: id };
        for net in NETS {
            let (bridge, address) = (network.bridge(net), network.at(net, HOST));
            ip(&["link", "add", &bridge, "address", BRIDGE_HARDWARE_ADDRESS, "type", "bridge"])?;
            ip(&["addr", "add", &format!("{address}/24"), "dev", &bridge])?;
            ip(&["link", "set", &bridge, "up"])?;
        }
        for slot in 0..slot_count {
            let space = network.space(slot);
            ip(&["netns", "add", &space])?;
            ip(&["-n", &space, "link", "set", "lo", "up"])?;
            NETS.iter().try_for_each(|net| network.add_interface(slot, *net))?;
        }
        Ok(network)
    }

    fn add_interface(&self, slot: usize, net: Net) -> Result<(), String> {
        let (space, outer) = (self.space(slot), self.interface(slot, net));
        let inner = format!("eth-{}", net.letter);
        ip(&["link", "add", &outer, "type", "veth", "peer", "name", &inner, "netns", &space])?;
        ip(&["link", "set", &outer, "master", &self.bridge(net), "up"])?;
        let address = format!("{}/24", self.at(net, slot as u8 + 1));
        ip(&["-n", &space, "addr", "add", &address, "dev", &inner])?;
        ip(&["-n", &space, "link", "set", &inner, "up"])
    }

    /// Returns this host's address in the nodes' network.
    pub(crate) fn host_address(&self) -> IpAddr {
        self.at(NETS[0], HOST)
    }

    pub(crate) fn peer_address(&self, slot: usize) -> IpAddr {
        self.at(NETS[0], slot as u8 + 1)
    }

    pub(crate) fn client_address(&self, slot: usize) -> IpAddr {
        self.at(NETS[1], slot as u8 + 1)
    }

    fn at(&self, net: Net, number: u8) -> IpAddr {
        IpAddr::V4(Ipv4Addr::new(10, net.number, self.subnet, number))
    }

    pub(crate) fn command(&self, slot: usize, program: &Path) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.space(slot)]).arg(program);
        command
    }

    /// Drops all packets between the slot and the other nodes, or forwards them again.
    pub(crate) fn set_connected(&self, slot: usize, is_connected: bool) -> Result<(), String> {
        let interface = self.interface(slot, NETS[0]);
        if is_connected {
            ip(&["link", "set", &interface, "master", &self.bridge(NETS[0])])
        } else {
            ip(&["link", "set", &interface, "nomaster"])
        }
    }

    fn space(&self, slot: usize) -> String {
        format!("{}-{slot}", self.name)
    }

    fn bridge(&self, net: Net) -> String {
        format!("{}{}", self.name, net.letter)
    }

    fn interface(&self, slot: usize, net: Net) -> String {
        format!("{}{}{slot}", self.name, net.letter)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for slot in 0..self.slot_count {
            // The interfaces go first, because a namespace exists until its last process has ended.
            for net in NETS {
                let _ = ip(&["link", "del", &self.interface(slot, net)]);
            }
            let _ = ip(&["netns", "del", &self.space(slot)]);
        }
        for net in NETS {
            let _ = ip(&["link", "del", &self.bridge(net)]);
        }
    }
}

fn ip(arguments: &[&str]) -> Result<(), String> {
    let output = Command::new("ip").args(arguments).stdin(Stdio::null()).output();
    match output {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(format!(
            "ip {}: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        )),
        Err(error) => Err(format!("ip: {error}")),
    }
}
