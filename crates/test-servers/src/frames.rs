//! The bytes of requests. Each function panics if its request would be invalid.

use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{
    ClientName, Renewal, RequestId, Token, encode_acquire, encode_acquire_set, encode_release,
    encode_release_set,
};

/// The request id with this number.
pub fn id(value: u64) -> RequestId {
    RequestId::new(value).expect("not zero")
}

/// Acquires a key. The times are seconds.
pub fn acquire(request: u64, wait: u8, lease: u8, key: &str) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_acquire(&mut buffer, id(request), wait, lease, key.as_bytes()).expect("valid").to_vec()
}

/// Releases a key.
pub fn release(request: u64, token: Token, key: &str) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_release(&mut buffer, id(request), token, key.as_bytes()).expect("valid").to_vec()
}

/// Renews a lease.
pub fn renewal(request: u64, token: Token, key: &str) -> Vec<u8> {
    let renewal = Renewal { request_id: id(request), token, key: key.as_bytes() };
    renewal.encode(&mut [0; REQUEST_SIZE_BYTES_MAX]).expect("valid").to_vec()
}

/// Names the client.
pub fn client_name(request: u64, name: &str) -> Vec<u8> {
    let name = ClientName { request_id: id(request), name };
    name.encode(&mut [0; REQUEST_SIZE_BYTES_MAX]).expect("valid").to_vec()
}

/// Acquires several keys. The times are seconds.
pub fn acquire_set(request: u64, wait: u8, lease: u8, keys: &[impl AsRef<str>]) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let keys = keys.iter().map(|key| key.as_ref().as_bytes());
    encode_acquire_set(&mut buffer, id(request), wait, lease, keys).expect("valid").to_vec()
}

/// Releases several keys.
pub fn release_set(request: u64, token: Token, keys: &[&str]) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let keys = keys.iter().map(|key| key.as_bytes());
    encode_release_set(&mut buffer, id(request), token, keys).expect("valid").to_vec()
}
