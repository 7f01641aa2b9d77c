//! Tracks the unconfirmed releases and withdrawals that are being retried in the background.

use crate::config::keys::Keys;
use crate::limits::BACKGROUND_RETRY_COUNT_MAX;
use crate::sync::lock;
use std::collections::HashMap;
use std::sync::Mutex;
use ticketing_wire_codec::Token;
use tokio::sync::oneshot;

/// Identifies a retry task by its token and first key. The key is needed because withdrawals for
/// different connections can have the same token.
type Name = (Token, String);

/// The running retry tasks. Dropping a task's sender stops that task.
#[derive(Default)]
pub(crate) struct BackgroundRetries(Mutex<HashMap<Name, oneshot::Sender<()>>>);

impl BackgroundRetries {
    /// Registers a retry task, and stops any earlier one for the same lock. Returns the new task's
    /// stop signal, or `None` if there are too many tasks.
    pub(crate) fn enter(&self, keys: &Keys, token: Token) -> Option<oneshot::Receiver<()>> {
        let (sender, receiver) = oneshot::channel();
        let mut tasks = lock(&self.0);
        (tasks.len() < BACKGROUND_RETRY_COUNT_MAX).then(|| {
            tasks.insert(name(keys, token), sender);
            receiver
        })
    }

    /// Unregisters a retry task, unless a newer task has replaced its entry.
    pub(crate) fn leave(&self, keys: &Keys, token: Token, stop: oneshot::Receiver<()>) {
        drop(stop);
        let name = name(keys, token);
        let mut tasks = lock(&self.0);
        if tasks.get(&name).is_some_and(oneshot::Sender::is_closed) {
            tasks.remove(&name);
        }
    }

    /// Stops the task for this token, because a new release takes over.
    pub(crate) fn stop(&self, keys: &Keys, token: Token) {
        lock(&self.0).remove(&name(keys, token));
    }
}

fn name(keys: &Keys, token: Token) -> Name {
    (token, keys.iter().take(1).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_limited_and_each_token_has_one() {
        let (retries, keys) = (BackgroundRetries::default(), Keys::one(b"k").expect("a key"));
        let token = |value| Token::new(value).expect("not 0");
        let enter = |value| retries.enter(&keys, token(value));
        let replaced = enter(1).expect("room");
        let mut stops: Vec<_> = (1..=16_384).map(|value| enter(value).expect("room")).collect();
        retries.leave(&keys, token(1), replaced);
        assert!(enter(20_000).is_none());
        retries.leave(&keys, token(1), stops.swap_remove(0));
        assert!(enter(20_000).is_some());
    }
}
