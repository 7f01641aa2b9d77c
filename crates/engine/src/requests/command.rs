//! Turns requests into commands for the lock table.

use ticketing_lock_core::limits::SET_KEY_COUNT_MAX;
use ticketing_lock_core::{Command, Owner, SessionId};
use ticketing_wire_codec::limits::NONCE_SIZE_BYTES;
use ticketing_wire_codec::{Keys, Operation, Withdrawal};

/// Builds the nonce for the server's hello. It starts with the session id, so that any node can
/// find the session's requests when a withdrawal quotes the nonce.
pub fn nonce(session: SessionId, random: u64) -> [u8; NONCE_SIZE_BYTES] {
    (u128::from(session.get()) << 64 | u128::from(random)).to_be_bytes()
}

/// If `operation` is a withdrawal (which is encoded as a release), returns the acquire it targets.
#[inline]
pub(crate) fn withdrawn_by(operation: &Operation<'_>) -> Option<Owner> {
    let Operation::Release { token, keys: Keys::One(key) } = *operation else { return None };
    let Withdrawal { request_id, nonce } = Withdrawal::of(token, key)?;
    let session = u64::from_be_bytes(*nonce.first_chunk()?);
    Some(Owner { session: SessionId::from_u64(session), request_id: request_id.get() })
}

/// Whether sending `operation` to a follower shows that the client has no connection to the leader.
/// A release doesn't, as it may be a parallel retry of a slow attempt. Nor does a probe or a
/// withdrawal within the same session, which is tied to its connection.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn seeks_leader(operation: &Operation<'_>, session: SessionId) -> bool {
    matches!(operation, Operation::Acquire { .. })
        || withdrawn_by(operation).is_some_and(|target| target.session != session)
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

    /// Returns the command for a request.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn command(
        &mut self,
        owner: Owner,
        operation: Operation<'a>,
        since: u64,
    ) -> Command<'_> {
        match operation {
            Operation::Acquire { wait_seconds, lease_seconds, keys } => {
                Command::Acquire { owner, wait_seconds, lease_seconds, keys: self.of(keys), since }
            }
            Operation::Release { token, keys } => {
                Command::Release { owner, token: token.get(), keys: self.of(keys) }
            }
        }
    }
}
