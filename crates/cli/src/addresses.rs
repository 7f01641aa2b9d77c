//! Finds out which addresses accept this client. A node that does not lead can be unreachable or
//! refuse the token for days, and no call fails until it leads.

use crate::exit::{Code, UNAUTHORIZED, UNREACHABLE};
use crate::progress::REFUSED;
use std::time::Duration;
use ticketing_client::{Event, split_addresses};
use tokio::sync::watch;
use tokio::time::timeout;

/// What an address without a port stands for.
const DEFAULT_PORT: &str = ":5225";

/// An address as it was given, and what is known about it.
#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) text: String,
    /// `None` until an attempt to connect has ended. One success counts for good.
    outcome: Option<Result<(), String>>,
}

/// Follows the attempts of brokers to connect.
pub(crate) struct Addresses(watch::Sender<Vec<Address>>);

impl Addresses {
    /// `list` has commas between the addresses.
    pub(crate) fn new(list: &str) -> Self {
        let all = split_addresses(list).map(|text| Address { text: text.into(), outcome: None });
        Self(watch::Sender::new(all.collect()))
    }

    /// Returns the listener for the brokers.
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

    /// Returns all addresses once each was tried, or after this time.
    pub(crate) async fn tried(&self, limit: Duration) -> Vec<Address> {
        let mut all = self.0.subscribe();
        let all_tried = all.wait_for(|all| all.iter().all(|address| address.outcome.is_some()));
        let _ = timeout(limit, all_tried).await;
        self.0.borrow().clone()
    }
}

impl Address {
    /// Whether the client's events call it by this name.
    fn is(&self, name: &str) -> bool {
        let names = [Some(name), name.strip_suffix(DEFAULT_PORT)];
        names.into_iter().flatten().any(|name| name.eq_ignore_ascii_case(&self.text))
    }

    /// Why it cannot be used, and the exit code for that. `None` if it can.
    pub(crate) fn failure(&self) -> Option<(&str, Code)> {
        match &self.outcome {
            Some(Ok(())) => None,
            Some(Err(reason)) if reason.contains(REFUSED) => Some((reason, UNAUTHORIZED)),
            Some(Err(reason)) => Some((reason, UNREACHABLE)),
            None => Some(("no answer", UNREACHABLE)),
        }
    }
}
