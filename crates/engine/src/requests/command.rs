//! Turns requests into commands for the lock table.

use super::message::{Acquire, Release};
use ticketing_lock_core::limits::SET_KEY_COUNT_MAX;
use ticketing_lock_core::{Command, Owner, SessionId};
use ticketing_wire_codec::Keys;
use ticketing_wire_codec::limits::NONCE_SIZE_BYTES;

/// Builds the nonce for the server's hello. It starts with the session id, so that any node can
/// find the session's requests when a withdrawal quotes the nonce.
pub fn nonce(session: SessionId, random: u64) -> [u8; NONCE_SIZE_BYTES] {
    (u128::from(session.get()) << 64 | u128::from(random)).to_be_bytes()
}

/// Scratch space for viewing a request's keys as a slice, without copying their bytes.
pub(crate) struct KeyList<'a> {
    one: [&'a [u8]; 1],
    /// Only initialised for a request with a set of keys.
    set: Option<[&'a [u8]; SET_KEY_COUNT_MAX]>,
}

impl<'a> KeyList<'a> {
    #[inline]
    pub(crate) const fn new() -> Self {
        Self { one: [&[]], set: None }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn of(&mut self, keys: Keys<'a>) -> &[&'a [u8]] {
        match keys {
            Keys::One(key) => {
                self.one = [key];
                &self.one
            }
            Keys::Set(set) => {
                let places = &mut self.set.insert([&[]; SET_KEY_COUNT_MAX])[..set.len()];
                places.iter_mut().zip(set).for_each(|(place, key)| *place = key);
                places
            }
        }
    }

    /// Returns the command for an acquire.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn acquire(
        &mut self,
        owner: Owner,
        acquire: Acquire<'a>,
        since: u64,
    ) -> Command<'_> {
        let Acquire { wait_seconds, lease_seconds, keys } = acquire;
        Command::Acquire { owner, wait_seconds, lease_seconds, keys: self.of(keys), since }
    }

    /// Returns the command for a release.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn release(&mut self, owner: Owner, release: Release<'a>) -> Command<'_> {
        Command::Release { owner, token: release.token.get(), keys: self.of(release.keys) }
    }
}
