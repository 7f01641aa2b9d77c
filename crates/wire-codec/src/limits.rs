//! Sizes and limits of the protocol. See "Request frames" in the client protocol.

/// Size of a frame header: opcode u8, body length u16.
pub const HEAD_SIZE_BYTES: usize = 3;
/// Minimum length of a key.
pub const KEY_SIZE_BYTES_MIN: usize = 1;
/// Maximum length of a key.
pub const KEY_SIZE_BYTES_MAX: usize = 128;
/// Minimum number of keys in a set.
pub const SET_KEY_COUNT_MIN: usize = 2;
/// Maximum number of keys in a set.
pub const SET_KEY_COUNT_MAX: usize = 16;
/// Maximum length of a client name.
pub const CLIENT_NAME_SIZE_BYTES_MAX: usize = 96;
/// Maximum time that one request can wait in a queue.
pub const WAIT_SECONDS_MAX: u8 = 255;
/// Minimum length of a lease.
pub const LEASE_SECONDS_MIN: u8 = 1;
/// Maximum length of a lease.
pub const LEASE_SECONDS_MAX: u8 = 250;
/// A lower bound on fencing tokens. A withdrawal is encoded as a release with a request id in its
/// token field. That id must be below this value, so that it can't be mistaken for a real token.
pub const TOKEN_MIN: u64 = 1 << 40;

/// Size of the fields before the key in an acquire (`A`): request id u64, wait u8, lease u8.
pub const ACQUIRE_FIXED_SIZE_BYTES: usize = 10;
/// Size of the fields before the key in a release (`R`): request id u64, token u64.
pub const RELEASE_FIXED_SIZE_BYTES: usize = 16;
/// Size of the fields before the keys in a set acquire (`S`): request id u64, wait u8, lease u8,
/// count u8.
pub const ACQUIRE_SET_FIXED_SIZE_BYTES: usize = 11;
/// Size of the fields before the keys in a set release (`G`): request id u64, token u64, count u8.
pub const RELEASE_SET_FIXED_SIZE_BYTES: usize = 17;
/// Maximum total size of the keys in a set, including a length byte for each.
pub(crate) const SET_RECORDS_SIZE_BYTES_MAX: usize = SET_KEY_COUNT_MAX * (1 + KEY_SIZE_BYTES_MAX);

/// Maximum body size of an acquire (`A`). The smallest well-formed body has an empty key, which the
/// server answers with `BadKey`.
pub const ACQUIRE_BODY_SIZE_BYTES_MAX: usize = ACQUIRE_FIXED_SIZE_BYTES + KEY_SIZE_BYTES_MAX;
/// Maximum body size of a release (`R`).
pub const RELEASE_BODY_SIZE_BYTES_MAX: usize = RELEASE_FIXED_SIZE_BYTES + KEY_SIZE_BYTES_MAX;
/// Maximum body size of a set acquire (`S`).
pub const ACQUIRE_SET_BODY_SIZE_BYTES_MAX: usize =
    ACQUIRE_SET_FIXED_SIZE_BYTES + SET_RECORDS_SIZE_BYTES_MAX;
/// Maximum body size of a set release (`G`).
pub const RELEASE_SET_BODY_SIZE_BYTES_MAX: usize =
    RELEASE_SET_FIXED_SIZE_BYTES + SET_RECORDS_SIZE_BYTES_MAX;
/// Largest request frame, including its header.
pub const REQUEST_SIZE_BYTES_MAX: usize = HEAD_SIZE_BYTES + RELEASE_SET_BODY_SIZE_BYTES_MAX;

/// Size of the largest reply frame, a grant: header, request id u64, token u64.
pub const REPLY_SIZE_BYTES_MAX: usize = HEAD_SIZE_BYTES + 16;

/// Size of the server's hello.
pub const HELLO_SIZE_BYTES: usize = 28;
/// Size of the nonce in the server's hello.
pub const NONCE_SIZE_BYTES: usize = 16;
/// Size of a withdrawal's key: a zero byte followed by a connection's nonce in hexadecimal.
pub(crate) const WITHDRAWAL_KEY_SIZE_BYTES: usize = 1 + 2 * NONCE_SIZE_BYTES;
/// Size of the proof with which a client authenticates, an HMAC-SHA-256 tag.
pub const PROOF_SIZE_BYTES: usize = 32;
/// Size of the fingerprint in the message that clients sign. Each cluster has its own fingerprint,
/// while all single servers share one.
pub const FINGERPRINT_SIZE_BYTES: usize = 32;
/// Highest slot. A cluster has at most five nodes.
pub const SLOT_MAX: u8 = 4;

const _: () = {
    // These sizes must match the protocol specification.
    assert!(ACQUIRE_BODY_SIZE_BYTES_MAX == 138);
    assert!(RELEASE_BODY_SIZE_BYTES_MAX == 144);
    assert!(ACQUIRE_SET_BODY_SIZE_BYTES_MAX == 2_075);
    assert!(RELEASE_SET_BODY_SIZE_BYTES_MAX == 2_081);
};
