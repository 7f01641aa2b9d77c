//! Builds the TLS configuration for the client port from PEM files.

use super::Loaded;
use super::identity::Identity;
use super::provider::provider;
use crate::credentials::{ReadFile, TlsError};
use rustls::ServerConfig;
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use std::sync::Arc;

/// Creates the TLS configuration for clients.
///
/// # Errors
/// If a file cannot be used. The message names it and says what to do.
pub(crate) fn server_config(
    cert: &ReadFile,
    key: &ReadFile,
) -> Result<Loaded<ServerConfig>, TlsError> {
    let identity = Identity::read("TICKETING_TLS_CERT", cert, "TICKETING_TLS_KEY", key)?;
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
        .expect("the provider supports both")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.keys)));
    // Disable session resumption: connections are long-lived, and a full handshake doesn't delay
    // other clients.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Loaded::new(config, identity.certificate))
}
