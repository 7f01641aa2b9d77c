//! All the token, rights and certificate files that the server is using.

use super::Occasion;
use super::certificate_watch::{Watch, Watched};
use super::token_watch::TokenWatch;
use crate::config::Settings;
use crate::credentials::tls::Loaded;
use crate::credentials::tokens::Tokens;
use crate::credentials::tokens::fault::Fault;
use crate::credentials::{Current, ReadFile, TlsError};
use std::path::Path;
use std::sync::Arc;
use ticketing_auth::PeerTokens;

pub(crate) struct CredentialFiles {
    tokens: TokenWatch,
    watched: Vec<Box<dyn Watch>>,
}

impl CredentialFiles {
    /// Reads all tokens and rights. See [`Self::token_faults`] for the result.
    pub(crate) fn new(settings: &Settings) -> Self {
        Self { tokens: TokenWatch::open(settings), watched: Vec::new() }
    }

    /// Loads a TLS configuration, which is updated whenever its files are reloaded.
    ///
    /// # Errors
    /// If a file can't be used. The message names the file and says what to do.
    pub(crate) fn open<T: Send + Sync + 'static>(
        &mut self,
        setting: &'static str,
        paths: &[&Path],
        load: impl Fn(&[ReadFile]) -> Result<Loaded<T>, TlsError> + Send + 'static,
    ) -> Result<Arc<Current<T>>, TlsError> {
        let watched = Watched::open(setting, paths, Box::new(load))?;
        let current = Arc::clone(&watched.current);
        self.watched.push(Box::new(watched));
        Ok(current)
    }

    pub(crate) fn tokens(&self) -> Arc<Current<Tokens>> {
        Arc::clone(&self.tokens.tokens)
    }

    pub(crate) fn peer_tokens(&self) -> Option<Arc<Current<PeerTokens>>> {
        self.tokens.peer_tokens.clone()
    }

    /// What is wrong with the tokens and the rights, with the mistakes first.
    pub(crate) fn token_faults(&self) -> &[Fault] {
        &self.tokens.in_force.faults
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.watched.is_empty() && !self.tokens.has_files()
    }

    /// Logs a summary of the credentials loaded at startup, and any warnings about them.
    pub(crate) fn announce(&mut self, now_unix_seconds: u64) {
        self.tokens.announce();
        for watched in &mut self.watched {
            watched.state().announce(now_unix_seconds);
        }
    }

    /// Re-reads the files, and reloads their values if they have changed or the operator has asked
    /// for it. Logs what was reloaded, and warns about certificates that expire soon.
    pub(in crate::credentials) fn check(&mut self, occasion: Occasion, now_unix_seconds: u64) {
        if self.tokens.has_files() {
            self.tokens.check(occasion);
        }
        for watched in &mut self.watched {
            if watched.check(occasion, now_unix_seconds) {
                watched.state().announce(now_unix_seconds);
            } else {
                watched.state().announce_end(now_unix_seconds);
            }
        }
    }

    /// Returns a status line for each setting.
    pub(crate) fn describe(&mut self, now_unix_seconds: u64) -> Vec<String> {
        let certificates = self.watched.iter_mut().map(|it| it.state().describe(now_unix_seconds));
        self.tokens.in_force.describe().into_iter().chain(certificates).collect()
    }

    /// Returns a line with the rights of each application and operator in the rights file.
    pub(crate) fn describe_rights(&self) -> Vec<String> {
        self.tokens.in_force.tokens.describe_rights()
    }

    /// The errors in the files, including expired certificates.
    pub(crate) fn faults(&mut self, now_unix_seconds: u64) -> Vec<String> {
        let certificates =
            self.watched.iter_mut().flat_map(|it| it.state().faults(now_unix_seconds));
        self.tokens.in_force.faults.iter().map(Fault::to_string).chain(certificates).collect()
    }

    /// Warnings about likely mistakes in the files.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.tokens.in_force.warnings.clone()
    }

    /// The reasons why other nodes will reject this node's current certificate, if any.
    pub(crate) fn flaws(&mut self) -> Vec<String> {
        self.watched.iter_mut().filter_map(|watched| watched.state().flaw()).collect()
    }

    /// The name of each certificate's setting, with the certificate's expiry time.
    pub(crate) fn ends_unix_seconds(&mut self) -> Vec<(&'static str, u64)> {
        let states = self.watched.iter_mut().map(|watched| watched.state());
        states.map(|it| (it.setting, it.certificate.end_unix_seconds)).collect()
    }
}
