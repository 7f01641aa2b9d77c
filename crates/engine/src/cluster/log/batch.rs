//! The operations of one log entry, as bytes.
//!
//! An entry is `version u8 = 1`, then operations: `kind u8` and fixed-width fields, unsigned
//! big-endian. Keys are `count u8 · count × (size u8 · key)`. A malformed operation ends the entry,
//! at the same place on every replica.

use crate::limits::{BATCH_SIZE_BYTES, BATCHES_IN_FLIGHT_MAX, PENDING_SIZE_BYTES_MAX};
use crate::peer::version::Version;
use crate::requests::sessions::clients::Client;
use bytes::BytesMut;
use ticketing_lock_core::limits::SET_KEY_COUNT_MAX;
use ticketing_lock_core::{Command, Owner, SessionId, TableLimits};

const VERSION: u8 = 1;
/// Keys at least this long are copied in pieces of this size, which avoids a call to `memcpy`.
const KEY_PIECE_SIZE_BYTES: usize = 16;
/// The encoded size of the smallest renewal, whose key has one byte.
const RENEWAL_SIZE_BYTES_MIN: usize = 28;

// A long hold's 16-bit renewal count must not wrap all the way round between its timer firing and
// its expiry being applied. The extra batch allows for batches that exceed their nominal size.
const _: () = {
    let undecided_bytes = PENDING_SIZE_BYTES_MAX + (BATCHES_IN_FLIGHT_MAX + 1) * BATCH_SIZE_BYTES;
    assert!(undecided_bytes / RENEWAL_SIZE_BYTES_MIN <= 1 << u16::BITS);
};

mod kind {
    pub(crate) const ACQUIRE: u8 = 1;
    pub(crate) const CLEAR_WAITERS: u8 = 2;
    pub(crate) const CLOSE_SESSION: u8 = 3;
    /// This kind and `RECLAIM` belong to protocol version 1. Stored logs contain them.
    pub(crate) const COMPARE: u8 = 4;
    pub(crate) const CONFIGURE: u8 = 5;
    pub(crate) const EXPIRE: u8 = 6;
    pub(crate) const RAISE_TOKEN_FLOOR: u8 = 7;
    pub(crate) const RECLAIM: u8 = 8;
    pub(crate) const RELEASE: u8 = 9;
    pub(crate) const TIME_OUT: u8 = 10;
    pub(crate) const USE_VERSION: u8 = 11;
    pub(crate) const RECLAIM_REQUEST: u8 = 12;
    pub(crate) const WITHDRAW: u8 = 13;
    pub(crate) const CLIENT: u8 = 14;
    pub(crate) const ACQUIRE_SINCE: u8 = 15;
    pub(crate) const RENEW: u8 = 16;
    pub(crate) const EXPIRE_HOLD: u8 = 17;
}

/// An entry under construction.
#[derive(Debug)]
pub(crate) struct Batch {
    bytes: BytesMut,
}

#[cfg(any(test, fuzzing))]
impl Default for Batch {
    fn default() -> Self {
        Self::within(BytesMut::new())
    }
}

impl Batch {
    /// Starts an entry in the buffer `bytes`, which must be empty.
    pub(crate) fn within(mut bytes: BytesMut) -> Self {
        bytes.extend_from_slice(&[VERSION]);
        Self { bytes }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.len() == size_of_val(&VERSION)
    }

    /// The underlying buffer, so that the caller can move the entry to another buffer or take it
    /// out.
    pub(crate) const fn memory_mut(&mut self) -> &mut BytesMut {
        &mut self.bytes
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn push(&mut self, command: Command<'_>) {
        match command {
            Command::Acquire { owner, wait_seconds, lease_seconds, keys, since } => {
                let has_since = since > 0;
                let kind = if has_since { kind::ACQUIRE_SINCE } else { kind::ACQUIRE };
                self.request(kind, owner, [wait_seconds, lease_seconds], keys);
                if has_since {
                    self.u64(since);
                }
            }
            Command::ClearWaiters => self.array([kind::CLEAR_WAITERS]),
            Command::CloseSession { session } => {
                self.array([kind::CLOSE_SESSION]);
                self.u64(session.get());
            }
            Command::Configure { limits } => {
                self.array([kind::CONFIGURE]);
                self.bytes.extend_from_slice(&limits.key_count_max.to_be_bytes());
                self.bytes.extend_from_slice(&limits.waiters_per_key_max.to_be_bytes());
            }
            Command::Expire { token, key } => {
                self.array([kind::EXPIRE]);
                self.u64(token);
                self.keys(&[key]);
            }
            Command::ExpireHold { token, key, renewal_count } => {
                self.array([kind::EXPIRE_HOLD]);
                self.u64(token);
                self.keys(&[key]);
                self.bytes.extend_from_slice(&renewal_count.to_be_bytes());
            }
            Command::RaiseTokenFloor { floor } => {
                self.array([kind::RAISE_TOKEN_FLOOR]);
                self.u64(floor);
            }
            Command::Reclaim { owner, token } => {
                self.array([kind::RECLAIM_REQUEST]);
                self.owner(owner);
                self.u64(token);
            }
            Command::Release { owner, token, keys } => {
                self.request(kind::RELEASE, owner, token.to_be_bytes(), keys);
            }
            Command::Renew { owner, token, key } => {
                self.request(kind::RENEW, owner, token.to_be_bytes(), &[key]);
            }
            Command::TimeOut { arrival } => {
                self.array([kind::TIME_OUT]);
                self.u64(arrival);
            }
            Command::Withdraw { owner, target } => {
                self.array([kind::WITHDRAW]);
                self.owner(owner);
                self.owner(target);
            }
        }
    }

    /// Appends an operation that switches the cluster to protocol `version`.
    pub(crate) fn push_version(&mut self, version: Version) {
        self.array([kind::USE_VERSION]);
        self.bytes.extend_from_slice(&version.0.to_be_bytes());
    }

    /// Appends the address of a session's client.
    pub(crate) fn push_client(&mut self, client: Client) {
        self.array([kind::CLIENT]);
        client.encode(&mut self.bytes);
    }

    /// Appends an acquire, release or renewal. This is a separate function so that the compiler
    /// writes the fixed-size header straight into the buffer.
    #[inline(never)]
    fn request<const SIZE: usize>(
        &mut self,
        kind: u8,
        owner: Owner,
        values: [u8; SIZE],
        keys: &[&[u8]],
    ) {
        const VALUES_AT: usize = 1 + size_of::<u128>();
        let mut head = [kind; VALUES_AT + size_of::<u64>() + 2];
        head[1..VALUES_AT].copy_from_slice(&owner_bytes(owner));
        head[VALUES_AT..][..SIZE].copy_from_slice(&values);
        if let [key] = keys {
            head[VALUES_AT + SIZE..][..2].copy_from_slice(&[1, key.len() as u8]);
            self.bytes.extend_from_slice(&head[..VALUES_AT + SIZE + 2]);
            self.key(key);
        } else {
            self.bytes.extend_from_slice(&head[..VALUES_AT + SIZE]);
            self.keys(keys);
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn array<const SIZE: usize>(&mut self, bytes: [u8; SIZE]) {
        self.bytes.extend_from_slice(&bytes);
    }

    #[inline(never)]
    fn u64(&mut self, value: u64) {
        self.array(value.to_be_bytes());
    }

    fn owner(&mut self, owner: Owner) {
        self.array(owner_bytes(owner));
    }

    #[inline(never)]
    fn keys(&mut self, keys: &[&[u8]]) {
        self.array([keys.len() as u8]);
        for key in keys {
            self.array([key.len() as u8]);
            self.key(key);
        }
    }

    /// Appends a key. A long key is copied in fixed-size pieces, of which the last two may overlap.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn key(&mut self, key: &[u8]) {
        let Some(last) = key.last_chunk::<KEY_PIECE_SIZE_BYTES>() else {
            return self.bytes.extend_from_slice(key);
        };
        let (pieces, rest) = key.as_chunks::<KEY_PIECE_SIZE_BYTES>();
        pieces.iter().for_each(|piece| self.array(*piece));
        if !rest.is_empty() {
            self.bytes.truncate(self.bytes.len() + rest.len() - KEY_PIECE_SIZE_BYTES);
            self.array(*last);
        }
    }
}

fn owner_bytes(Owner { session, request_id }: Owner) -> [u8; size_of::<u128>()] {
    (u128::from(session.get()) << 64 | u128::from(request_id)).to_be_bytes()
}

/// One operation, borrowed from its entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation<'a> {
    /// Records the address of the client that now uses a session.
    Client(Client),
    Command(Command<'a>),
    /// A checksum in a log of protocol version 1. It has no effect.
    Compare,
    /// All members know this version of the protocol.
    UseVersion(Version),
}

/// Decodes the operations of an entry.
pub(crate) struct Operations<'a> {
    rest: &'a [u8],
    keys: [&'a [u8]; SET_KEY_COUNT_MAX],
}

impl<'a> Operations<'a> {
    /// Starts decoding `entry`. An entry of an unknown version yields no operations.
    pub(crate) fn new(entry: &'a [u8]) -> Self {
        let rest = match entry.split_first() {
            Some((&VERSION, rest)) => rest,
            _ => &[],
        };
        Self { rest, keys: [&[]; SET_KEY_COUNT_MAX] }
    }

    /// The next operation. `None` at the end of the entry or at a malformed operation.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn next(&mut self) -> Option<Operation<'_>> {
        let [kind] = self.array()?;
        let command = match kind {
            kind::ACQUIRE | kind::ACQUIRE_SINCE => {
                let owner = self.owner()?;
                let [wait_seconds, lease_seconds] = self.array()?;
                let key_count = self.keys()?.len();
                let since = if kind == kind::ACQUIRE_SINCE { self.u64()? } else { 0 };
                let keys = &self.keys[..key_count];
                Command::Acquire { owner, wait_seconds, lease_seconds, keys, since }
            }
            kind::CLEAR_WAITERS => Command::ClearWaiters,
            kind::CLIENT => {
                return Client::decode(self.take(Client::SIZE_BYTES)?).map(Operation::Client);
            }
            kind::CLOSE_SESSION => {
                Command::CloseSession { session: SessionId::from_u64(self.u64()?) }
            }
            kind::COMPARE => {
                self.take(2 * size_of::<u64>())?;
                return Some(Operation::Compare);
            }
            kind::CONFIGURE => {
                let key_count_max = u32::from_be_bytes(self.array()?);
                let waiters_per_key_max = u32::from_be_bytes(self.array()?);
                Command::Configure { limits: TableLimits { key_count_max, waiters_per_key_max } }
            }
            kind::EXPIRE => {
                let token = self.u64()?;
                Command::Expire { token, key: self.keys()?.first()? }
            }
            kind::EXPIRE_HOLD => {
                let token = self.u64()?;
                let key = *self.keys()?.first()?;
                Command::ExpireHold { token, key, renewal_count: u16::from_be_bytes(self.array()?) }
            }
            kind::RAISE_TOKEN_FLOOR => Command::RaiseTokenFloor { floor: self.u64()? },
            kind::RECLAIM => {
                let session = SessionId::from_u64(self.u64()?);
                let owner = Owner { session, request_id: 0 };
                Command::Reclaim { owner, token: self.u64()? }
            }
            kind::RECLAIM_REQUEST => Command::Reclaim { owner: self.owner()?, token: self.u64()? },
            kind::RELEASE => {
                let owner = self.owner()?;
                let token = self.u64()?;
                Command::Release { owner, token, keys: self.keys()? }
            }
            kind::RENEW => {
                let owner = self.owner()?;
                let token = self.u64()?;
                Command::Renew { owner, token, key: self.keys()?.first()? }
            }
            kind::TIME_OUT => Command::TimeOut { arrival: self.u64()? },
            kind::USE_VERSION => {
                return Some(Operation::UseVersion(Version(u16::from_be_bytes(self.array()?))));
            }
            kind::WITHDRAW => Command::Withdraw { owner: self.owner()?, target: self.owner()? },
            _ => return None,
        };
        Some(Operation::Command(command))
    }

    fn take(&mut self, size: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(size)?;
        self.rest = rest;
        Some(taken)
    }

    fn array<const SIZE: usize>(&mut self) -> Option<[u8; SIZE]> {
        self.take(SIZE)?.first_chunk().copied()
    }

    fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn owner(&mut self) -> Option<Owner> {
        let session = SessionId::from_u64(self.u64()?);
        Some(Owner { session, request_id: self.u64()? })
    }

    fn keys(&mut self) -> Option<&[&'a [u8]]> {
        let [count] = self.array()?;
        let count = usize::from(count);
        if count > SET_KEY_COUNT_MAX {
            return None;
        }
        for at in 0..count {
            let [size] = self.array()?;
            self.keys[at] = self.take(usize::from(size))?;
        }
        Some(&self.keys[..count])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands() -> Vec<Command<'static>> {
        let owner = Owner { session: SessionId::new(7, 3), request_id: u64::MAX };
        let limits = TableLimits { key_count_max: 1, waiters_per_key_max: u32::MAX };
        let keys: &[&[u8]] = &[b"a", b"bb"];
        vec![
            Command::Acquire { owner, wait_seconds: 255, lease_seconds: 1, keys, since: 0 },
            Command::Acquire { owner, wait_seconds: 1, lease_seconds: 2, keys, since: u64::MAX },
            Command::ClearWaiters,
            Command::CloseSession { session: owner.session },
            Command::Configure { limits },
            Command::Expire { token: 5, key: b"key" },
            Command::ExpireHold { token: 5, key: b"key", renewal_count: 258 },
            Command::RaiseTokenFloor { floor: u64::MAX },
            Command::Renew { owner, token: 5, key: b"key" },
            Command::Reclaim { owner, token: 9 },
            Command::Release { owner, token: 1, keys: &[b"a"] },
            Command::TimeOut { arrival: 12 },
            Command::Withdraw { owner, target: Owner { request_id: 3, ..owner } },
        ]
    }

    fn client() -> Client {
        Client::new(SessionId::from_u64(9), ([192, 0, 2, 1], 258).into())
    }

    fn entry() -> Vec<u8> {
        let mut batch = Batch::default();
        for command in commands() {
            batch.push(command);
        }
        batch.push_version(Version(2));
        batch.push_client(client());
        [batch.bytes(), &[kind::COMPARE], &[4; 16]].concat()
    }

    #[test]
    fn every_operation_round_trips() {
        let entry = entry();
        let mut operations = Operations::new(&entry);
        for command in commands() {
            assert_eq!(operations.next(), Some(Operation::Command(command)));
        }
        assert_eq!(operations.next(), Some(Operation::UseVersion(Version(2))));
        assert_eq!(operations.next(), Some(Operation::Client(client())));
        assert_eq!(operations.next(), Some(Operation::Compare));
        assert_eq!(operations.next(), None);
    }

    #[test]
    fn a_truncated_or_unknown_entry_decodes_to_a_prefix_without_panicking() {
        let entry = entry();
        for end in 0..entry.len() {
            let mut operations = Operations::new(&entry[..end]);
            while operations.next().is_some() {}
        }
        assert_eq!(Operations::new(&[2, kind::CLEAR_WAITERS]).next(), None);
        assert_eq!(Operations::new(&[VERSION, 99]).next(), None);
        let too_many_keys = [&[VERSION, kind::EXPIRE][..], &[0; 8], &[17]].concat();
        assert_eq!(Operations::new(&too_many_keys).next(), None);
    }

    #[test]
    fn entry_bytes_are_stable() {
        let mut batch = Batch::default();
        batch.push(Command::RaiseTokenFloor { floor: 258 });
        batch.push(Command::Expire { token: 3, key: b"k" });
        let bytes = [1, 7, 0, 0, 0, 0, 0, 0, 1, 2, 6, 0, 0, 0, 0, 0, 0, 0, 3, 1, 1, b'k'];
        assert_eq!(batch.bytes(), bytes);

        let mut batch = Batch::default();
        batch.push_client(client());
        let parts = [&[1, 14][..], &[0; 7], &[9], &[0; 10], &[255, 255, 192, 0, 2, 1], &[1, 2]];
        assert_eq!(batch.bytes(), parts.concat());
    }

    fn vectors(text: &str) -> Vec<Vec<u8>> {
        let lines = text.lines().filter(|line| line.starts_with("{\"id\""));
        let hex = lines.map(|line| line.split('"').nth(11).expect("the field `hex`"));
        hex.map(|hex| base16ct::lower::decode_vec(hex).expect("hex")).collect()
    }

    #[test]
    fn the_operations_of_long_holds_have_the_bytes_of_their_vectors() {
        let owner = Owner { session: SessionId::from_u64(9), request_id: 300 };
        let commands = [
            Command::Renew { owner, token: 258, key: b"a" },
            Command::ExpireHold { token: 258, key: b"a", renewal_count: 772 },
        ];
        let entries = commands.map(|command| {
            let mut batch = Batch::default();
            batch.push(command);
            batch.bytes.to_vec()
        });
        assert_eq!(entries[..], vectors(include_str!("../../../../../vectors/peer/holds.json")));
        assert_eq!(entries[0].len(), size_of_val(&VERSION) + RENEWAL_SIZE_BYTES_MIN);
    }

    #[test]
    fn acquires_have_the_bytes_of_their_vectors() {
        let vectors = vectors(include_str!("../../../../../vectors/peer/entries.json"));
        let owner = Owner { session: SessionId::from_u64(9), request_id: 300 };
        let acquire = |keys, since| Command::Acquire {
            owner,
            wait_seconds: 5,
            lease_seconds: 30,
            keys,
            since,
        };
        let encoded = |command| {
            let mut batch = Batch::default();
            batch.push(command);
            batch.bytes.to_vec()
        };
        let commands =
            [acquire(&[b"a"], 0), acquire(&[b"a"], (1 << 40) + 258), acquire(&[b"a", b"bb"], 1)];
        assert_eq!(commands.map(encoded)[..], vectors);
        for (command, bytes) in commands.into_iter().zip(&vectors) {
            assert_eq!(Operations::new(bytes).next(), Some(Operation::Command(command)));
        }
    }

    #[test]
    fn a_reclaim_of_the_first_version_is_read_without_a_request_id() {
        let bytes = [1, 8, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2];
        let owner = Owner { session: SessionId::new(1, 0), request_id: 0 };
        let command = Command::Reclaim { owner, token: 2 };
        assert_eq!(Operations::new(&bytes).next(), Some(Operation::Command(command)));
    }
}
