//! Keeps track of the releases and withdrawals that go on after their time is over.

use crate::config::keys::Keys;
use crate::limits::BACKGROUND_RETRY_COUNT_MAX;
use crate::sync::lock;
use std::collections::HashMap;
use std::sync::Mutex;
use ticketing_wire_codec::Token;
use tokio::sync::oneshot;

/// The token and the first key. Withdrawals of different connections can have the same token.
type Name = (Token, String);

/// Dropping a sender stops its task.
#[derive(Default)]
pub(crate) struct BackgroundRetries(Mutex<HashMap<Name, oneshot::Sender<()>>>);

impl BackgroundRetries {
    /// Takes a place, and stops an earlier task for the same token. Returns the signal to stop, or
    /// `None` if there is no room.
    pub(crate) fn enter(&self, keys: &Keys, token: Token) -> Option<oneshot::Receiver<()>> {
        let (sender, receiver) = oneshot::channel();
        let mut tasks = lock(&self.0);
        (tasks.len() < BACKGROUND_RETRY_COUNT_MAX).then(|| {
            tasks.insert(name(keys, token), sender);
            receiver
        })
    }

    /// Gives the place back, unless a later task has taken it.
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
