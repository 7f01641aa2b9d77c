//! The frame that withdraws an acquire. It is encoded as a release (`R`) whose token is the
//! acquire's request id, and whose key identifies the connection that carried the acquire. See
//! "Withdraw" in the client protocol.

use crate::id::{RequestId, Token};
use crate::limits::{NONCE_SIZE_BYTES, TOKEN_MIN, WITHDRAWAL_KEY_SIZE_BYTES};

const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// Identifies the acquire that a client wants to withdraw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Withdrawal {
    /// The id of the acquire.
    pub request_id: RequestId,
    /// The nonce in the hello of the connection that carried the acquire.
    pub nonce: [u8; NONCE_SIZE_BYTES],
}

impl Withdrawal {
    /// Decodes a withdrawal from the token and key of a release frame (`R`). Returns `None` for an
    /// ordinary release.
    pub fn of(token: Token, key: &[u8]) -> Option<Self> {
        // Ordinary releases return here, so they only pay for one comparison.
        if token.get() >= TOKEN_MIN {
            return None;
        }
        let digits: &[u8; 2 * NONCE_SIZE_BYTES] = key.strip_prefix(&[0])?.try_into().ok()?;
        let mut nonce = [0; NONCE_SIZE_BYTES];
        for (byte, [high, low]) in nonce.iter_mut().zip(digits.as_chunks().0) {
            *byte = value(*high)? << 4 | value(*low)?;
        }
        Some(Self { request_id: RequestId::new(token.get())?, nonce })
    }

    /// Returns the key to send in a withdrawal, which identifies a connection by its nonce.
    pub fn key(nonce: &[u8; NONCE_SIZE_BYTES]) -> [u8; WITHDRAWAL_KEY_SIZE_BYTES] {
        let mut key = [0; WITHDRAWAL_KEY_SIZE_BYTES];
        for ([high, low], byte) in key[1..].as_chunks_mut().0.iter_mut().zip(nonce) {
            *high = DIGITS[usize::from(byte >> 4)];
            *low = DIGITS[usize::from(byte & 15)];
        }
        key
    }
}

const fn value(digit: u8) -> Option<u8> {
    match digit {
        b'0'..=b'9' => Some(digit - b'0'),
        b'a'..=b'f' => Some(digit - b'a' + 10),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONCE: [u8; NONCE_SIZE_BYTES] = [
        0x00, 0x09, 0x0a, 0x0f, 0x90, 0x99, 0x9a, 0x9f, 0xa0, 0xa9, 0xaa, 0xaf, 0xf0, 0xf9, 1, 255,
    ];
    const KEY: &[u8] = b"\x0000090a0f90999a9fa0a9aaaff0f901ff";

    fn of(token: u64, key: &[u8]) -> Option<Withdrawal> {
        Withdrawal::of(Token::new(token).expect("not 0"), key)
    }

    #[test]
    fn a_withdrawal_names_a_request_and_its_connection() {
        assert_eq!(Withdrawal::key(&NONCE), KEY);
        for id in [1, TOKEN_MIN - 1] {
            let request_id = RequestId::new(id).expect("not 0");
            assert_eq!(of(id, KEY), Some(Withdrawal { request_id, nonce: NONCE }));
        }
        assert!(crate::check_key(KEY).is_ok(), "it can be sent in an `R`");
    }

    #[test]
    fn a_release_is_not_a_withdrawal() {
        assert_eq!(of(TOKEN_MIN, KEY), None);
        assert_eq!(of(u64::MAX, KEY), None);
        assert_eq!(of(1, b""), None);
        assert_eq!(of(1, &KEY[1..]), None);
        assert_eq!(of(1, &KEY[..32]), None);
        assert_eq!(of(1, &[KEY, b"0"].concat()), None);
        assert_eq!(of(1, &[b"0", &KEY[1..]].concat()), None);
        assert_eq!(of(1, &KEY.to_ascii_uppercase()), None);
        for place in 1..KEY.len() {
            for wrong in [b'/', b':', b'`', b'g', 0, 255] {
                let mut key = KEY.to_vec();
                key[place] = wrong;
                assert_eq!(of(1, &key), None, "{wrong} at {place}");
            }
        }
    }
}
