//! The identity of a cluster, which `ticketing-server cluster new` creates.

use crate::{Login, free_address};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use ticketing_auth::SINGLE_FINGERPRINT;

/// The settings that all nodes share.
const SHARED: [&str; 4] =
    ["TICKETING_CLUSTER_ID", "TICKETING_CLUSTER_SLOTS", "TICKETING_TOKEN", "TICKETING_PEER_TOKEN"];

/// The addresses of a node.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// For clients.
    pub clients: SocketAddr,
    /// For the other nodes.
    pub peers: SocketAddr,
}

/// Returns slots with free loopback addresses.
pub fn free_slots(count: usize) -> io::Result<Vec<Slot>> {
    let free = || free_address(Ipv4Addr::LOCALHOST);
    (0..count).map(|_| Ok(Slot { clients: free()?, peers: free()? })).collect()
}

/// The configuration of a cluster and its clients.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The nodes in the order of their slots.
    pub slots: Vec<Slot>,
    /// The fingerprint that clients expect.
    pub fingerprint: [u8; 32],
    variables: Vec<(&'static str, String)>,
}

impl Identity {
    /// Lets this server program create an identity. `arguments` are added to the command. One slot
    /// is a single server, which has only a token.
    pub fn new(server: &Path, slots: Vec<Slot>, arguments: &[&str]) -> Result<Self, String> {
        if slots.len() == 1 {
            let variables = vec![("TICKETING_TOKEN", "the token of a single server".to_owned())];
            return Ok(Self { slots, fingerprint: SINGLE_FINGERPRINT, variables });
        }
        let addresses = slots.iter().map(|slot| format!("{}/{}", slot.clients, slot.peers));
        let addresses = addresses.collect::<Vec<_>>().join(",");
        let made = Command::new(server)
            // The environment may contain settings for another server.
            .env_clear()
            .args(["cluster", "new", "--slots", &addresses])
            .args(arguments)
            .output()
            .map_err(|error| format!("{}: {error}", server.display()))?;
        if !made.status.success() {
            let error = String::from_utf8_lossy(&made.stderr);
            return Err(format!("`cluster new` failed: {error}"));
        }
        Self::parse(&String::from_utf8_lossy(&made.stdout), slots)
            .map_err(|name| format!("`cluster new` prints no valid {name}"))
    }

    /// Returns the name of a missing or invalid value as the error.
    fn parse(text: &str, slots: Vec<Slot>) -> Result<Self, &'static str> {
        let value = |name: &'static str| {
            let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
            line.map(str::to_owned).ok_or(name)
        };
        let digits = value("# fingerprint")?;
        let fingerprint = base16ct::lower::decode_vec(digits).ok().and_then(|b| b.try_into().ok());
        let variables = SHARED.into_iter().map(|name| Ok((name, value(name)?)));
        Ok(Self {
            slots,
            fingerprint: fingerprint.ok_or("fingerprint")?,
            variables: variables.collect::<Result<_, _>>()?,
        })
    }

    /// Returns a setting that all nodes share.
    pub fn variable(&self, name: &str) -> &str {
        let found = self.variables.iter().find(|(known, _)| *known == name);
        &found.unwrap_or_else(|| panic!("{name} is not a shared setting")).1
    }

    /// Returns the token that clients authenticate with.
    pub fn token(&self) -> &str {
        self.variable("TICKETING_TOKEN")
    }

    /// Whether it is that of a single server.
    pub fn is_single(&self) -> bool {
        self.slots.len() == 1
    }

    /// Returns what a client of the cluster has to know.
    pub fn login(&self) -> Login {
        let login = Login::single(Some(self.token()));
        if self.is_single() {
            login
        } else {
            login.in_cluster(self.fingerprint, self.slots.len() as u8)
        }
    }

    /// Returns the settings of the node in this slot.
    pub fn settings(&self, slot: usize, admin_socket: &Path) -> Vec<(&'static str, String)> {
        let mut settings = self.variables.clone();
        settings.extend((!self.is_single()).then(|| ("TICKETING_SLOT", slot.to_string())));
        settings.extend([
            ("TICKETING_LISTEN", self.slots[slot].clients.to_string()),
            ("TICKETING_ADMIN_SOCKET", admin_socket.display().to_string()),
        ]);
        settings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_cluster_new_is_parsed() {
        let text = format!(
            "# Start all.\n# fingerprint={}\nTICKETING_CLUSTER_ID=i\n\
             TICKETING_CLUSTER_SLOTS=a,b,c\nTICKETING_TOKEN=token\nTICKETING_PEER_TOKEN=p\n",
            "0a".repeat(32)
        );
        let parse = |text: &str| Identity::parse(text, Vec::new());
        let identity = parse(&text).expect("complete");
        assert_eq!((identity.fingerprint, identity.token()), ([10; 32], "token"));
        assert_eq!(identity.variable("TICKETING_CLUSTER_SLOTS"), "a,b,c");
        assert_eq!(parse(&text.replacen("0a", "", 1)).expect_err("short"), "fingerprint");
        assert_eq!(parse(&text.replacen("0a", "0A", 1)).expect_err("upper case"), "fingerprint");
        let without = text.replace("TICKETING_PEER_TOKEN", "");
        assert_eq!(parse(&without).expect_err("incomplete"), "TICKETING_PEER_TOKEN");
    }
}
