//! TLS for incoming connections: its configuration, made of PEM files, and its handshake.

use super::background::{Background, Offloaded};
use super::credentials::{Certificate, Facts, Made, ReadFile, TlsError};
use super::socket::Socket;
use super::unauthenticated::Place;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::NoServerSessionStorage;
use rustls::{AlertDescription, Error, ServerConfig};
use std::fmt;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// A certificate chain with its private key.
pub(crate) struct Identity {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) certificate: Certificate,
}

impl Identity {
    /// Reads the files. `settings` are their names for error messages.
    ///
    /// # Errors
    /// If a file cannot be used. The message names it and says what to do.
    pub(crate) fn read(
        settings: (&'static str, &'static str),
        cert: &ReadFile,
        key: &ReadFile,
    ) -> Result<Self, TlsError> {
        let bad_cert = |reason: &dyn fmt::Display| {
            let remedy = "give a readable PEM file with the certificate chain";
            TlsError::new(settings.0, &cert.path, reason, remedy)
        };
        let chain = certificates(cert, &bad_cert)?;
        let certificate = Certificate::read(&chain).map_err(|error| {
            bad_cert(&format_args!("TLS cannot use the certificate in it ({error})"))
        })?;
        let bad_key = |reason: &dyn fmt::Display| bad_key(settings.1, key, reason);
        let pem = key.content.as_deref().map_err(|reason| bad_key(reason))?;
        let key =
            PrivateKeyDer::from_pem_slice(pem).map_err(|error| bad_key(&pem_fault(&error)))?;
        Ok(Self { chain, key, certificate })
    }
}

/// The error for a key that cannot be read or does not belong to the certificate.
pub(crate) fn bad_key(
    setting: &'static str,
    key: &ReadFile,
    reason: &dyn fmt::Display,
) -> TlsError {
    let remedy = "give a readable PEM file with the private key of the certificate";
    TlsError::new(setting, &key.path, reason, remedy)
}

/// Reads all certificates of a file, at least one.
pub(crate) fn certificates(
    file: &ReadFile,
    bad: &dyn Fn(&dyn fmt::Display) -> TlsError,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let pem = file.content.as_deref().map_err(|reason| bad(reason))?;
    let certificates = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
    match certificates {
        Ok(certificates) if certificates.is_empty() => Err(bad(&"no certificate in it")),
        Ok(certificates) => Ok(certificates),
        Err(error) => Err(bad(&pem_fault(&error))),
    }
}

/// Says what is wrong with a PEM file, without any of its content.
fn pem_fault(error: &pem::Error) -> String {
    match error {
        pem::Error::MissingSectionEnd { .. } => "the file ends before an END line".into(),
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line is damaged".into(),
        pem::Error::Base64Decode(_) => "the text after a BEGIN line is damaged".into(),
        pem::Error::NoItemsFound => "no private key in it".into(),
        other => other.to_string(),
    }
}

/// Says why a private key cannot be used with its certificate.
pub(crate) fn key_fault(error: &Error) -> String {
    match error {
        Error::InconsistentKeys(_) => "the key belongs to another certificate".into(),
        other => other.to_string(),
    }
}

/// Creates the TLS configuration for clients.
///
/// # Errors
/// If a file cannot be used. The message names it and says what to do.
pub(crate) fn server_config(
    cert: &ReadFile,
    key: &ReadFile,
) -> Result<Made<ServerConfig>, TlsError> {
    let settings = ("TICKETING_TLS_CERT", "TICKETING_TLS_KEY");
    let identity = Identity::read(settings, cert, key)?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
        .expect("the provider supports both")
        .with_no_client_auth()
        .with_single_cert(identity.chain, identity.key)
        .map_err(|error| bad_key(settings.1, key, &key_fault(&error)))?;
    // Connections are long-lived, and the handshake delays no other client.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Made { value: config, facts: Facts::Certificate(identity.certificate) })
}

/// Performs the server's side of a TLS handshake. The threads compute it, and the connection's task
/// only waits. The TLS state, which exists from the first signature on, counts as
/// `state_place_count` places.
pub(crate) async fn accept(
    config: Arc<ServerConfig>,
    mut socket: Socket,
    threads: &Background,
    place: &mut Place,
    state_place_count: usize,
) -> io::Result<TlsStream<Socket>> {
    place.wait(poll_fn(|cx| socket.poll_first_record(cx))).await??;
    let mut handshake = Offloaded::new(async move {
        // The peer may have given up while it was in the queue.
        if socket.has_hung_up() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        TlsAcceptor::from(config).accept(socket).await
    });
    let source = place.source();
    loop {
        if let Some(result) = place.wait_for_server(handshake.step(threads, source)).await {
            return result;
        }
        place.grow_to(state_place_count);
        place.wait(handshake.ready()).await?;
    }
}

/// Whether a peer means this side's certificate with the alert.
pub(crate) const fn refuses_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::BadCertificate
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateRequired
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateUnknown
            | AlertDescription::DecryptError
            | AlertDescription::UnknownCA
            | AlertDescription::UnsupportedCertificate
    )
}
