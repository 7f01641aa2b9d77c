//! Sizes and limits of the protocol. Protocol, "Request frames".

/// Frame header: opcode u8, body length u16.
pub const HEAD_SIZE_BYTES: usize = 3;
/// Shortest key.
pub const KEY_SIZE_BYTES_MIN: usize = 1;
/// Longest key.
pub const KEY_SIZE_BYTES_MAX: usize = 128;
/// Fewest keys in a set.
pub const SET_KEY_COUNT_MIN: usize = 2;
/// Most keys in a set.
pub const SET_KEY_COUNT_MAX: usize = 16;
/// Longest name of a client.
pub const CLIENT_NAME_SIZE_BYTES_MAX: usize = 96;
/// Longest wait.
pub const WAIT_SECONDS_MAX: u8 = 255;
/// Shortest lease.
pub const LEASE_SECONDS_MIN: u8 = 1;
/// Longest lease.
pub const LEASE_SECONDS_MAX: u8 = 250;
/// Lowest fencing token. The ids of acquires that can be withdrawn are below it, so an `R` with a
/// lower token releases nothing.
pub const TOKEN_MIN: u64 = 1 << 40;

/// Fields of `A` before the key: request id u64, wait u8, lease u8.
pub const ACQUIRE_FIXED_SIZE_BYTES: usize = 10;
/// Fields of `R` before the key: request id u64, token u64.
pub const RELEASE_FIXED_SIZE_BYTES: usize = 16;
/// Fields of `S` before the key records: request id u64, wait u8, lease u8, count u8.
pub const ACQUIRE_SET_FIXED_SIZE_BYTES: usize = 11;
/// Fields of `G` before the key records: request id u64, token u64, count u8.
pub const RELEASE_SET_FIXED_SIZE_BYTES: usize = 17;
/// Largest key records of a set, each with a length byte.
pub const SET_RECORDS_SIZE_BYTES_MAX: usize = SET_KEY_COUNT_MAX * (1 + KEY_SIZE_BYTES_MAX);

/// Largest body of `A`. The smallest has an empty key, which is answered with `E` 1.
pub const ACQUIRE_BODY_SIZE_BYTES_MAX: usize = ACQUIRE_FIXED_SIZE_BYTES + KEY_SIZE_BYTES_MAX;
/// Largest body of `R`.
pub const RELEASE_BODY_SIZE_BYTES_MAX: usize = RELEASE_FIXED_SIZE_BYTES + KEY_SIZE_BYTES_MAX;
/// Largest body of `S`.
pub const ACQUIRE_SET_BODY_SIZE_BYTES_MAX: usize =
    ACQUIRE_SET_FIXED_SIZE_BYTES + SET_RECORDS_SIZE_BYTES_MAX;
/// Largest body of `G`.
pub const RELEASE_SET_BODY_SIZE_BYTES_MAX: usize =
    RELEASE_SET_FIXED_SIZE_BYTES + SET_RECORDS_SIZE_BYTES_MAX;
/// Largest request frame, including its header.
pub const REQUEST_SIZE_BYTES_MAX: usize = HEAD_SIZE_BYTES + RELEASE_SET_BODY_SIZE_BYTES_MAX;

/// Largest reply frame, including its header: request id u64, token u64.
pub const REPLY_SIZE_BYTES_MAX: usize = HEAD_SIZE_BYTES + 16;

/// The server's hello.
pub const HELLO_SIZE_BYTES: usize = 28;
/// The nonce in the hello.
pub const NONCE_SIZE_BYTES: usize = 16;
/// The key of a withdrawal: a zero byte and the nonce as hexadecimal digits.
pub const WITHDRAWAL_KEY_SIZE_BYTES: usize = 1 + 2 * NONCE_SIZE_BYTES;
/// The client's proof.
pub const PROOF_SIZE_BYTES: usize = 32;
/// The identity fingerprint in the proof's message.
pub const FINGERPRINT_SIZE_BYTES: usize = 32;
/// Highest slot. A cluster has at most five nodes.
pub const SLOT_MAX: u8 = 4;

const _: () = {
    // The protocol page states these numbers.
    assert!(ACQUIRE_BODY_SIZE_BYTES_MAX == 138);
    assert!(RELEASE_BODY_SIZE_BYTES_MAX == 144);
    assert!(ACQUIRE_SET_BODY_SIZE_BYTES_MAX == 2_075);
    assert!(RELEASE_SET_BODY_SIZE_BYTES_MAX == 2_081);
};
