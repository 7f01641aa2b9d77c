//! The server fingerprints that are part of each handshake proof.
//! See "Connection" in the client protocol.

use ring::digest::{SHA256, digest};

/// The fingerprint shared by all single (non-cluster) servers: the SHA-256 hash of
/// `ticketing/single/v3`.
pub const SINGLE_FINGERPRINT: [u8; 32] = [
    0xff, 0x4d, 0x46, 0x98, 0xae, 0x53, 0xed, 0xe3, 0x82, 0xf9, 0x68, 0x85, 0xda, 0xde, 0xba, 0x24,
    0x3d, 0x2d, 0x12, 0x4d, 0xed, 0x96, 0x7b, 0x33, 0x69, 0x08, 0xd0, 0x03, 0x99, 0xc8, 0x7b, 0x97,
];

/// Derives the fingerprint that operators use in their proofs instead of the server's own. This
/// keeps a client's proof from passing as an operator's, and an operator's token from working in a
/// client. Intended for the commands of `ticketing-server`.
pub fn operator_fingerprint(fingerprint: &[u8; 32]) -> [u8; 32] {
    let hash = digest(&SHA256, &[&b"ticketing/operator/v1"[..], fingerprint].concat());
    hash.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fingerprint_in_single_mode_is_the_hash_of_its_name() {
        assert_eq!(digest(&SHA256, b"ticketing/single/v3").as_ref(), SINGLE_FINGERPRINT);
    }
}
