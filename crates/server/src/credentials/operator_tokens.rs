//! The tokens with which operators inspect and free locks over the client port.

use super::Current;
use super::client_tokens::ClientTokens;
use std::sync::Arc;
use ticketing_auth::{PROOF_SIZE_BYTES, TokenSet};
use ticketing_engine::requests::access::logins::TokenId;

/// The tokens in `TICKETING_OPERATOR_TOKEN_FILE`. Any that is also a client token is ignored. Both
/// sets can be reloaded at any time, so they are compared on every use.
#[derive(Clone)]
pub(crate) struct OperatorTokens {
    listed: Arc<Current<TokenSet>>,
    clients: ClientTokens,
}

impl OperatorTokens {
    pub(super) const fn new(listed: Arc<Current<TokenSet>>, clients: ClientTokens) -> Self {
        Self { listed, clients }
    }

    /// Returns the line number of the token that produced `proof`, if that token is accepted.
    pub(crate) fn find(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<usize> {
        let listed = self.listed.get();
        let proved = listed.find(message, proof)?.id();
        let line = listed.lines()[listed.ids().iter().position(|forms| forms.contains(&proved))?];
        (!self.clients.accepted_lines(&listed).contains(&line)).then_some(line)
    }

    /// The IDs of all tokens in the file, both as written and in their cleaned-up form.
    pub(super) fn ids(&self) -> Vec<TokenId> {
        self.listed.get().ids().concat()
    }

    /// Returns an error message for each operator's token that is also a client token.
    pub(super) fn conflicts(&self) -> impl Iterator<Item = String> {
        self.clients.accepted_lines(&self.listed.get()).into_iter().map(|line| {
            format!(
                "TICKETING_OPERATOR_TOKEN_FILE:{line}: clients have this token too, so it cannot \
                 be used as an operator token; replace it in this file, for example with `openssl \
                 rand -hex 32`"
            )
        })
    }
}
