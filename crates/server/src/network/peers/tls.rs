//! Starts TLS on a connection to another node, and explains why either side rejected a certificate.

use crate::credentials::tls::peer::{PeerTls, host};
use crate::network::transport::background::{Background, Offloaded};
use crate::network::transport::tls::refuses_certificate;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, Error};
use std::io;
use ticketing_auth::Overreach;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Starts TLS on an outgoing connection, and verifies the peer's certificate against the host
/// in `address`. The handshake runs on `threads`, because in mutual TLS the client signs too.
pub(super) async fn connect(
    tls: &PeerTls,
    address: &str,
    stream: TcpStream,
    threads: &Background,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host(address).to_owned())
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "no host to verify"))?;
    let source = stream.peer_addr()?.into();
    let connect = TlsConnector::from(tls.client.clone()).connect(name, stream);
    Offloaded::new(connect).complete(threads, source).await
}

/// Explains a failed handshake if a certificate was the reason, and names the settings to compare.
pub(super) fn certificate_fault(error: &io::Error) -> Option<String> {
    let peer = "the peer's certificate";
    Some(match error.get_ref()?.downcast_ref::<Error>()? {
        // `BadSignature` usually means that the CA has the expected name but a different key.
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => format!(
            "{peer} is not signed by a trusted CA (compare TICKETING_PEER_TLS_CA on both nodes)"
        ),
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => format!(
            "{peer} does not match its host name (compare its peer address in \
             TICKETING_CLUSTER_SLOTS with its TICKETING_PEER_TLS_CERT)"
        ),
        Error::InvalidCertificate(fault) => {
            let why = Overreach::of(fault)
                .map_or_else(|| format!("{fault:?}"), |found| found.to_string());
            format!("{peer} was rejected: {why} (replace its TICKETING_PEER_TLS_CERT)")
        }
        Error::NoCertificatesPresented => {
            format!("{peer} is missing (set TICKETING_PEER_TLS_CERT there too)")
        }
        Error::AlertReceived(alert) if refuses_certificate(*alert) => format!(
            "the peer rejected this node's certificate: {alert:?} (compare TICKETING_PEER_TLS_CERT \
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
        contains(CertificateError::UnknownIssuer.into(), "a trusted CA");
        contains(CertificateError::BadSignature.into(), "a trusted CA");
        contains(CertificateError::NotValidForName.into(), "its host name");
        contains(CertificateError::Expired.into(), "Expired");
        contains(Error::NoCertificatesPresented, "is missing");
        contains(Error::AlertReceived(AlertDescription::UnknownCA), "rejected this node's");
        assert_eq!(fault(Error::AlertReceived(AlertDescription::InternalError)), None);
        assert_eq!(fault(Error::DecryptError), None);
        assert_eq!(certificate_fault(&io::ErrorKind::ConnectionReset.into()), None);
    }
}
