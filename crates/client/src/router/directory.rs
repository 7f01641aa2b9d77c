//! What a broker knows about its addresses: their slots, and why they are not connected.

use crate::error::{Error, Hindrance, SLOW_NETWORK_ADVICE};
use crate::limits::STEP_SLOW;
use crate::time::clock::{self, Instant};

/// The message for a connection without TLS on which no byte of the hello has arrived.
pub(crate) const SENT_NOTHING: &str = "the server accepted the connection but sent nothing; use \
    ticketings:// if the server has TLS, or else check the port, and any proxy or service mesh \
    that waits for the client's first byte; if this address is a proxy, the server behind it may \
    be down";
/// The message for a connection that closes after the hello but before the authentication result.
pub(crate) const NO_VERDICT: &str = "handshake: the server closed the connection without a result; \
    it has reached its connection limit or is stopping: check its log";
/// The message for a wait that ends while the first connection attempt is still in progress.
const CONNECTING: &str = "the wait ended while the connection was still being made: wait longer";

/// What an attempt to connect waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Lookup,
    /// Waiting for the first byte of the server's hello on a connection without TLS.
    Hello,
    Other,
    /// The attempt is about to fail for this reason.
    Ending(Hindrance),
}

struct Entry {
    address: String,
    /// The cluster slot that the node reported in its most recent hello.
    slot: Option<usize>,
    /// Why the connection last failed.
    failure: Option<String>,
    /// The cause of `failure`, if it is one of the known ones.
    hindrance: Option<Hindrance>,
    /// The current step of the connection attempt in progress, and when that step began.
    step: Option<(Step, Instant)>,
}

pub(crate) struct Directory {
    /// One entry per connection, in the order of their indices.
    entries: Vec<Entry>,
    /// For each cluster slot, the index of the connection that last claimed it successfully.
    owners: Vec<Option<usize>>,
    /// The index of the connection that failed most recently.
    failed_last: Option<usize>,
    /// Whether the last completed handshake was refused.
    is_refused: bool,
}

impl Directory {
    pub(crate) fn new(addresses: Vec<String>) -> Self {
        let owners = vec![None; addresses.len()];
        let entry =
            |address| Entry { address, slot: None, failure: None, hindrance: None, step: None };
        let entries = addresses.into_iter().map(entry).collect();
        Self { entries, owners, failed_last: None, is_refused: false }
    }

    pub(crate) fn address(&self, index: usize) -> &str {
        &self.entries[index].address
    }

    pub(crate) fn slot(&self, index: usize) -> Option<usize> {
        self.entries[index].slot
    }

    /// Returns the index of the connection that owns `slot`, unless it has since reported another
    /// slot.
    pub(crate) fn index_of(&self, slot: usize) -> Option<usize> {
        self.owners[slot].filter(|index| self.slot(*index) == Some(slot))
    }

    /// Whether connection `index` may reach the node in `slot` when it reconnects: either it was
    /// the last to do so, or its slot is still unknown.
    pub(crate) fn may_lead_to(&self, index: usize, slot: usize) -> bool {
        self.owners[slot] == Some(index) || self.slot(index).is_none()
    }

    /// Records the slot that connection `index` received in the server's hello. Fails if another
    /// usable connection, `holder`, already has that slot.
    pub(crate) fn claim(
        &mut self,
        index: usize,
        slot: usize,
        holder: Option<usize>,
    ) -> Result<(), String> {
        self.entries[index].slot = Some(slot);
        if let Some(holder) = holder {
            return Err(format!(
                "handshake: {} and {} are both slot {slot}; list each node's address only once",
                self.address(holder),
                self.address(index)
            ));
        }
        self.owners[slot] = Some(index);
        Ok(())
    }

    pub(crate) fn waits_for(&mut self, index: usize, step: Step) {
        self.entries[index].step = Some((step, clock::now()));
    }

    pub(crate) fn connected(&mut self, index: usize) {
        self.entries[index].step = None;
        self.entries[index].hindrance = None;
        self.is_refused = false;
    }

    /// Records the end of a connection or of an attempt. `is_refused` is set if the server refused
    /// the token.
    pub(crate) fn failed(&mut self, index: usize, reason: &str, is_refused: bool) {
        let entry = &mut self.entries[index];
        entry.failure = Some(reason.to_owned());
        entry.hindrance = entry.step.take().and_then(|(step, _)| step.hindrance());
        self.failed_last = Some(index);
        self.is_refused |= is_refused;
    }

    pub(crate) const fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// Returns the error of a call that found no usable connection.
    pub(crate) fn unreachable(&self) -> Error {
        if self.is_refused {
            return Error::Unauthorized;
        }
        let stuck = (0..self.entries.len()).filter(|index| self.entries[*index].stuck().is_some());
        let mut indices: Vec<usize> = stuck.chain(self.failed_last).collect();
        if indices.is_empty() {
            indices.extend(0..self.entries.len());
        }
        Error::NotConnected { reason: self.reasons(&indices) }
    }

    /// The first address and what hinders it, if the same hinders all addresses.
    pub(crate) fn hindrance(&self) -> Option<(String, Hindrance)> {
        let first = self.entries.first()?;
        let hindrance = first.hindrance()?;
        let is_common = self.entries.iter().all(|entry| entry.hindrance() == Some(hindrance));
        is_common.then(|| (first.address.clone(), hindrance))
    }

    /// Returns the error for a call that was redirected to a leader with no usable connection.
    pub(crate) fn leader_unreachable(&self, slot: usize, unusable: &[usize]) -> Error {
        let assumed = self.slot(slot).is_none().then_some(slot);
        let (addresses, reason) = match self.index_of(slot).or(assumed) {
            Some(index) => (self.address(index).to_owned(), self.entries[index].reason()),
            None => {
                let addresses: Vec<_> = unusable.iter().map(|index| self.address(*index)).collect();
                (addresses.join(" or "), self.reasons(unusable))
            }
        };
        let reason = format!("the leader (slot {slot}) at {addresses} cannot be reached: {reason}");
        Error::NotConnected { reason }
    }

    fn reasons(&self, indices: &[usize]) -> String {
        let mut reasons = Vec::new();
        for entry in indices.iter().map(|index| &self.entries[*index]) {
            let reason = format!("{}: {}", entry.address, entry.reason());
            if !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }
        reasons.join("; ")
    }
}

impl Step {
    /// What is wrong if an attempt gets no further than this step.
    const fn hindrance(self) -> Option<Hindrance> {
        match self {
            Self::Hello => Some(Hindrance::NoHello),
            Self::Ending(hindrance) => Some(hindrance),
            Self::Lookup | Self::Other => None,
        }
    }
}

impl Entry {
    /// The cause behind [`Self::reason`].
    fn hindrance(&self) -> Option<Hindrance> {
        if self.stuck().is_some() { self.step?.0.hindrance() } else { self.hindrance }
    }

    /// Describes what the current connection attempt is waiting for, for use in an error message.
    /// If an earlier attempt has failed, that failure usually explains more, so this returns `None`
    /// at least until the current step has taken [`STEP_SLOW`].
    fn stuck(&self) -> Option<String> {
        let (step, since) = self.step?;
        if self.failure.is_some() && clock::now() - since < STEP_SLOW {
            return None;
        }
        match (step, self.failure.as_deref()) {
            (Step::Lookup, _) => {
                Some("no answer yet to the DNS lookup; check the name servers".into())
            }
            (Step::Other | Step::Ending(_), None) => Some(format!("no answer yet; {CONNECTING}")),
            // `NO_VERDICT` means that this server has sent a hello before, so don't suggest that it
            // expects TLS.
            (Step::Hello, Some(NO_VERDICT)) | (Step::Other | Step::Ending(_), Some(_)) => None,
            (Step::Hello, None) => Some(format!("{SENT_NOTHING}{SLOW_NETWORK_ADVICE}")),
            (Step::Hello, Some(_)) => Some(SENT_NOTHING.into()),
        }
    }

    fn reason(&self) -> String {
        let known = self.stuck().or_else(|| self.failure.clone());
        known.unwrap_or_else(|| format!("no answer yet; {CONNECTING}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_lookup_is_named_unless_it_would_hide_a_failure() {
        let mut directory = Directory::new(vec!["a:1".into(); 2]);
        let text = |directory: &Directory| directory.unreachable().to_string();
        directory.waits_for(0, Step::Lookup);
        assert!(text(&directory).contains("a:1: no answer yet to the DNS lookup"));
        directory.failed(0, "refused", false);
        directory.waits_for(0, Step::Lookup);
        assert!(text(&directory).ends_with("reached: a:1: refused"));
        tokio::time::sleep(STEP_SLOW).await;
        assert!(text(&directory).contains("lookup"));
    }

    #[tokio::test(start_paused = true)]
    async fn tls_is_not_blamed_for_a_server_that_is_far_away_or_full() {
        let mut directory = Directory::new(vec!["a:1".into()]);
        directory.waits_for(0, Step::Other);
        let text = directory.unreachable().to_string();
        assert!(text.contains("still being made: wait longer") && !text.contains("TLS"), "{text}");
        directory.failed(0, NO_VERDICT, false);
        directory.waits_for(0, Step::Hello);
        tokio::time::sleep(STEP_SLOW).await;
        let text = directory.unreachable().to_string();
        assert!(text.contains("connection limit") && !text.contains("TLS"), "{text}");
    }
}
