//! TLS between nodes. Both sides present a certificate signed by the same authority.

use super::background::{Background, Offloaded};
use super::credentials::{Facts, Made, ReadFile, TlsError};
use super::tls::{Identity, bad_key, certificates, key_fault, refuses_certificate};
use rustls::pki_types::ServerName;
use rustls::server::WebPkiClientVerifier;
use rustls::{CertificateError, ClientConfig, Error, RootCertStore, ServerConfig};
use std::fmt;
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub(crate) struct PeerTls {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl PeerTls {
    /// Uses this node's certificate chain and key, and the authority's certificates (all PEM).
    pub(crate) fn new(
        cert: &ReadFile,
        key: &ReadFile,
        authority: &ReadFile,
    ) -> Result<Made<Self>, TlsError> {
        let settings = ("TICKETING_PEER_TLS_CERT", "TICKETING_PEER_TLS_KEY");
        let Identity { chain, key: private, certificate } = Identity::read(settings, cert, key)?;
        let bad_authority = |reason: &dyn fmt::Display| {
            let remedy = "give a readable PEM file with the authority's certificate";
            TlsError::new("TICKETING_PEER_TLS_CA", &authority.path, reason, remedy)
        };
        let mut roots = RootCertStore::empty();
        for certificate in certificates(authority, &bad_authority)? {
            roots.add(certificate).map_err(|error| bad_authority(&error))?;
        }
        let roots = Arc::new(roots);
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()
                .map_err(|error| bad_authority(&error))?;
        let bad_key = |error| bad_key(settings.1, key, &key_fault(&error));
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports it")
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), private.clone_key())
            .map_err(bad_key)?;
        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports it")
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, private)
            .map_err(bad_key)?;
        let value = Self { server: Arc::new(server), client: Arc::new(client) };
        Ok(Made { value, facts: Facts::Certificate(certificate) })
    }

    /// The configuration for incoming connections.
    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }

    /// Starts TLS on an outgoing connection. The peer's certificate has to name its host. The
    /// threads compute the handshake, because this node signs it too.
    pub(crate) async fn connect(
        &self,
        address: &str,
        stream: TcpStream,
        threads: &Background,
    ) -> io::Result<TlsStream<TcpStream>> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(host.to_owned())
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "no host to verify"))?;
        let source = stream.peer_addr()?.into();
        let connect = TlsConnector::from(Arc::clone(&self.client)).connect(name, stream);
        Offloaded::new(connect).complete(threads, source).await
    }
}

/// Explains a failed handshake if a certificate was the reason, and names the settings to compare.
pub(crate) fn certificate_fault(error: &io::Error) -> Option<String> {
    let peer = "the peer's certificate";
    Some(match error.get_ref()?.downcast_ref::<Error>()? {
        // `BadSignature`: an authority with the same name but another key.
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => format!("{peer} is signed by another authority (compare TICKETING_PEER_TLS_CA)"),
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => format!(
            "{peer} names another host (compare its peer address in TICKETING_CLUSTER_SLOTS with \
             its TICKETING_PEER_TLS_CERT)"
        ),
        Error::InvalidCertificate(fault) => {
            format!("{peer} is refused: {fault:?} (replace its TICKETING_PEER_TLS_CERT)")
        }
        Error::NoCertificatesPresented => {
            format!("{peer} is missing (set TICKETING_PEER_TLS_CERT there too)")
        }
        Error::AlertReceived(alert) if refuses_certificate(*alert) => format!(
            "the peer refuses this node's certificate: {alert:?} (compare TICKETING_PEER_TLS_CERT \
             with the peer's TICKETING_PEER_TLS_CA)"
        ),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::AlertDescription;

    #[test]
    fn only_certificate_errors_are_reported_as_such() {
        let fault = |error: Error| certificate_fault(&io::Error::other(error));
        let contains = |error: Error, part: &str| {
            let fault = fault(error).expect("about a certificate");
            assert!(fault.contains(part) && fault.contains("TICKETING_PEER_TLS_"), "{fault}");
        };
        contains(CertificateError::UnknownIssuer.into(), "another authority");
        contains(CertificateError::BadSignature.into(), "another authority");
        contains(CertificateError::NotValidForName.into(), "another host");
        contains(CertificateError::Expired.into(), "Expired");
        contains(Error::NoCertificatesPresented, "is missing");
        contains(Error::AlertReceived(AlertDescription::UnknownCA), "refuses this node's");
        assert_eq!(fault(Error::AlertReceived(AlertDescription::InternalError)), None);
        assert_eq!(fault(Error::DecryptError), None);
        assert_eq!(certificate_fault(&io::ErrorKind::ConnectionReset.into()), None);
    }
}
