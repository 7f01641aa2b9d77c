//! Keys of the kind that the product creates for servers. rcgen's default costs far more to use.

use rcgen::{CertificateParams, CertifiedKey, KeyPair, PKCS_ECDSA_P256_SHA256};

/// A new key for a server.
pub fn server_key() -> KeyPair {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("a key")
}

/// A self-signed certificate for a host name or an IP address, with a [`server_key`].
pub fn self_signed(host: &str) -> CertifiedKey<KeyPair> {
    let signing_key = server_key();
    let params = CertificateParams::new([host.to_owned()]).expect("a host");
    CertifiedKey { cert: params.self_signed(&signing_key).expect("a certificate"), signing_key }
}
