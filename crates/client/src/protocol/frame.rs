//! Encodes requests.

use crate::config::keys::Keys;
use crate::protocol::call::Operation;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{
    Renewal, RequestId, encode_acquire, encode_acquire_set, encode_release, encode_release_set,
};

/// Memory for one encoded request.
pub(crate) type Buffer = [u8; REQUEST_SIZE_BYTES_MAX];

/// Encodes a request. Only acquires use `wait_seconds`.
pub(crate) fn encode<'a>(
    buffer: &'a mut Buffer,
    request_id: RequestId,
    operation: &Operation,
    keys: &Keys,
    wait_seconds: u8,
) -> &'a [u8] {
    let frame = match (operation, keys) {
        (Operation::Acquire { lease_seconds, .. }, Keys::One(key)) => {
            encode_acquire(buffer, request_id, wait_seconds, *lease_seconds, key.as_bytes())
        }
        (Operation::Acquire { lease_seconds, .. }, Keys::Set(_)) => {
            encode_acquire_set(buffer, request_id, wait_seconds, *lease_seconds, keys.bytes())
        }
        (Operation::Release { token }, Keys::One(key)) => {
            encode_release(buffer, request_id, *token, key.as_bytes())
        }
        (Operation::Release { token }, Keys::Set(_)) => {
            encode_release_set(buffer, request_id, *token, keys.bytes())
        }
        (Operation::Withdraw { target }, _) => {
            let key = keys.bytes().next().expect("a withdrawal has a key");
            encode_release(buffer, request_id, *target, key)
        }
        (Operation::Renew { token, .. }, _) => {
            let key = keys.bytes().next().expect("a grant has a key");
            Renewal { request_id, token: *token, key }.encode(buffer)
        }
    };
    frame.expect("keys and lease were checked before")
}
