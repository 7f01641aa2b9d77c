//! Loads the tokens, rights and certificates that the settings specify.

use super::applications::Applications;
use super::client_tls::server_config;
use super::client_tokens::ClientTokens;
use super::operator_tokens::OperatorTokens;
use super::overlap::Peers;
use super::peer_tls::{PeerTls, fails_clients_too};
use super::rights_file::RightsFile;
use super::{
    ClientCredentials, CredentialError, Current, Facts, Files, Loaded, PeerCredentials, ReadFile,
};
use crate::config::{Settings, SlotAddress};
use rustls::ServerConfig;
use std::cell::RefCell;
use std::path::Path;
use std::sync::Arc;
use ticketing_auth::{PeerTokens, TokenError, TokenSet};

impl ClientCredentials {
    /// Loads the client tokens, the rights file and the TLS configuration for clients.
    ///
    /// # Errors
    /// If a token or file can't be used. The message says what to do.
    pub(crate) fn read(settings: &Settings, files: &mut Files) -> Result<Self, CredentialError> {
        let unlimited = client_tokens(settings, files)?;
        let applications = applications(settings, files)?;
        let tokens = combine(settings, files, unlimited, applications);
        Ok(Self::new(Current::new(tokens), client_tls(settings, files)?))
    }

    pub(crate) fn ignore_tokens_unless_required(&self) {
        self.tokens.set(self.tokens().ignoring_unless_required());
    }
}

impl PeerCredentials {
    /// Loads the peer tokens and the TLS configuration for connections between nodes.
    ///
    /// # Errors
    /// If a token or file can't be used. The message says what to do.
    pub(crate) fn read(settings: &Settings, files: &mut Files) -> Result<Self, CredentialError> {
        Ok(Self::new(peer_tokens(settings, files)?, peer_tls(settings, files)?))
    }
}

pub(crate) fn client_tokens(
    settings: &Settings,
    files: &mut Files,
) -> Result<Arc<Current<TokenSet>>, CredentialError> {
    match (&settings.token, &settings.token_file) {
        (Some(token), _) => {
            let tokens = TokenSet::from_value("TICKETING_TOKEN", token.reveal())?;
            check_variable(settings, "TICKETING_TOKEN", token.reveal())?;
            Ok(Current::new(tokens))
        }
        (None, Some(path)) => token_set(settings, files, "TICKETING_TOKEN_FILE", path),
        (None, None) => Ok(Current::new(TokenSet::none())),
    }
}

/// Loads the operators' tokens. With a rights file there is always a set of them, even an empty
/// one, so that the first `operator` line needs no restart. Call [`combine`] first, or this will
/// only validate `TICKETING_OPERATOR_TOKEN_FILE` and return `None`.
pub(crate) fn operator_tokens(
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<OperatorTokens>, CredentialError> {
    let unlimited = match &settings.operator_token_file {
        Some(path) => Some(token_set(settings, files, "TICKETING_OPERATOR_TOKEN_FILE", path)?),
        None if settings.rights_file.is_some() => None,
        None => return Ok(None),
    };

    let Some(clients) = files.client_tokens() else { return Ok(None) };
    let tokens = OperatorTokens::new(unlimited, clients);
    if let Some(conflict) = tokens.conflicts().into_iter().next() {
        return Err(CredentialError::SharedToken(conflict));
    }
    files.compare_operators(tokens.clone());
    Ok(Some(tokens))
}

/// Loads the file of client tokens or operators' tokens that `setting` names.
fn token_set(
    settings: &Settings,
    files: &mut Files,
    setting: &'static str,
    path: &Path,
) -> Result<Arc<Current<TokenSet>>, CredentialError> {
    let is_reachable = settings.is_reachable();
    files.open(setting, &[path], move |files| {
        let value = TokenSet::from_content(&files[0].path, lines(&files[0])?)?;
        refuse_guessable(&value, is_reachable)?;

        let warnings = value.warnings().to_vec();
        let facts = Facts::Tokens(value.count());
        Ok(Loaded { warnings, ..Loaded::new(value, facts) })
    })
}

/// Refuses a guessable token in the variable `name`, unless an env file marks it as intended.
fn check_variable(settings: &Settings, name: &str, token: &str) -> Result<(), CredentialError> {
    let Some(place) = settings.place(name, token) else { return Ok(()) };
    refuse_guessable(&TokenSet::from_value(&place, token)?, settings.is_reachable())
}

fn refuse_guessable(tokens: &TokenSet, is_reachable: bool) -> Result<(), CredentialError> {
    match tokens.guessable() {
        Some(fault) if is_reachable => Err(CredentialError::GuessableToken(fault.into())),
        _ => Ok(()),
    }
}

pub(crate) fn applications(
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<Arc<Current<Applications>>>, CredentialError> {
    let Some(path) = &settings.rights_file else { return Ok(None) };
    // Ignore errors in the rights file here, because `load` reports them.
    let follow = |files: &[ReadFile]| {
        RightsFile::read(&files[0]).map(|file| file.token_paths()).unwrap_or_default()
    };
    let exposed = settings.exposed_address();
    let is_reachable = settings.is_reachable();
    let in_force = RefCell::new(Applications::default());
    let load = move |files: &[ReadFile]| {
        let file = RightsFile::read(&files[0])?;
        file.check_exposure(exposed)?;
        let loaded = Applications::new(&file, &files[1..], &in_force.borrow(), is_reachable)?;
        in_force.replace(loaded.value.clone());
        Ok(loaded)
    };
    files.open_following("TICKETING_RIGHTS_FILE", &[path], follow, load).map(Some)
}

/// Combines the unrestricted tokens with the rights file's tokens, and makes `files` warn about any
/// token that is in both.
pub(crate) fn combine(
    settings: &Settings,
    files: &mut Files,
    unlimited: Arc<Current<TokenSet>>,
    applications: Option<Arc<Current<Applications>>>,
) -> ClientTokens {
    let tokens = ClientTokens::new(unlimited, settings.token.is_none(), applications);
    files.compare(tokens.clone());
    tokens
}

pub(crate) fn client_tls(
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<Arc<Current<ServerConfig>>>, CredentialError> {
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
    files.open("TICKETING_TLS_CERT", &paths, load).map(Some)
}

/// Loads the peer tokens. If [`combine`] was called first, `files` will warn about any that are
/// also client tokens.
pub(crate) fn peer_tokens(
    settings: &Settings,
    files: &mut Files,
) -> Result<Arc<Current<PeerTokens>>, CredentialError> {
    let name = "TICKETING_PEER_TOKEN";
    let is_reachable = settings.is_reachable();
    let tokens = match (&settings.peer_token, &settings.peer_token_file) {
        (None, Some(path)) => files.open("TICKETING_PEER_TOKEN_FILE", &[path], move |files| {
            let value = PeerTokens::from_content(&files[0].path, lines(&files[0])?)?;
            refuse_guessable(value.as_token_set(), is_reachable)?;

            let warnings = value.warnings().to_vec();
            let facts = Facts::Tokens(value.count());
            Ok(Loaded { warnings, ..Loaded::new(value, facts) })
        })?,
        // Validation has already rejected cluster settings with neither a token nor a token file.
        (token, _) => {
            let token = token.as_ref().map_or("", |token| token.reveal());
            let tokens = PeerTokens::from_value(name, token)?;
            check_variable(settings, name, token)?;
            Current::new(tokens)
        }
    };

    let has_file = settings.peer_token.is_none();
    files.compare_peers(Peers { tokens: Arc::clone(&tokens), has_file });
    Ok(tokens)
}

pub(crate) fn peer_tls(
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<Arc<Current<PeerTls>>>, CredentialError> {
    let Some(paths) = peer_tls_paths(settings) else { return Ok(None) };
    let address = own_slot(settings).map(|slot| slot.peer);
    let load = move |files: &[ReadFile]| {
        Ok(PeerTls::new(&files[0], &files[1], &files[2], address.as_deref())?)
    };
    files.open("TICKETING_PEER_TLS_CERT", &paths, load).map(Some)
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

/// The content of a token file.
fn lines(file: &ReadFile) -> Result<&[u8], TokenError> {
    file.content.as_deref().map_err(|reason| TokenError::FileUnreadable {
        path: file.path.clone(),
        reason: reason.clone(),
    })
}

#[cfg(test)]
mod tests;
