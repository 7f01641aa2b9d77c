//! Checks which addresses accept this client. Otherwise, a follower that is unreachable or refuses
//! the token can go unnoticed for days, because calls only fail once it becomes the leader.

use crate::exit::{Code, UNAUTHORIZED, UNREACHABLE};
use std::time::Duration;
use ticketing_client::{Event, TOKEN_REFUSED, split_addresses};
use tokio::sync::watch;
use tokio::time::timeout;

/// The port used for an address that doesn't specify one.
const DEFAULT_PORT: &str = ":5225";

/// An address as the user wrote it, and the result of connecting to it.
#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) text: String,
    /// `None` until a connection attempt has finished. Later failures don't overwrite a success.
    outcome: Option<Result<(), String>>,
}

/// Tracks the brokers' connection attempts for each address.
pub(crate) struct Addresses(watch::Sender<Vec<Address>>);

impl Addresses {
    /// Starts tracking the addresses in the comma-separated `list`.
    pub(crate) fn new(list: &str) -> Self {
        let all = split_addresses(list).map(|text| Address { text: text.into(), outcome: None });
        Self(watch::Sender::new(all.collect()))
    }

    /// Returns an event listener that records the brokers' connection attempts.
    pub(crate) fn listener(&self) -> impl Fn(&Event<'_>) + use<> {
        let all = self.0.clone();
        move |event| {
            let (name, outcome) = match event {
                Event::Connected { address } => (address, Ok(())),
                Event::Disconnected { address, reason } => (address, Err((*reason).to_owned())),
                _ => return,
            };
            all.send_modify(|all| {
                let open = all
                    .iter_mut()
                    .find(|address| address.is(name) && address.outcome != Some(Ok(())));
                open.into_iter().for_each(|address| address.outcome = Some(outcome.clone()));
            });
        }
    }

    /// Waits up to `limit` for every address to be tried, then returns all addresses.
    pub(crate) async fn tried(&self, limit: Duration) -> Vec<Address> {
        let mut all = self.0.subscribe();
        let all_tried = all.wait_for(|all| all.iter().all(|address| address.outcome.is_some()));
        let _ = timeout(limit, all_tried).await;
        self.0.borrow().clone()
    }
}

impl Address {
    /// Whether `name`, taken from a client event, refers to this address.
    fn is(&self, name: &str) -> bool {
        let names = [Some(name), name.strip_suffix(DEFAULT_PORT)];
        names.into_iter().flatten().any(|name| name.eq_ignore_ascii_case(&self.text))
    }

    /// Returns why the address is unusable and the matching exit code, or `None` if it is usable.
    pub(crate) fn failure(&self) -> Option<(&str, Code)> {
        match &self.outcome {
            Some(Ok(())) => None,
            Some(Err(reason)) if reason == TOKEN_REFUSED => Some((reason, UNAUTHORIZED)),
            Some(Err(reason)) => Some((reason, UNREACHABLE)),
            None => Some(("no answer", UNREACHABLE)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_that_only_quotes_a_refusal_is_not_one() {
        let code = |reason: &str| {
            let address = Address { text: "a".into(), outcome: Some(Err(reason.into())) };
            address.failure().expect("a failure").1
        };
        assert_eq!(code(TOKEN_REFUSED), UNAUTHORIZED);
        assert_eq!(code(&format!("TLS: only valid for {TOKEN_REFUSED}")), UNREACHABLE);
    }
}
