//! TLS with a self-signed certificate, for tests that script the server's side of a connection.

use rcgen::CertifiedKey;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::ServerConfig;
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;

pub(crate) fn acceptor() -> TlsAcceptor {
    let CertifiedKey { cert, signing_key } = ticketing_test_servers::self_signed("localhost");
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(signing_key.serialize_der()));
    #[allow(deprecated, reason = "newer rustls warns that ring is not post-quantum")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("known versions")
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .expect("a matching key");
    TlsAcceptor::from(Arc::new(config))
}
