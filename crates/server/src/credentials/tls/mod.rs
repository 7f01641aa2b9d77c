//! Certificates and keys, and the TLS configurations that are built from them.

pub(super) mod certificate;
pub(super) mod client;
pub(super) mod error;
mod identity;
pub(crate) mod peer;
mod peer_verifier;
pub(crate) mod provider;

use certificate::Certificate;

/// A TLS configuration, and the certificate in it.
pub(crate) struct Loaded<T> {
    pub(crate) value: T,
    pub(crate) certificate: Certificate,
    /// Whether a reload must keep the previous value for as long as that is usable, because of an
    /// error that another setting reports.
    pub(crate) is_held_back: bool,
}

impl<T> Loaded<T> {
    pub(crate) const fn new(value: T, certificate: Certificate) -> Self {
        Self { value, certificate, is_held_back: false }
    }
}
