//! TLS settings.

use crate::config::address::Address;
use crate::error::Error;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use ticketing_auth::{Overreach, Pem, Presenter, Trust, visible_path};
use tokio_rustls::TlsConnector;

/// How connections use TLS. All variants but [`Tls::Off`] use TLS 1.2 or 1.3.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tls {
    /// The server's certificate must be valid for the server name and be in this PEM file of at
    /// most 4 MiB, or issued by an authority in it. Its other blocks and text are ignored.
    CaFile(PathBuf),
    /// **Any** certificate is accepted, so an attacker on the network can read and change
    /// everything. For experiments only.
    InsecureAcceptAnyCertificate,
    /// No TLS.
    #[default]
    Off,
    /// The server's certificate must be valid for the server name and issued by an authority that
    /// the operating system trusts.
    SystemRoots,
}

/// The TLS settings of one address.
#[derive(Clone)]
pub(crate) struct TlsTarget {
    pub(crate) connector: TlsConnector,
    pub(crate) server_name: ServerName<'static>,
}

/// Creates the connector, reading certificates from files. Returns `None` without TLS.
pub(crate) fn connector(tls: &Tls) -> Result<Option<TlsConnector>, Error> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::invalid(format!("TLS: {error}")))?;
    let trust = match tls {
        Tls::Off => return Ok(None),
        Tls::SystemRoots => Some(system_trust()?),
        Tls::CaFile(path) => Some(file_trust(path)?),
        Tls::InsecureAcceptAnyCertificate => None,
    };
    let verifier = Arc::new(Verifier { provider, trust });
    let config = builder.dangerous().with_custom_certificate_verifier(verifier);
    Ok(Some(TlsConnector::from(Arc::new(config.with_no_client_auth()))))
}

/// The remedy if the peer closes the connection at once, as a proxy does whose server is down.
pub(crate) const CHECK_PROXY: &str =
    "check that both sides use TLS or neither, and behind a proxy that the server is running";

/// Describes a failed TLS handshake and its remedy.
pub(crate) fn explain(error: &io::Error) -> String {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    if let Some(rustls::Error::InvalidCertificate(reason)) = tls
        && let Some(overreach) = Overreach::of(reason)
    {
        return format!("TLS: the server's certificate is refused: {overreach}");
    }
    let remedy = match tls {
        Some(rustls::Error::InvalidMessage(_)) => "; check that the server uses TLS",
        Some(rustls::Error::InvalidCertificate(reason)) => match reason {
            CertificateError::Expired
            | CertificateError::ExpiredContext { .. }
            | CertificateError::NotValidYet
            | CertificateError::NotValidYetContext { .. } => {
                "; check this machine's clock, or renew the server's certificate"
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                "; connect to a name in the certificate, or set the TLS server name"
            }
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                "; trust the authority that issued the server's certificate"
            }
            reason if is_of_an_authority(reason) => {
                "; the server uses an authority's certificate: put that in the CA file, or create \
                 one with basicConstraints=CA:FALSE"
            }
            _ => "; use another certificate on the server",
        },
        // The connection failed without a TLS error.
        None => return format!("TLS: {error}; {CHECK_PROXY}"),
        _ => "; check that the server supports TLS 1.2 or 1.3",
    };
    format!("TLS: {error}{remedy}")
}

/// Whether the server's own certificate says `CA:TRUE`. rustls reports that only as text.
fn is_of_an_authority(reason: &CertificateError) -> bool {
    let CertificateError::Other(other) = reason else { return false };
    format!("{other:?}").contains("CaUsedAsEndEntity")
}

/// Returns the name that the certificate must be valid for: by default the host of the address.
pub(crate) fn server_name(
    set: Option<&str>,
    address: &Address,
) -> Result<ServerName<'static>, Error> {
    let name = set.unwrap_or(&address.host);
    ServerName::try_from(name.to_owned()).map_err(|_| {
        Error::invalid(format!("TLS server name {name:?}: it must be a host name or IP address"))
    })
}

fn system_trust() -> Result<Trust, Error> {
    let found = rustls_native_certs::load_native_certs();
    let mut trust = Trust::empty();
    for certificate in found.certs {
        // A system's store often has some that cannot be parsed.
        trust.add(certificate).ok();
    }
    if trust.roots().is_empty() {
        let reasons: Vec<String> = found.errors.iter().map(ToString::to_string).collect();
        return Err(Error::invalid(format!(
            "TLS: the operating system has no certificate authorities ({}); install them or use a \
             CA file",
            reasons.join("; ")
        )));
    }
    Ok(trust)
}

fn file_trust(path: &Path) -> Result<Trust, Error> {
    let invalid = |why: String| {
        Error::invalid(format!(
            "TLS CA file {}: {why}; use a PEM file with CA certificates",
            visible_path(path)
        ))
    };
    let damaged = |why: &str| invalid(format!("a certificate in it is damaged ({why})"));
    let text = Pem::from_file(path).and_then(|pem| pem.certificates());
    let text = text.map_err(|fault| invalid(fault.to_string()))?;
    let mut trust = Trust::empty();
    for certificate in CertificateDer::pem_slice_iter(text.as_bytes()) {
        let certificate = certificate.map_err(|_| damaged("not valid Base64"))?;
        trust.add(certificate).map_err(|_| damaged("not valid X.509"))?;
    }
    if trust.roots().is_empty() { Err(damaged("no valid BEGIN line")) } else { Ok(trust) }
}

/// Checks that the server has the private key of a trusted certificate.
#[derive(Debug)]
struct Verifier {
    provider: Arc<CryptoProvider>,
    /// `None` trusts any certificate.
    trust: Option<Trust>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(trust) = &self.trust else { return Ok(ServerCertVerified::assertion()) };
        let parsed = ParsedCertificate::try_from(end_entity)?;
        let algorithms = self.provider.signature_verification_algorithms.all;
        match verify_server_cert_signed_by_trust_anchor(
            &parsed,
            trust.roots(),
            intermediates,
            now,
            algorithms,
        ) {
            // A trusted certificate needs no issuer, and `openssl req -x509` gives it CA:TRUE.
            // Both faults are found after the dates.
            Err(rustls::Error::InvalidCertificate(reason))
                if (reason == CertificateError::UnknownIssuer || is_of_an_authority(&reason))
                    && trust.contains(end_entity) => {}
            verdict => verdict?,
        }
        trust.check(Presenter::Server, end_entity, intermediates, now)?;
        verify_server_name(&parsed, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, cert, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, cert, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
