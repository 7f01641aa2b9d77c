//! All the token, rights and certificate files that the server is using.

use super::certificate_watch::CertificateWatch;
use super::token_watch::TokenWatch;
use super::{CredentialFacts, Occasion};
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
    pub(super) certificates: Vec<CertificateWatch>,
}

impl CredentialFiles {
    /// Reads all tokens and rights. See [`Self::token_faults`] for the result.
    pub(crate) fn new(settings: &Settings) -> Self {
        Self { tokens: TokenWatch::open(settings), certificates: Vec::new() }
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
        let (watch, current) = CertificateWatch::open(setting, paths, load)?;
        self.certificates.push(watch);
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

    pub(super) fn is_empty(&self) -> bool {
        self.certificates.is_empty() && !self.tokens.has_files()
    }

    /// Logs a summary of the credentials loaded at startup, and any warnings about them.
    pub(super) fn announce(&mut self, now_unix_seconds: u64) {
        self.tokens.announce();
        self.certificates.iter_mut().for_each(|watch| watch.announce(now_unix_seconds));
    }

    /// Re-reads the files, and reloads their values if they have changed or the operator has asked
    /// for it. Logs what was reloaded, and warns about certificates that expire soon.
    pub(in crate::credentials) fn check(&mut self, occasion: Occasion, now_unix_seconds: u64) {
        if self.tokens.has_files() {
            self.tokens.check(occasion);
        }
        for watch in &mut self.certificates {
            watch.check(occasion, now_unix_seconds);
            watch.announce_end(now_unix_seconds);
        }
    }

    pub(crate) fn facts(&self, now_unix_seconds: u64) -> CredentialFacts {
        let mut facts = CredentialFacts {
            lines: self.tokens.in_force.describe(),
            faults: self.token_faults().iter().map(Fault::to_string).collect(),
            warnings: self.tokens.in_force.warnings.clone(),
            ends_unix_seconds: Vec::new(),
        };
        self.certificates.iter().for_each(|watch| watch.add_facts(&mut facts, now_unix_seconds));
        facts
    }

    /// The reasons why other nodes will reject this node's current certificate, if any.
    pub(crate) fn flaws(&self) -> impl Iterator<Item = String> {
        self.certificates.iter().filter_map(CertificateWatch::flaw)
    }
}
