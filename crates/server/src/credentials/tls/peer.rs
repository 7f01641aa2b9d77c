//! The configuration for mutual TLS between nodes. Both sides present a certificate signed by the
//! cluster's CA.

use super::Loaded;
use super::certificate::Certificate;
use super::identity::{Identity, certificates};
use super::peer_verifier::PeerVerifier;
use super::provider::provider;
use crate::clock::unix_milliseconds;
use crate::config::SlotAddress;
use crate::credentials::{ReadFile, TlsError};
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::SingleCertAndKey;
use rustls::{CertificateError, ClientConfig, Error, ServerConfig};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use ticketing_auth::{Overreach, Presenter, Trust};

/// A side of a TLS connection, and the extended key usage that its certificate needs.
type Side = (Presenter, &'static str);
const AS_CLIENT: Side = (Presenter::Client, "clientAuth");
const AS_SERVER: Side = (Presenter::Server, "serverAuth");

pub(crate) struct PeerTls {
    /// The configuration for incoming connections.
    pub(crate) server: Arc<ServerConfig>,
    /// The configuration for outgoing connections.
    pub(crate) client: Arc<ClientConfig>,
}

impl PeerTls {
    /// Builds the configuration from PEM files: this node's certificate chain, its key and the CA
    /// certificates. `address` is where the other nodes reach this node.
    pub(crate) fn new(
        cert: &ReadFile,
        key: &ReadFile,
        ca: &ReadFile,
        address: Option<&str>,
    ) -> Result<Loaded<Self>, TlsError> {
        let Identity { keys, mut certificate } =
            Identity::read("TICKETING_PEER_TLS_CERT", cert, "TICKETING_PEER_TLS_KEY", key)?;

        let provider = provider();
        let verifier = Arc::new(verifier(ca, Arc::clone(&provider))?);
        let time = valid_time(&certificate);
        certificate.flaw = flaw(&keys.cert, &verifier, &[AS_CLIENT, AS_SERVER], address, time)
            .map(|flaw| format!("other nodes will reject the certificate: {flaw}"));

        let keys = Arc::new(SingleCertAndKey::from(keys));
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports it")
            .with_client_cert_verifier(Arc::clone(&verifier) as _)
            .with_cert_resolver(Arc::clone(&keys) as _);
        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports it")
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(keys);

        let value = Self { server: Arc::new(server), client: Arc::new(client) };
        Ok(Loaded::new(value, certificate))
    }
}

fn verifier(ca: &ReadFile, provider: Arc<CryptoProvider>) -> Result<PeerVerifier, TlsError> {
    let bad_ca = |reason: &dyn fmt::Display| {
        let remedy = "use a readable PEM file with the CA certificate";
        TlsError::new("TICKETING_PEER_TLS_CA", &ca.path, reason, remedy)
    };

    // The server doesn't warn before a CA expires, so its expiry must not stop the cluster.
    let mut trust = Trust::empty().ignoring_dates();
    for certificate in certificates(ca).map_err(|reason| bad_ca(&reason))? {
        trust.add(certificate).map_err(|error| bad_ca(&error))?;
    }
    PeerVerifier::new(trust, provider).map_err(|error| bad_ca(&error))
}

/// A time at which the certificate is valid. Verifying it for that time keeps a date error from
/// masking another problem. The dates are checked separately.
fn valid_time(certificate: &Certificate) -> UnixTime {
    let seconds = certificate.valid_near(unix_milliseconds() / 1_000);
    UnixTime::since_unix_epoch(Duration::from_secs(seconds))
}

/// Whether other nodes would reject a node's certificate for a reason that also applies to clients
/// with the same CA: it isn't a server certificate from that CA, or it matches neither of the
/// slot's hosts. `false` if a file is unusable.
pub(crate) fn fails_clients_too(cert: &ReadFile, ca: &ReadFile, slot: &SlotAddress) -> bool {
    let Ok(chain) = certificates(cert) else { return false };
    let Ok(certificate) = Certificate::read(&chain) else { return false };
    let Ok(verifier) = verifier(ca, provider()) else { return false };

    let time = valid_time(&certificate);
    [&slot.peer, &slot.client]
        .into_iter()
        .all(|address| flaw(&chain, &verifier, &[AS_SERVER], Some(address), time).is_some())
}

/// The host in `HOST:PORT`, without the brackets of an IPv6 address.
pub(crate) fn host(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Verifies this node's chain as its peers will, on each of these `sides`. If they would reject it
/// for anything but its dates, returns the reason and the remedy.
fn flaw(
    chain: &[CertificateDer<'_>],
    verifier: &PeerVerifier,
    sides: &[Side],
    address: Option<&str>,
    time: UnixTime,
) -> Option<String> {
    let (own, issuers) = chain.split_first()?;
    let parsed = ParsedCertificate::try_from(own).ok()?;
    let of_chain = sides.iter().find_map(|&(presenter, usage)| {
        chain_flaw(&verifier.check_chain(presenter, own, issuers, time).err()?, usage)
    });

    of_chain.or_else(|| {
        let host = host(address?);
        let name = ServerName::try_from(host);
        (!name.is_ok_and(|name| verify_server_name(&parsed, &name).is_ok())).then(|| {
            format!(
                "it is not valid for {host}, which is this node's peer address in \
                 TICKETING_CLUSTER_SLOTS; reissue it with that subjectAltName"
            )
        })
    })
}

/// Explains why a chain failed verification for the extended key usage `usage`. Returns `None` if
/// it has merely expired or isn't valid yet.
fn chain_flaw(error: &Error, usage: &str) -> Option<String> {
    use CertificateError as Fault;
    let Error::InvalidCertificate(fault) = error else { return Some(error.to_string()) };
    Some(match fault {
        Fault::Expired
        | Fault::ExpiredContext { .. }
        | Fault::NotValidYet
        | Fault::NotValidYetContext { .. } => return None,
        Fault::InvalidPurpose | Fault::InvalidPurposeContext { .. } => format!(
            "its extended key usage lacks {usage}; issue it with both serverAuth and clientAuth"
        ),
        Fault::UnknownIssuer | Fault::BadSignature => {
            "it is not signed by a CA in TICKETING_PEER_TLS_CA; reissue it with the current CA \
             (`certificates --authority`), or add any missing intermediate certificate. To change \
             the CA, first make all clients trust it, and then all nodes"
                .into()
        }
        Fault::UnsupportedSignatureAlgorithmContext { .. }
        | Fault::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "its CA uses an unsupported signature algorithm, such as P-521 or SHA-1; use a CA with \
             P-256 or P-384 and SHA-256 or SHA-384, with Ed25519, or with RSA"
                .into()
        }
        // rustls has no variant for this webpki error, so recognise it by its text.
        Fault::Other(other) if other.to_string().contains("CaUsedAsEndEntity") => {
            "it is a CA certificate; issue one with basicConstraints=CA:FALSE".into()
        }
        other => Overreach::of(other)
            .map_or_else(|| format!("{other}; issue a new one"), |found| found.to_string()),
    })
}
