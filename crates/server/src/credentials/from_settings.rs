//! Loads the TLS configurations that the settings specify, for clients and for peers.

use super::tls::client::server_config;
use super::tls::peer::{PeerTls, fails_clients_too};
use super::{CredentialFiles, Current, ReadFile, TlsError};
use crate::config::{Settings, SlotAddress};
use rustls::ServerConfig;
use std::path::Path;
use std::sync::Arc;

/// Loads the TLS configuration for clients. `None` if they don't use TLS.
pub(crate) fn client_tls(
    settings: &Settings,
    files: &mut CredentialFiles,
) -> Result<Option<Arc<Current<ServerConfig>>>, TlsError> {
    let (Some(cert), Some(key)) = (&settings.tls_cert, &settings.tls_key) else { return Ok(None) };
    let mut paths = vec![cert.as_path(), key];
    // If one of the peers' files is a pipe, it can be read only once, and none of them is reloaded.
    if let Some(of_peers @ [peer_cert, _, ca]) = peer_tls_paths(settings)
        && of_peers.iter().all(|path| path.is_file())
    {
        paths.extend([peer_cert, ca]);
    }

    let slot = own_slot(settings);
    let load = move |files: &[ReadFile]| {
        let mut loaded = server_config(&files[0], &files[1])?;
        // Clients and peers often share a certificate. Compare the contents, because it may have
        // two paths, as with the Helm chart.
        if let ([cert, _, peer_cert, ca], Some(slot)) = (files, &slot) {
            loaded.is_held_back =
                cert.content == peer_cert.content && fails_clients_too(cert, ca, slot);
        }
        Ok(loaded)
    };
    Ok(Some(files.open("TICKETING_TLS_CERT", &paths, load)?))
}

/// Loads the TLS configuration for other nodes. `None` if they don't use TLS.
pub(crate) fn peer_tls(
    settings: &Settings,
    files: &mut CredentialFiles,
) -> Result<Option<Arc<Current<PeerTls>>>, TlsError> {
    let Some(paths) = peer_tls_paths(settings) else { return Ok(None) };
    let address = own_slot(settings).map(|slot| slot.peer);
    let load =
        move |files: &[ReadFile]| PeerTls::new(&files[0], &files[1], &files[2], address.as_deref());
    Ok(Some(files.open("TICKETING_PEER_TLS_CERT", &paths, load)?))
}

/// The paths of the certificate, its key and the CA for connections between nodes.
fn peer_tls_paths(settings: &Settings) -> Option<[&Path; 3]> {
    let Settings { peer_tls_cert, peer_tls_key, peer_tls_ca, .. } = settings;
    Some([peer_tls_cert.as_deref()?, peer_tls_key.as_deref()?, peer_tls_ca.as_deref()?])
}

/// This node's addresses. `None` for a single server, or if the cluster's settings are invalid.
fn own_slot(settings: &Settings) -> Option<SlotAddress> {
    let config = settings.cluster().ok()??;
    config.slots.get(usize::from(config.slot)).cloned()
}
