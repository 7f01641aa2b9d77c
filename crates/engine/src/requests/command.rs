//! Turns requests into commands for the lock table.

use ticketing_lock_core::limits::SET_KEY_COUNT_MAX;
use ticketing_lock_core::{Command, Owner, SessionId};
use ticketing_wire_codec::limits::NONCE_SIZE_BYTES;
use ticketing_wire_codec::{Keys, Operation, Withdrawal};

/// The nonce in the hello of a session's connection. It begins with the session's id, so that any
/// node finds the requests that the connection carried.
pub fn nonce(session: SessionId, random: u64) -> [u8; NONCE_SIZE_BYTES] {
    (u128::from(session.get()) << 64 | u128::from(random)).to_be_bytes()
}

/// The acquire that a release withdraws, if it is a withdrawal.
#[inline]
pub(crate) fn withdrawn_by(operation: &Operation<'_>) -> Option<Owner> {
    let Operation::Release { token, keys: Keys::One(key) } = *operation else { return None };
    let Withdrawal { request_id, nonce } = Withdrawal::of(token, key)?;
    let session = u64::from_be_bytes(*nonce.first_chunk()?);
    Some(Owner { session: SessionId::from_u64(session), request_id: request_id.get() })
}

/// Whether a client that sends this to a follower lacks a connection to the leader. A release may
/// be a second attempt beside a slow one, and a probe or cancellation is bound to its connection.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn seeks_leader(operation: &Operation<'_>, session: SessionId) -> bool {
    matches!(operation, Operation::Acquire { .. })
        || withdrawn_by(operation).is_some_and(|target| target.session != session)
}

/// The keys of a request as a slice. Their bytes stay where the request has them.
pub(crate) struct KeyList<'a> {
    one: [&'a [u8]; 1],
    /// Filled only for a set.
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
