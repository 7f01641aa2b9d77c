//! The settings of a cluster node.

use super::values::{CLIENT_PORT_DEFAULT, list_item};
use super::{Host, Settings};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use ticketing_auth::{ClusterId, excerpt};

/// The default peer port is the client port plus this.
const PEER_PORT_OFFSET: u16 = 1_000;

/// The configuration of a cluster node.
#[derive(Clone, Debug)]
pub(crate) struct ClusterConfig {
    /// The identity of the cluster.
    pub(crate) id: ClusterId,
    /// This node's slot.
    pub(crate) slot: u8,
    /// The addresses of all nodes, by slot.
    pub(crate) slots: Vec<SlotAddress>,
    /// The address to listen on for other nodes.
    pub(crate) peer_listen: SocketAddr,
}

/// The addresses of a node, as `host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SlotAddress {
    /// The address that clients connect to.
    pub(crate) client: String,
    /// The address that other nodes connect to.
    pub(crate) peer: String,
}

/// Invalid cluster settings.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// This setting is missing, although other cluster settings are present.
    #[error("{0}: not set, but other cluster settings are; {fix}", fix = missing_remedy(.0))]
    Missing(&'static str),
    /// The slot's peer address has no port to listen on.
    #[error(
        "TICKETING_PEER_LISTEN: not set, and this slot's peer address has no port; set it to \
         IP:PORT"
    )]
    PeerListen,
    /// This setting has port 0, but the other nodes and clients need to know the port.
    #[error(
        "{0}: {1}: a cluster node needs a fixed port; use the port from this node's address in \
         TICKETING_CLUSTER_SLOTS, or the port that it is forwarded to"
    )]
    PortZero(&'static str, SocketAddr),
    /// An invalid address.
    #[error(
        "TICKETING_CLUSTER_SLOTS: {}: not an address; expected HOST:PORT, or HOST:PORT/HOST:PORT \
         with the peer address second. Separate slots with commas, and put IPv6 addresses in \
         brackets",
        if .0.is_empty() { "an empty slot".into() } else { excerpt(.0) }
    )]
    Slot(String),
    /// This node's slot number is out of range.
    #[error(
        "TICKETING_SLOT: {slot} is out of range; TICKETING_CLUSTER_SLOTS lists {slot_count} slots, \
         numbered from 0"
    )]
    SlotNumber {
        /// The configured slot.
        slot: u8,
        /// The number of slots.
        slot_count: usize,
    },
    /// The number of slots is neither 3 nor 5.
    #[error(
        "TICKETING_CLUSTER_SLOTS: lists {0} slots; a cluster must have 3 or 5, so that a majority \
         survives the loss of 1 or 2 nodes"
    )]
    SlotCount(usize),
    /// An address occurs twice among the slots' client and peer addresses.
    #[error(
        "TICKETING_CLUSTER_SLOTS: {} is listed twice; give every slot its own address",
        excerpt(.0)
    )]
    SlotTwice(String),
}

fn missing_remedy(name: &str) -> &'static str {
    match name {
        "TICKETING_SLOT" => {
            "set it to this node's position in TICKETING_CLUSTER_SLOTS, numbered from 0"
        }
        _ => {
            "copy it from another node, or run `ticketing-server cluster new` if this is a new \
             cluster"
        }
    }
}

impl ClusterConfig {
    /// The number of nodes.
    pub(crate) fn slot_count(&self) -> u8 {
        self.slots.len() as u8
    }

    /// The end of the window in which the cluster can be started for the first time.
    pub(crate) fn window_end_unix_seconds(&self) -> u64 {
        self.id.created_unix_seconds() + u64::from(self.id.window_seconds())
    }

    /// The fingerprint of the cluster's identity. It is part of every authentication proof.
    pub(crate) fn fingerprint(&self) -> [u8; 32] {
        self.id.fingerprint(self.slot_count())
    }

    /// The address at which other nodes reach a slot.
    pub(crate) fn peer_address(&self, slot: u8) -> &str {
        &self.slots[usize::from(slot)].peer
    }
}

impl Settings {
    /// The names of the required cluster settings that are missing. Empty for a single server.
    pub(crate) fn missing_for_cluster(&self) -> impl Iterator<Item = &'static str> {
        let has_token = self.peer_token.is_some() || self.peer_token_file.is_some();
        let needed = [
            ("TICKETING_CLUSTER_ID", self.cluster_id.is_some()),
            ("TICKETING_CLUSTER_SLOTS", !self.cluster_slots.is_empty()),
            ("TICKETING_SLOT", self.slot.is_some()),
            ("TICKETING_PEER_TOKEN_FILE", has_token),
        ];
        let is_node = needed.iter().any(|(_, is_set)| *is_set)
            || self.peer_tls_cert.is_some()
            || self.peer_listen.is_some();
        let missing = needed.into_iter().filter(move |(_, is_set)| is_node && !is_set);
        missing.map(|(name, _)| name)
    }

    /// Returns a warning for each slot with an address that [`Host::all_of`] rejects. Unlike in
    /// `cluster new`, this isn't an error, because the cluster may already be running with that
    /// address: a node never resolves client addresses or its own peer address.
    pub(crate) fn slot_warnings(&self) -> impl Iterator<Item = String> {
        let faults = self.cluster_slots.iter().filter_map(|slot| Host::all_of(slot).err());
        faults.map(|fault| {
            format!(
                "TICKETING_CLUSTER_SLOTS: {fault}. Correcting an address does not change the \
                 cluster's identity"
            )
        })
    }

    /// The cluster configuration. `None` for a single server.
    ///
    /// # Errors
    /// If settings are missing or invalid.
    pub(crate) fn cluster(&self) -> Result<Option<ClusterConfig>, ClusterError> {
        if let Some(name) = self.missing_for_cluster().next() {
            return Err(ClusterError::Missing(name));
        }
        let (Some(id), Some(slot)) = (self.cluster_id, self.slot) else { return Ok(None) };

        let slots = parse_slots(&self.cluster_slots)?;
        if usize::from(slot) >= slots.len() {
            return Err(ClusterError::SlotNumber { slot, slot_count: slots.len() });
        }

        let peer_listen = match self.peer_listen {
            Some(address) => address,
            None => listen_address(&slots[usize::from(slot)].peer)?,
        };
        let listen = self.listen.iter().map(|address| ("TICKETING_LISTEN", *address));
        let mut all = listen.chain([("TICKETING_PEER_LISTEN", peer_listen)]);
        if let Some((name, address)) = all.find(|(_, address)| address.port() == 0) {
            return Err(ClusterError::PortZero(name, address));
        }

        Ok(Some(ClusterConfig { id, slot, slots, peer_listen }))
    }
}

/// Parses the addresses of all nodes.
///
/// # Errors
/// If an address is invalid or used twice, or if there are neither 3 nor 5 slots.
pub(crate) fn parse_slots(slots: &[String]) -> Result<Vec<SlotAddress>, ClusterError> {
    let mut texts: Vec<_> = slots.iter().map(|text| list_item(text)).collect();
    // Allow a trailing comma. Skipping any other empty item would renumber the later slots.
    texts.pop_if(|last| last.is_empty());
    let slots = texts.into_iter().map(parse_slot).collect::<Result<Vec<_>, _>>()?;
    if !matches!(slots.len(), 3 | 5) {
        return Err(ClusterError::SlotCount(slots.len()));
    }
    let mut addresses: Vec<_> =
        slots.iter().flat_map(|slot| [slot.client.as_str(), slot.peer.as_str()]).collect();
    addresses.sort_unstable();
    match addresses.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(ClusterError::SlotTwice(pair[0].to_owned())),
        None => Ok(slots),
    }
}

fn parse_slot(text: &str) -> Result<SlotAddress, ClusterError> {
    let bad = || ClusterError::Slot(text.to_owned());
    let (client, peer) = match text.split_once('/') {
        Some((client, peer)) => (client, Some(peer)),
        None => (text, None),
    };
    let client = with_port(client, Some(CLIENT_PORT_DEFAULT)).ok_or_else(bad)?;
    let (host, port) = split(&client).ok_or_else(bad)?;
    let peer_port = port.checked_add(PEER_PORT_OFFSET);
    let peer = match peer {
        Some(peer) => with_port(peer, peer_port),
        None => peer_port.map(|port| format!("{host}:{port}")),
    };
    Ok(SlotAddress { peer: peer.ok_or_else(bad)?, client })
}

/// Returns the address as `host:port`, adding `default_port` if it has no port.
fn with_port(address: &str, default_port: Option<u16>) -> Option<String> {
    let address = address.trim();
    if split(address).is_some() {
        return Some(address.to_owned());
    }
    let port = default_port?;
    is_host(address).then(|| format!("{address}:{port}"))
}

/// Whether `text` is a host name, an IPv4 address or a bracketed IPv6 address. A bare number is
/// taken for a port, and rejected.
fn is_host(text: &str) -> bool {
    if let Some(inner) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return inner.parse::<Ipv6Addr>().is_ok();
    }
    let is_name = text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
        && text.bytes().any(|byte| byte.is_ascii_alphabetic());
    is_name || text.parse::<Ipv4Addr>().is_ok()
}

fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok().filter(|port| *port > 0)?;
    let is_bracketed = host.starts_with('[') && host.ends_with(']');
    let is_host = !host.is_empty() && (is_bracketed || !host.contains(':'));
    is_host.then_some((host, port))
}

/// The address to listen on for a slot's client or peer address. A loopback host stays on loopback.
/// Any other host becomes the wildcard address of its IP version (IPv4 for a host name).
pub(crate) fn listen_address(address: &str) -> Result<SocketAddr, ClusterError> {
    let (host, port) = split(address).ok_or(ClusterError::PeerListen)?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let address = match host.parse::<IpAddr>() {
        Ok(address) if address.is_loopback() => address,
        Ok(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
        Err(_) if host == "localhost" => Ipv4Addr::LOCALHOST.into(),
        Ok(IpAddr::V4(_)) | Err(_) => Ipv4Addr::UNSPECIFIED.into(),
    };
    Ok(SocketAddr::new(address, port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    fn slots(texts: &[&str]) -> Result<Vec<SlotAddress>, ClusterError> {
        parse_slots(&texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn the_default_peer_port_is_the_client_port_plus_1000() {
        let parsed = slots(&["a:5225", "b:5225/10.0.0.2:7000", "[::1]:5225"]).expect("three");
        assert_eq!(parsed[0].peer, "a:6225");
        assert_eq!(parsed[1].peer, "10.0.0.2:7000");
        assert_eq!(parsed[2].peer, "[::1]:6225");
    }

    #[test]
    fn a_typed_list_gives_the_slots_of_the_clean_one() {
        let clean = slots(&["a:5225", "10.0.0.2:7000/b:8000", "[::1]:5225"]).expect("three");
        assert_eq!(slots(&["a", " 10.0.0.2:7000 / b", " [::1]", " "]), Ok(clean));
    }

    #[test]
    fn only_three_or_five_slots_are_accepted() {
        for count in [1, 2, 4, 6] {
            let texts: Vec<_> = (0..count).map(|slot| format!("h{slot}:1")).collect();
            assert_eq!(parse_slots(&texts), Err(ClusterError::SlotCount(count)));
        }
        assert!(slots(&["a:1", "b:1", "c:1", "d:1", "e:1"]).is_ok());
    }

    #[test]
    fn the_listen_address_follows_from_the_peer_address() {
        let cases = [
            ("a:6225", "0.0.0.0:6225"),
            ("10.0.0.2:6225", "0.0.0.0:6225"),
            ("127.0.0.2:6225", "127.0.0.2:6225"),
            ("localhost:6225", "127.0.0.1:6225"),
            ("[2001:db8::2]:6225", "[::]:6225"),
            ("[::1]:6225", "[::1]:6225"),
        ];
        for (peer, listen) in cases {
            assert_eq!(listen_address(peer), Ok(listen.parse().expect("an address")), "{peer}");
        }
    }

    #[test]
    fn port_0_is_refused_in_a_cluster() {
        let id = ClusterId::new([7; 16], 1_700_000_000, 60).to_string();
        let cluster = |listen: &str, peer_listen: &str| {
            let name = "ticketing-server";
            let slots = ["--cluster-slots", "a:1,b:1,c:1", "--slot", "0"];
            let tokens = ["--token", "0123456789abcdef", "--peer-token", "fedcba9876543210"];
            let listen = ["--listen", listen, "--peer-listen", peer_listen];
            let arguments = [&[name, "--cluster-id", &id][..], &slots, &tokens, &listen].concat();
            let settings = Settings::try_parse_from(arguments).expect("settings");
            settings.cluster().map(|cluster| cluster.is_some())
        };
        assert_eq!(cluster("127.0.0.1:1", "127.0.0.1:2"), Ok(true));
        for (name, address, refused) in [
            ("TICKETING_PEER_LISTEN", "127.0.0.1:0", cluster("127.0.0.1:1", "127.0.0.1:0")),
            ("TICKETING_LISTEN", "[::1]:0", cluster("127.0.0.1:1,[::1]:0", "127.0.0.1:2")),
        ] {
            let error = refused.expect_err("port 0");
            assert_eq!(error, ClusterError::PortZero(name, address.parse().expect("an address")));
            let message = error.to_string();
            assert!(message.starts_with(name) && message.contains("use the port"), "{message}");
        }
    }

    #[test]
    fn bad_slot_addresses_are_refused_by_name() {
        let with_port = ["a:", ":1", "a:0", "a:65536", "::1:1", "a:65000", "a:1/", "a:65000/b"];
        for bad in with_port.into_iter().chain(["", "5225", "-a", "a b", "::1", "10.0.0.1/24"]) {
            assert_eq!(slots(&[bad, "b:1", "c:1"]), Err(ClusterError::Slot(bad.into())), "{bad}");
        }
        let twice = slots(&["a:1", "a:1", "c:1"]);
        assert_eq!(twice, Err(ClusterError::SlotTwice("a:1".into())));
    }
}
