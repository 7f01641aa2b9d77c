//! Request frames: `A`, `R`, `S`, `G`. See "Request frames" in the client protocol.

use crate::Step;
use crate::error::{ErrorCode, RequestFault};
use crate::head::Head;
use crate::id::{RequestId, Token};
use crate::key::{check_key, check_key_set};
use crate::kind::RequestKind;
use crate::limits::{
    HEAD_SIZE_BYTES, LEASE_SECONDS_MAX, LEASE_SECONDS_MIN, REQUEST_SIZE_BYTES_MAX,
};
use crate::reader::Reader;

/// A well-formed request frame. It borrows from the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestFrame<'a> {
    /// The request id, which the server repeats in its reply.
    pub request_id: RequestId,
    /// The kind of request.
    pub kind: RequestKind,
    /// The validated operation, or the error code for its first invalid value. A renewal yields
    /// `BadKey` here, and has to be decoded as a [`Renewal`](crate::Renewal).
    pub operation: Result<Operation<'a>, ErrorCode>,
}

/// A request with valid values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation<'a> {
    /// Acquires one key (`A`) or a set of keys (`S`).
    Acquire {
        /// How long the request may wait in the queue. With 0, it is never queued.
        wait_seconds: u8,
        /// Lease in seconds, from 1 to [`LEASE_SECONDS_MAX`].
        lease_seconds: u8,
        /// The keys to acquire.
        keys: Keys<'a>,
    },
    /// Releases one key (`R`) or a set of keys (`G`). An `R` can also carry a
    /// [`Withdrawal`](crate::Withdrawal).
    Release {
        /// The grant's token. In a withdrawal, the request id of the acquire.
        token: Token,
        /// The grant's keys. In a withdrawal, one key that identifies the acquire's connection.
        keys: Keys<'a>,
    },
}

/// One key or a set of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys<'a> {
    /// The single key of an `A` or `R` frame.
    One(&'a [u8]),
    /// The key set of an `S` or `G` frame.
    Set(SetKeys<'a>),
}

/// An iterator over the keys of a set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetKeys<'a> {
    records: &'a [u8],
    count: u8,
}

impl<'a> SetKeys<'a> {
    fn new(records: &'a [u8], count: u8) -> Result<Self, RequestFault> {
        let mut reader = Reader::new(records);
        for _ in 0..count {
            let size = reader.u8().ok_or(RequestFault::RecordsLength)?;
            reader.take(usize::from(size)).ok_or(RequestFault::RecordsLength)?;
        }
        if reader.rest().is_empty() {
            Ok(Self { records, count })
        } else {
            Err(RequestFault::RecordsLength)
        }
    }
}

impl<'a> Iterator for SetKeys<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (size, rest) = self.records.split_first()?;
        let (key, rest) = rest.split_at_checked(usize::from(*size))?;
        self.records = rest;
        self.count -= 1;
        Some(key)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (usize::from(self.count), Some(usize::from(self.count)))
    }
}

impl ExactSizeIterator for SetKeys<'_> {}

/// Decodes the request frame at the start of `bytes`.
///
/// An invalid body length is rejected as soon as the header is complete, without waiting for the
/// body.
///
/// # Errors
/// Returns a [`RequestFault`] if the server must close the connection. An invalid value in a
/// well-formed frame is reported in [`RequestFrame::operation`] instead.
#[cfg_attr(not(debug_assertions), inline(always))]
pub fn decode_request(bytes: &[u8]) -> Result<Step<RequestFrame<'_>>, RequestFault> {
    let Some(head) = Head::decode(bytes) else {
        // A single byte is enough to reject an unknown opcode.
        return match bytes.first() {
            Some(opcode) if RequestKind::from_opcode(*opcode).is_none() => {
                Err(RequestFault::UnknownOpcode)
            }
            _ => Ok(Step::Incomplete),
        };
    };
    let kind = RequestKind::from_opcode(head.opcode).ok_or(RequestFault::UnknownOpcode)?;
    if !kind.body_size_fits(head.body_size) {
        return Err(RequestFault::BodyLength);
    }

    let size = HEAD_SIZE_BYTES + head.body_size;
    let Some(body) = bytes.get(HEAD_SIZE_BYTES..size) else {
        return Ok(Step::Incomplete);
    };
    Ok(Step::Complete { value: decode_body(kind, body)?, size })
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn decode_body(kind: RequestKind, body: &[u8]) -> Result<RequestFrame<'_>, RequestFault> {
    let mut reader = Reader::new(body);
    let short = RequestFault::BodyLength;
    let request_id = reader.u64().ok_or(short)?;
    let request_id = RequestId::new(request_id).ok_or(RequestFault::RequestIdZero)?;

    let operation =
        if kind.is_acquire() {
            let wait_seconds = reader.u8().ok_or(short)?;
            let lease_seconds = reader.u8().ok_or(short)?;
            let keys = decode_keys(kind, &mut reader)?;
            // Check the keys before the lease. See "Order of checks" in the client protocol.
            check_keys(keys)
                .and_then(|()| check_lease(lease_seconds))
                .map(|()| Operation::Acquire { wait_seconds, lease_seconds, keys })
        } else {
            let token = Token::new(reader.u64().ok_or(short)?);
            let keys = decode_keys(kind, &mut reader)?;
            // Check the token before the keys. See "Order of checks" in the client protocol.
            token
                .ok_or(ErrorCode::BadToken)
                .and_then(|token| check_keys(keys).map(|()| Operation::Release { token, keys }))
        };
    Ok(RequestFrame { request_id, kind, operation })
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn decode_keys<'a>(kind: RequestKind, reader: &mut Reader<'a>) -> Result<Keys<'a>, RequestFault> {
    match kind {
        RequestKind::Acquire | RequestKind::Release => Ok(Keys::One(reader.rest())),
        RequestKind::AcquireSet | RequestKind::ReleaseSet => {
            let count = reader.u8().ok_or(RequestFault::BodyLength)?;
            SetKeys::new(reader.rest(), count).map(Keys::Set)
        }
    }
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn check_keys(keys: Keys<'_>) -> Result<(), ErrorCode> {
    match keys {
        Keys::One(key) => check_key(key),
        Keys::Set(set) => check_key_set(set),
    }
}

fn check_lease(lease_seconds: u8) -> Result<(), ErrorCode> {
    if (LEASE_SECONDS_MIN..=LEASE_SECONDS_MAX).contains(&lease_seconds) {
        Ok(())
    } else {
        Err(ErrorCode::BadLease)
    }
}

/// A request frame being written into the caller's buffer.
pub(crate) struct Writer<'a> {
    buffer: &'a mut [u8; REQUEST_SIZE_BYTES_MAX],
    size: usize,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(buffer: &'a mut [u8; REQUEST_SIZE_BYTES_MAX]) -> Self {
        Self { buffer, size: HEAD_SIZE_BYTES }
    }

    pub(crate) fn put(&mut self, bytes: &[u8]) {
        self.buffer[self.size..self.size + bytes.len()].copy_from_slice(bytes);
        self.size += bytes.len();
    }

    fn records<'k>(&mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) {
        self.put(&[u8::try_from(keys.len()).expect("a valid set has at most 16 keys")]);
        for key in keys {
            self.put(&[u8::try_from(key.len()).expect("a valid key has at most 128 bytes")]);
            self.put(key);
        }
    }

    pub(crate) fn finish(self, kind: RequestKind) -> &'a [u8] {
        let head = Head { opcode: kind.opcode(), body_size: self.size - HEAD_SIZE_BYTES };
        self.buffer[..HEAD_SIZE_BYTES].copy_from_slice(&head.encode());
        &self.buffer[..self.size]
    }
}

/// Encodes a single-key acquire (`A`) into `buffer` and returns the frame.
///
/// # Errors
/// Returns [`ErrorCode::BadKey`] or [`ErrorCode::BadLease`] if the key or lease is invalid.
pub fn encode_acquire<'a>(
    buffer: &'a mut [u8; REQUEST_SIZE_BYTES_MAX],
    request_id: RequestId,
    wait_seconds: u8,
    lease_seconds: u8,
    key: &[u8],
) -> Result<&'a [u8], ErrorCode> {
    check_key(key)?;
    check_lease(lease_seconds)?;
    let mut writer = Writer::new(buffer);
    writer.put(&request_id.get().to_be_bytes());
    writer.put(&[wait_seconds, lease_seconds]);
    writer.put(key);
    Ok(writer.finish(RequestKind::Acquire))
}

/// Encodes a single-key release (`R`) into `buffer` and returns the frame.
///
/// # Errors
/// Returns [`ErrorCode::BadKey`] if the key is invalid.
pub fn encode_release<'a>(
    buffer: &'a mut [u8; REQUEST_SIZE_BYTES_MAX],
    request_id: RequestId,
    token: Token,
    key: &[u8],
) -> Result<&'a [u8], ErrorCode> {
    check_key(key)?;
    let mut writer = Writer::new(buffer);
    writer.put(&request_id.get().to_be_bytes());
    writer.put(&token.get().to_be_bytes());
    writer.put(key);
    Ok(writer.finish(RequestKind::Release))
}

/// Encodes the acquire of a key set (`S`) into `buffer` and returns the frame.
///
/// # Errors
/// If the key set or lease is invalid, returns the protocol's error code for it.
pub fn encode_acquire_set<'a, 'k>(
    buffer: &'a mut [u8; REQUEST_SIZE_BYTES_MAX],
    request_id: RequestId,
    wait_seconds: u8,
    lease_seconds: u8,
    keys: impl ExactSizeIterator<Item = &'k [u8]> + Clone,
) -> Result<&'a [u8], ErrorCode> {
    check_key_set(keys.clone())?;
    check_lease(lease_seconds)?;
    let mut writer = Writer::new(buffer);
    writer.put(&request_id.get().to_be_bytes());
    writer.put(&[wait_seconds, lease_seconds]);
    writer.records(keys);
    Ok(writer.finish(RequestKind::AcquireSet))
}

/// Encodes the release of a key set (`G`) into `buffer` and returns the frame.
///
/// # Errors
/// If the key set is invalid, returns the protocol's error code for it.
pub fn encode_release_set<'a, 'k>(
    buffer: &'a mut [u8; REQUEST_SIZE_BYTES_MAX],
    request_id: RequestId,
    token: Token,
    keys: impl ExactSizeIterator<Item = &'k [u8]> + Clone,
) -> Result<&'a [u8], ErrorCode> {
    check_key_set(keys.clone())?;
    let mut writer = Writer::new(buffer);
    writer.put(&request_id.get().to_be_bytes());
    writer.put(&token.get().to_be_bytes());
    writer.records(keys);
    Ok(writer.finish(RequestKind::ReleaseSet))
}
