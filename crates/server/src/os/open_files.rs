//! The limit on open files, and how it is divided between the kinds of connections.

use crate::limits::{DESCRIPTOR_RESERVE_COUNT, LINGER_COUNT_MAX, UNAUTHENTICATED_COUNT_MAX};
use crate::log_targets;
use crate::os::system::{file_limit, raise_to};
use tracing::warn;

/// The maximum number of client connections in each state. These limits leave file descriptors for
/// everything else, especially the links between cluster nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ConnectionLimits {
    pub(crate) authenticated: u32,
    pub(crate) unauthenticated: usize,
    pub(crate) lingering: usize,
}

impl ConnectionLimits {
    /// Computes connection limits that fit within the process's limit on open files.
    pub(crate) fn new(max_connections: u32) -> Self {
        Self::within(file_limit(), max_connections)
    }

    fn within(limit: u64, max_connections: u32) -> Self {
        let unauthenticated = UNAUTHENTICATED_COUNT_MAX;
        let lingering = LINGER_COUNT_MAX;
        if limit >= needed(max_connections) {
            return Self { authenticated: max_connections, unauthenticated, lingering };
        }
        let rest = limit.saturating_sub(DESCRIPTOR_RESERVE_COUNT);
        let part = (rest / 8).max(1) as usize;
        let unauthenticated = unauthenticated.min(part);
        let lingering = lingering.min(part);
        let room = rest.saturating_sub((unauthenticated + lingering) as u64).max(1);
        let authenticated = max_connections.min(u32::try_from(room).unwrap_or(u32::MAX));
        Self { authenticated, unauthenticated, lingering }
    }
}

fn needed(max_connections: u32) -> u64 {
    let on_the_way = (UNAUTHENTICATED_COUNT_MAX + LINGER_COUNT_MAX) as u64;
    u64::from(max_connections) + on_the_way + DESCRIPTOR_RESERVE_COUNT
}

/// Raises the limit on open files to what `max_connections` needs, or logs that it is too low.
pub fn raise_file_limit(max_connections: u32) {
    let needed = needed(max_connections);
    let authenticated = |limit| ConnectionLimits::within(limit, max_connections).authenticated;
    match raise_to(needed) {
        Ok(limit) if authenticated(limit) == max_connections => {}
        Ok(limit) => warn!(
            target: log_targets::OPEN_FILES,
            limit,
            needed,
            connections = authenticated(limit),
            "TICKETING_MAX_CONNECTIONS needs more open files than the system allows, so fewer \
             connections are accepted; raise the hard limit (ulimit -Hn, LimitNOFILE=), or lower \
             the setting"
        ),
        Err(error) => warn!(
            target: log_targets::OPEN_FILES,
            %error,
            needed,
            "cannot read or raise the open file limit; raise it before starting the server (ulimit \
             -n, LimitNOFILE=)"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_file_limit_is_divided_and_keeps_the_reserve() {
        for limit in [DESCRIPTOR_RESERVE_COUNT + 3, 256, 1_024, 4_096, needed(16_384) - 1] {
            let ConnectionLimits { authenticated, unauthenticated, lingering } =
                ConnectionLimits::within(limit, 16_384);
            assert!(authenticated > 0 && unauthenticated > 0 && lingering > 0, "{limit}");
            let sum = u64::from(authenticated) + (unauthenticated + lingering) as u64;
            assert!(sum + DESCRIPTOR_RESERVE_COUNT <= limit, "{limit}: {sum}");
        }
    }

    #[test]
    fn a_sufficient_file_limit_changes_nothing() {
        for count in [1, 100, 16_384] {
            let (unauthenticated, lingering) = (UNAUTHENTICATED_COUNT_MAX, LINGER_COUNT_MAX);
            let all = ConnectionLimits { authenticated: count, unauthenticated, lingering };
            assert_eq!(ConnectionLimits::within(needed(count), count), all);
            assert_eq!(ConnectionLimits::within(u64::MAX, count), all);
        }
    }
}
