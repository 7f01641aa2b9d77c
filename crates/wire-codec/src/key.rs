//! Validation of keys and key sets. See "Request frames" in the client protocol.

use crate::error::ErrorCode;
use crate::limits::{KEY_SIZE_BYTES_MAX, KEY_SIZE_BYTES_MIN, SET_KEY_COUNT_MAX, SET_KEY_COUNT_MIN};

/// Checks one key: 1–128 bytes of valid UTF-8 without space, LF or CR.
///
/// # Errors
/// Returns [`ErrorCode::BadKey`].
#[inline]
pub fn check_key(key: &[u8]) -> Result<(), ErrorCode> {
    if is_plain(key) { Ok(()) } else { check_any_key(key) }
}

/// The fast path for typical keys: whether `key` has 8–128 bytes, all ASCII from `!` upwards.
#[inline]
fn is_plain(key: &[u8]) -> bool {
    const ONES: u64 = u64::MAX / 255;
    let Some(last) = key.last_chunk() else { return false };
    // Checks 8 bytes at once. A non-ASCII byte already has its high bit set, and subtracting `!`
    // sets that bit in the first byte that is too small.
    let is_plain_word = |bytes: &[u8; 8]| {
        let word = u64::from_le_bytes(*bytes);
        (word | word.wrapping_sub(ONES * u64::from(b'!'))) & ONES << 7 == 0
    };
    key.len() <= KEY_SIZE_BYTES_MAX
        && is_plain_word(last)
        && key.as_chunks().0.iter().all(is_plain_word)
}

#[inline(never)]
fn check_any_key(key: &[u8]) -> Result<(), ErrorCode> {
    let size_fits = (KEY_SIZE_BYTES_MIN..=KEY_SIZE_BYTES_MAX).contains(&key.len());
    // No early exit, so that the compiler can vectorise the loop. Most keys are ASCII, which is
    // cheaper to check than UTF-8.
    let is_forbidden = key.iter().fold(false, |is_any, byte| is_any | is_forbidden(*byte));
    let is_utf8 = key.is_ascii() || core::str::from_utf8(key).is_ok();
    if size_fits && !is_forbidden && is_utf8 { Ok(()) } else { Err(ErrorCode::BadKey) }
}

/// Checks a set: first each key, then that there are 2–16 of them in strictly ascending order.
///
/// # Errors
/// Returns [`ErrorCode::BadKey`] or [`ErrorCode::BadKeySet`].
pub fn check_key_set<'a>(
    keys: impl ExactSizeIterator<Item = &'a [u8]> + Clone,
) -> Result<(), ErrorCode> {
    for key in keys.clone() {
        check_key(key)?;
    }
    let count_fits = (SET_KEY_COUNT_MIN..=SET_KEY_COUNT_MAX).contains(&keys.len());
    if count_fits && keys.is_sorted_by(|left, right| left < right) {
        Ok(())
    } else {
        Err(ErrorCode::BadKeySet)
    }
}

const fn is_forbidden(byte: u8) -> bool {
    matches!(byte, b' ' | b'\n' | b'\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_short_way_agrees_with_the_rule_for_every_byte_in_every_place() {
        for size in (0..=25).chain([KEY_SIZE_BYTES_MAX, KEY_SIZE_BYTES_MAX + 1]) {
            for (at, byte) in (0..size).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
                let mut key = [b'!'; KEY_SIZE_BYTES_MAX + 1];
                key[at] = byte;
                assert_eq!(check_key(&key[..size]), check_any_key(&key[..size]));
            }
        }
        assert!(is_plain(b"order-1234"));
    }
}
