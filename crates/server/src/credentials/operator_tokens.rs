//! The tokens with which operators inspect and free locks over the client port.

use super::Current;
use super::client_tokens::{ClientTokens, Unlimited};
use super::named_operators::OperatorRights;
use std::sync::Arc;
use ticketing_auth::{PROOF_SIZE_BYTES, TokenSet};
use ticketing_engine::requests::access::logins::TokenId;

/// An operator who has authenticated on the client port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OperatorLogin {
    /// Has the rights of its line in the rights file.
    Named(Arc<OperatorRights>),
    /// Has the token on this line of `TICKETING_OPERATOR_TOKEN_FILE`, and may release every key.
    Unlimited { token_line: usize },
}

/// The tokens in `TICKETING_OPERATOR_TOKEN_FILE`, and those of the rights file's operators. A token
/// in both has only its named operator's rights, and any that is also a client token is ignored.
/// Each file can be reloaded at any time, so they are compared on every use.
#[derive(Clone)]
pub(crate) struct OperatorTokens {
    /// `None` if `TICKETING_OPERATOR_TOKEN_FILE` is not set.
    unlimited: Option<Arc<Current<TokenSet>>>,
    clients: ClientTokens,
}

impl OperatorTokens {
    pub(super) const fn new(
        unlimited: Option<Arc<Current<TokenSet>>>,
        clients: ClientTokens,
    ) -> Self {
        Self { unlimited, clients }
    }

    /// Whether no operator has a token at the moment.
    pub(crate) fn is_empty(&self) -> bool {
        self.unlimited.is_none() && self.clients.applications().operators().tokens().is_empty()
    }

    /// Returns the login for the token that produced `proof`, if that token is accepted.
    pub(crate) fn find(
        &self,
        message: &[u8],
        proof: &[u8; PROOF_SIZE_BYTES],
    ) -> Option<OperatorLogin> {
        let (token_line, forms) = self.find_unlimited(message, proof).unzip();
        let forms = forms.unwrap_or_default();

        // A token is accepted both as written and cleaned up (without quotes, for example). Whoever
        // knows one form can guess the other, so a restriction on either applies to both.
        let applications = self.clients.applications();
        let operators = applications.operators();
        let named = operators.find(message, proof);
        let named = named.or_else(|| forms.iter().find_map(|form| operators.get(form)));
        let is_suspended = forms.iter().any(|form| operators.get_suspended(form).is_some());
        if named.is_none() && (token_line.is_none() || is_suspended) {
            return None;
        }

        let client = self.clients.accepted();
        let mut forms = forms.iter().chain(named.iter().flat_map(|token| token.ids()));
        if forms.any(|form| client(form).is_some()) {
            return None;
        }

        match named {
            Some(token) => Some(OperatorLogin::Named(Arc::clone(&token.rights))),
            None => token_line.map(|token_line| OperatorLogin::Unlimited { token_line }),
        }
    }

    /// Returns the line number and the forms of the token in `TICKETING_OPERATOR_TOKEN_FILE` that
    /// produced `proof`.
    fn find_unlimited(
        &self,
        message: &[u8],
        proof: &[u8; PROOF_SIZE_BYTES],
    ) -> Option<(usize, Vec<TokenId>)> {
        let all = self.unlimited.as_ref()?.get();
        let proved = all.find(message, proof)?.id();
        all.lines().iter().copied().zip(all.ids()).find(|(_, forms)| forms.contains(&proved))
    }

    /// The tokens in `TICKETING_OPERATOR_TOKEN_FILE`.
    pub(super) fn of_settings(&self) -> Vec<Unlimited> {
        let Some(all) = self.unlimited.as_ref().map(|all| all.get()) else { return Vec::new() };
        let place = |line| format!("TICKETING_OPERATOR_TOKEN_FILE:{line}");
        let tokens = all.lines().iter().zip(all.ids());
        tokens.map(|(line, forms)| Unlimited { place: place(line), forms }).collect()
    }

    /// Returns an error message for each operator's token that is also a client token.
    pub(super) fn conflicts(&self) -> Vec<String> {
        let client = self.clients.accepted();
        let conflict = |place: &str, file: &str| {
            format!(
                "{place}: clients have this token too, so it cannot be used as an operator token; \
                 replace it in {file}, for example with `openssl rand -hex 32`"
            )
        };

        let mut conflicts = Vec::new();
        for Unlimited { place, forms } in self.of_settings() {
            if forms.iter().any(|form| client(form).is_some()) {
                conflicts.push(conflict(&place, "this file"));
            }
        }
        for token in self.clients.applications().operators().tokens() {
            if token.ids().any(|form| client(form).is_some()) {
                let file = format!("the token file of operator {}", token.rights.name());
                conflicts.push(conflict(&token.place, &file));
            }
        }
        conflicts
    }
}
