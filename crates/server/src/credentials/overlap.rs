//! Detects tokens that are configured twice. If a token is both an unrestricted client token and in
//! the rights file, deleting it from that file gives it every key instead of revoking it. Client
//! tokens that double as operators' or peer tokens are reported too, and so are named operators'
//! tokens that are also in `TICKETING_OPERATOR_TOKEN_FILE`.

use super::Current;
use super::client_tokens::{ClientTokens, Unlimited};
use super::operator_tokens::OperatorTokens;
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use ticketing_auth::PeerTokens;
use ticketing_engine::requests::access::logins::TokenId;

/// Produces warnings and faults about tokens that are also configured in another role.
pub(super) struct Overlap {
    tokens: ClientTokens,
    operators: Option<OperatorTokens>,
    peers: Option<Peers>,
    /// The application to which each token last belonged, kept while the token is accepted.
    applications: BTreeMap<TokenId, String>,
    /// The named operator to which each token of `TICKETING_OPERATOR_TOKEN_FILE` last belonged.
    operator_names: BTreeMap<TokenId, String>,
    warnings: Vec<String>,
    faults: Vec<String>,
}

/// The tokens with which nodes authenticate to each other.
pub(super) struct Peers {
    pub(super) tokens: Arc<Current<PeerTokens>>,
    /// Whether the tokens come from a file rather than from `TICKETING_PEER_TOKEN`.
    pub(super) has_file: bool,
}

impl Peers {
    /// Returns a warning for each peer token that is also a client token.
    fn conflicts(&self, clients: &ClientTokens) -> impl Iterator<Item = String> {
        clients.accepted_lines(self.tokens.get().as_token_set()).into_iter().map(|line| {
            let place = match self.has_file {
                true => format!("TICKETING_PEER_TOKEN_FILE:{line}"),
                false => "TICKETING_PEER_TOKEN".to_owned(),
            };
            format!(
                "{place}: this peer token is also a client token, so clients could use it to pose \
                 as nodes; rotate it to a token that only the nodes know"
            )
        })
    }
}

impl Overlap {
    pub(super) fn new(tokens: ClientTokens) -> Self {
        let mut overlap = Self {
            tokens,
            operators: None,
            peers: None,
            applications: BTreeMap::new(),
            operator_names: BTreeMap::new(),
            warnings: Vec::new(),
            faults: Vec::new(),
        };
        overlap.update();
        overlap
    }

    pub(super) fn add_operators(&mut self, tokens: OperatorTokens) {
        self.operators = Some(tokens);
        self.update_faults();
    }

    pub(super) fn add_peers(&mut self, peers: Peers) {
        self.peers = Some(peers);
        self.update();
    }

    pub(super) const fn tokens(&self) -> &ClientTokens {
        &self.tokens
    }

    pub(super) const fn operators(&self) -> Option<&OperatorTokens> {
        self.operators.as_ref()
    }

    pub(super) fn warnings(&self) -> &[String] {
        &self.warnings
    }

    pub(super) fn faults(&self) -> &[String] {
        &self.faults
    }

    /// Recomputes the faults from the current tokens, and returns those that are new. A fault
    /// outlasts the operator's line, or deleting that line would look like a revocation.
    pub(super) fn update_faults(&mut self) -> Vec<String> {
        let listed = self.tokens.applications();
        let former_names = mem::take(&mut self.operator_names);
        let before = mem::take(&mut self.faults);

        let operators = listed.operators();
        let named = |id: &_| operators.get(id).or_else(|| operators.get_suspended(id));
        let unlimited = self.operators.iter().flat_map(OperatorTokens::of_settings);
        for Unlimited { place, forms } in unlimited {
            let name = if let Some(token) = forms.iter().find_map(named) {
                let name = token.rights.name();
                self.faults.push(format!(
                    "{place}: operator {name} has this token too, and deleting the operator would \
                     let the token release every key; remove it from {place}"
                ));
                name
            } else if let Some(name) = forms.iter().find_map(|id| former_names.get(id)) {
                self.faults.push(format!(
                    "{place}: this token was removed from operator {name}, so it can now release \
                     every key; to revoke it, remove it from {place} too"
                ));
                name
            } else {
                continue;
            };
            self.operator_names.extend(forms.iter().map(|id| (*id, name.to_owned())));
        }

        self.faults.iter().filter(|fault| !before.contains(fault)).cloned().collect()
    }

    /// Recomputes the warnings from the current tokens, and returns those that are new.
    pub(super) fn update(&mut self) -> Vec<String> {
        let unlimited = self.tokens.of_settings();
        let listed = self.tokens.applications();
        self.applications.retain(|id, _| unlimited.iter().any(|token| token.forms.contains(id)));
        for token in listed.tokens() {
            self.applications.extend(token.ids().map(|id| (*id, token.rights.name().to_owned())));
        }

        let before = mem::take(&mut self.warnings);
        let mut has_unknown = false;
        for Unlimited { place, forms } in &unlimited {
            if let Some(token) = forms.iter().find_map(|id| listed.listed(id)) {
                self.warnings.push(format!(
                    "{place}: application {} has this token too, at {}, and deleting it there \
                     would give it access to every key; remove it from {place}",
                    token.rights.name(),
                    token.place
                ));
            } else if let Some(name) = forms.iter().find_map(|id| self.applications.get(id)) {
                self.warnings.push(format!(
                    "{place}: this token was removed from application {name}, so new connections \
                     with it may use every key; to lock it out, remove it from {place} too"
                ));
            } else {
                has_unknown = true;
            }
        }

        // Warn about an application without tokens, in case its former token is still configured as
        // an unrestricted one. The server can't rule that out if the edit came before its start.
        if let Some(name) = listed.without_token()
            && has_unknown
        {
            self.warnings.push(format!(
                "TICKETING_RIGHTS_FILE: application {name} has no token, but can still use every \
                 key if it knows a token from TICKETING_TOKEN or TICKETING_TOKEN_FILE; make sure \
                 that it does not, and delete its other lines"
            ));
        }
        self.warnings.extend(self.operators.iter().flat_map(OperatorTokens::conflicts));
        self.warnings.extend(self.peers.iter().flat_map(|peers| peers.conflicts(&self.tokens)));

        self.warnings.iter().filter(|warning| !before.contains(warning)).cloned().collect()
    }
}
