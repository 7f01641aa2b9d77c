//! A cluster's identity. Fencing tokens can only be compared within one identity.

use crate::text::bare;
use std::fmt;
use std::str::FromStr;

/// Size of a cluster id without its checksum.
pub(crate) const CLUSTER_ID_SIZE_BYTES: usize = 29;
/// Default bootstrap window: how soon after its id is created a cluster must first be started.
pub const BOOTSTRAP_WINDOW_SECONDS: u32 = 15 * 60;

const VERSION: u8 = 1;
/// Size of the checksum at the end of a cluster id's text form.
const CHECK_SIZE_BYTES: usize = 4;
const FINGERPRINT_CONTEXT: &str = "ticketing cluster identity v1";
const CHECK_CONTEXT: &str = "ticketing cluster id check v1";

/// A cluster's identity. Layout, big-endian: version u8, 16 random bytes, creation as Unix seconds
/// u64, bootstrap window in seconds u32.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterId([u8; CLUSTER_ID_SIZE_BYTES]);

/// Why a text is not a cluster id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterIdFault {
    /// The checksum does not match.
    #[error("the checksum does not match; copy the whole id again")]
    Check,
    /// The text does not consist of 66 hex digits.
    #[error(
        "not a cluster id (66 hex digits); copy the id that `ticketing-server cluster new` printed"
    )]
    Form,
    /// The id has an unknown version.
    #[error("created by another version of ticketing-server; use that version")]
    Version,
}

impl ClusterId {
    /// Creates an identity.
    pub fn new(random: [u8; 16], created_unix_seconds: u64, window_seconds: u32) -> Self {
        let mut bytes = [0; CLUSTER_ID_SIZE_BYTES];
        bytes[0] = VERSION;
        bytes[1..17].copy_from_slice(&random);
        bytes[17..25].copy_from_slice(&created_unix_seconds.to_be_bytes());
        bytes[25..].copy_from_slice(&window_seconds.to_be_bytes());
        Self(bytes)
    }

    /// Returns the fingerprint that clients are configured with: BLAKE3 in `derive_key` mode over
    /// the id and the number of voters.
    pub fn fingerprint(&self, voter_count: u8) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new_derive_key(FINGERPRINT_CONTEXT);
        hasher.update(&self.0).update(&[voter_count]);
        *hasher.finalize().as_bytes()
    }

    /// Returns the time of creation.
    pub fn created_unix_seconds(&self) -> u64 {
        u64::from_be_bytes(*self.0[17..].first_chunk().expect("8 of 12 bytes"))
    }

    /// Returns the length of the bootstrap window.
    pub fn window_seconds(&self) -> u32 {
        u32::from_be_bytes(*self.0[25..].first_chunk().expect("4 bytes"))
    }

    /// Whether the cluster may be started for the first time now. Allows for a clock that is behind
    /// by up to the length of the window.
    pub fn may_bootstrap(&self, now_unix_seconds: u64) -> bool {
        let window = u64::from(self.window_seconds());
        now_unix_seconds.abs_diff(self.created_unix_seconds()) <= window
    }

    fn check(&self) -> [u8; CHECK_SIZE_BYTES] {
        let hash = blake3::derive_key(CHECK_CONTEXT, &self.0);
        *hash.first_chunk().expect("4 of 32 bytes")
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().chain(&self.check()).try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl FromStr for ClusterId {
    type Err = ClusterIdFault;

    fn from_str(text: &str) -> Result<Self, ClusterIdFault> {
        let digits = bare(text).as_bytes();
        let has_form = digits.len() == 2 * (CLUSTER_ID_SIZE_BYTES + CHECK_SIZE_BYTES)
            && digits.iter().all(u8::is_ascii_hexdigit);
        if !has_form {
            return Err(ClusterIdFault::Form);
        }

        let mut bytes = [0; CLUSTER_ID_SIZE_BYTES + CHECK_SIZE_BYTES];
        for (byte, pair) in bytes.iter_mut().zip(digits.chunks(2)) {
            let pair = std::str::from_utf8(pair).map_err(|_| ClusterIdFault::Form)?;
            *byte = u8::from_str_radix(pair, 16).map_err(|_| ClusterIdFault::Form)?;
        }

        let (id, check) = bytes.split_at(CLUSTER_ID_SIZE_BYTES);
        let id = Self(*id.first_chunk().expect("the id is 29 bytes long"));
        if id.check() != check {
            return Err(ClusterIdFault::Check);
        }
        if id.0[0] != VERSION {
            return Err(ClusterIdFault::Version);
        }
        Ok(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id() -> ClusterId {
        ClusterId::new([7; 16], 1_900_000_000, 900)
    }

    #[test]
    fn text_round_trips_and_every_wrong_digit_is_detected() {
        let text = id().to_string();
        assert_eq!(text.len(), 66);
        assert_eq!(text.parse(), Ok(id()));
        for at in 0..text.len() {
            let mut typo = text.clone().into_bytes();
            typo[at] = if typo[at] == b'0' { b'1' } else { b'0' };
            let typo = String::from_utf8(typo).expect("digits");
            assert_eq!(typo.parse::<ClusterId>(), Err(ClusterIdFault::Check), "{typo}");
        }
        for typed in [text.to_uppercase(), format!("\"{text}\"\r")] {
            assert_eq!(typed.parse(), Ok(id()), "{typed}");
        }
        for bad in ["", "00", &text.replace('7', "g"), &text[1..]] {
            assert_eq!(bad.parse::<ClusterId>(), Err(ClusterIdFault::Form), "{bad}");
        }
    }

    #[test]
    fn the_fingerprint_depends_on_every_field() {
        let reference = id().fingerprint(3);
        assert_ne!(reference, id().fingerprint(5));
        assert_ne!(reference, ClusterId::new([8; 16], 1_900_000_000, 900).fingerprint(3));
        assert_ne!(reference, ClusterId::new([7; 16], 1_900_000_001, 900).fingerprint(3));
        assert_eq!(reference, id().fingerprint(3));
    }

    #[test]
    fn bootstrap_is_allowed_only_within_the_window() {
        let created = id().created_unix_seconds();
        assert!(id().may_bootstrap(created));
        assert!(id().may_bootstrap(created + 900));
        assert!(!id().may_bootstrap(created + 901));
        assert!(id().may_bootstrap(created - 900));
        assert!(!id().may_bootstrap(created - 901));
    }
}
