//! Finds the client that has used up the connection limit. The refused clients are usually others.

use super::Shared;
use super::engines::either;
use crate::limits::ADMIN_STEP_COUNT_PER_TURN;
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use ticketing_engine::requests::access::logins::open::OpenSessions;

/// The client with the most connections. Connections are grouped by host and client name.
pub(super) struct MostConnections {
    host: IpAddr,
    name: Option<Arc<str>>,
    count: usize,
}

impl MostConnections {
    /// Scans every connection, so call this once per log line rather than for each refusal.
    pub(super) async fn find(shared: &Shared) -> Option<Self> {
        let sessions =
            either!(&mut shared.lock().engine, |engine| OpenSessions::of(engine).list(None));
        let mut counts = BTreeMap::<_, usize>::new();
        for piece in sessions.chunks(ADMIN_STEP_COUNT_PER_TURN as usize) {
            shared.turns.wait().await;
            let clients: Vec<_> = shared.read_locks(|_, holders, _| {
                piece.iter().map(|(session, _)| holders.of_session(*session)).collect()
            });
            for client in clients {
                let Some(address) = client.address else { continue };
                *counts.entry((address.ip(), client.name)).or_default() += 1;
            }
        }
        let ((host, name), count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        Some(Self { host, name, count })
    }
}

impl fmt::Display for MostConnections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, name, count } = self;
        match name {
            Some(name) => write!(f, "the client {name:?} at {host} has the most ({count})"),
            None => write!(f, "unnamed clients at {host} have the most ({count})"),
        }
    }
}
