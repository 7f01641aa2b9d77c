//! The cryptography of TLS, for clients and peers.

use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use std::sync::Arc;

/// `ring` does everything but the key exchange. The Rust client verifies certificates with `ring`,
/// so the server accepts exactly the keys that this client can use.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    #[allow(deprecated, reason = "ring lacks a post-quantum key exchange, which is added here")]
    let ring = rustls::crypto::ring::default_provider();
    Arc::new(CryptoProvider { kx_groups: key_exchanges(), ..ring })
}

/// AWS-LC has the post-quantum groups, and computes P-384 much faster than `ring` does.
#[cfg(target_os = "linux")]
fn key_exchanges() -> Vec<&'static dyn SupportedKxGroup> {
    use rustls::crypto::aws_lc_rs::{DEFAULT_KX_GROUPS, kx_group};
    // Some policies allow only these two. They come last, so that dialing a peer doesn't use them.
    [DEFAULT_KX_GROUPS, &[kx_group::SECP256R1MLKEM768, kx_group::SECP384R1MLKEM1024]].concat()
}

/// Servers on other systems are for development, so their builds do without AWS-LC.
#[cfg(not(target_os = "linux"))]
fn key_exchanges() -> Vec<&'static dyn SupportedKxGroup> {
    rustls::crypto::ring::DEFAULT_KX_GROUPS.to_vec()
}
