//! Verifies the certificates of other nodes, on both incoming and outgoing connections.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;
use ticketing_auth::{Presenter, Trust};

/// Verifies a certificate with rustls, then applies the additional checks of [`Trust`].
#[derive(Debug)]
pub(super) struct PeerVerifier {
    trust: Trust,
    provider: Arc<CryptoProvider>,
    /// Verifies the certificates of peers that connect to this node. It also verifies handshake
    /// signatures in both directions, because that check is the same.
    dialers: Arc<dyn ClientCertVerifier>,
}

impl PeerVerifier {
    pub(super) fn new(
        trust: Trust,
        provider: Arc<CryptoProvider>,
    ) -> Result<Self, VerifierBuilderError> {
        let roots = Arc::new(trust.roots().clone());
        let dialers =
            WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider)).build()?;
        Ok(Self { trust, provider, dialers })
    }

    /// Verifies a certificate chain, without checking the host name.
    pub(super) fn check_chain(
        &self,
        presenter: Presenter,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        match presenter {
            Presenter::Client => self.dialers.verify_client_cert(own, issuers, now).map(drop)?,
            Presenter::Server => verify_server_cert_signed_by_trust_anchor(
                &ParsedCertificate::try_from(own)?,
                self.trust.roots(),
                issuers,
                now,
                self.provider.signature_verification_algorithms.all,
            )?,
        }
        self.trust.check(presenter, own, issuers, now)
    }
}

impl ClientCertVerifier for PeerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.dialers.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check_chain(Presenter::Client, own, issuers, now)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.dialers.verify_tls12_signature(message, cert, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.dialers.verify_tls13_signature(message, cert, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.dialers.supported_verify_schemes()
    }
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_chain(Presenter::Server, own, issuers, now)?;
        verify_server_name(&ParsedCertificate::try_from(own)?, host)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.dialers.verify_tls12_signature(message, cert, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.dialers.verify_tls13_signature(message, cert, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.dialers.supported_verify_schemes()
    }
}
