//! Which tokens clients may use, and what each may do.

use super::Current;
use super::applications::Applications;
use std::sync::Arc;
use ticketing_auth::{ClientToken, PROOF_SIZE_BYTES, TokenSet};
use ticketing_engine::requests::access::logins::{Login, TokenId};

/// The tokens from `TICKETING_TOKEN` or `TICKETING_TOKEN_FILE`, and from the rights file. A token
/// that appears in both sources is restricted to its application's rights.
#[derive(Clone)]
pub(crate) struct ClientTokens {
    /// The tokens that may use every key, unless the rights file lists them too.
    unlimited: Arc<Current<TokenSet>>,
    /// Whether the `unlimited` tokens come from a file rather than from `TICKETING_TOKEN`.
    has_file: bool,
    applications: Option<Arc<Current<Applications>>>,
    /// Whether to accept any proof, as if the client had no token. Only set if none is required.
    ignores_proofs: bool,
}

/// A token from `TICKETING_TOKEN`, `TICKETING_TOKEN_FILE` or `TICKETING_OPERATOR_TOKEN_FILE`. It
/// is valid for every key, unless the rights file lists it too.
pub(super) struct Unlimited {
    /// Where the token is configured, such as `TICKETING_TOKEN_FILE:3`.
    pub(super) place: String,
    pub(super) forms: Vec<TokenId>,
}

impl ClientTokens {
    pub(super) const fn new(
        unlimited: Arc<Current<TokenSet>>,
        has_file: bool,
        applications: Option<Arc<Current<Applications>>>,
    ) -> Self {
        Self { unlimited, has_file, applications, ignores_proofs: false }
    }

    /// Returns a copy that accepts any proof if no token is required. Normally, a server without
    /// tokens refuses a client that has one, because that client expects a protected server.
    pub(super) fn ignoring_unless_required(&self) -> Self {
        Self { ignores_proofs: !self.is_required(), ..self.clone() }
    }

    /// Whether clients must authenticate.
    pub(crate) fn is_required(&self) -> bool {
        self.applications.is_some() || self.unlimited.get().is_required()
    }

    /// Returns the login for the token that produced `proof`, if that token is accepted.
    pub(crate) fn find(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<Login> {
        if self.ignores_proofs {
            return Some(Login { token: ClientToken::none().id(), rights: None });
        }
        let limited = self.applications.as_ref().and_then(|all| all.get().find(message, proof));
        let unlimited = self.unlimited().and_then(|all| Some(all.find(message, proof)?.id()));
        match self.applications {
            None => unlimited.map(|token| Login { token, rights: None }),
            Some(_) => limited.or_else(|| self.accepted()(&unlimited?)),
        }
    }

    /// Returns a lookup function over a snapshot of the accepted tokens. Calling the function
    /// doesn't hash anything or take a lock.
    pub(crate) fn accepted(&self) -> impl Fn(&TokenId) -> Option<Login> + use<> {
        let applications = self.applications.as_ref().map(|all| all.get());
        let unlimited = self.unlimited().map(|all| all.ids()).unwrap_or_default();
        move |token| {
            let limited = |form: &TokenId| applications.as_ref()?.get(form);
            limited(token).or_else(|| {
                // A token is accepted both as written and cleaned up (without quotes, for example).
                // An application that knows one form can guess the other, so restrict both.
                let forms = unlimited.iter().find(|forms| forms.contains(token))?;
                let rights = forms.iter().find_map(limited).and_then(|login| login.rights);
                Some(Login { token: *token, rights })
            })
        }
    }

    /// Returns the line numbers of the tokens in `other` that are also valid client tokens.
    pub(super) fn accepted_lines(&self, other: &TokenSet) -> Vec<usize> {
        let accepted = self.accepted();
        let tokens = other.lines().iter().zip(other.ids());
        let shared = tokens.filter(|(_, forms)| forms.iter().any(|form| accepted(form).is_some()));
        shared.map(|(line, _)| *line).collect()
    }

    /// The tokens from `TICKETING_TOKEN` or `TICKETING_TOKEN_FILE`. If authentication is off, this
    /// is just the empty token.
    pub(super) fn of_settings(&self) -> Vec<Unlimited> {
        let Some(all) = self.unlimited() else { return Vec::new() };
        let place = |line| match (all.is_required(), self.has_file) {
            (false, _) => "none".to_owned(),
            (true, false) => "TICKETING_TOKEN".to_owned(),
            (true, true) => format!("TICKETING_TOKEN_FILE:{line}"),
        };
        let tokens = all.lines().iter().zip(all.ids());
        tokens.map(|(line, forms)| Unlimited { place: place(line), forms }).collect()
    }

    /// The current applications, which are empty if there is no rights file.
    pub(super) fn applications(&self) -> Arc<Applications> {
        self.applications.as_ref().map(|all| all.get()).unwrap_or_default()
    }

    /// The unrestricted tokens. `None` if only a rights file is configured: the set then holds just
    /// the empty token, which would give full access to clients without a token.
    fn unlimited(&self) -> Option<Arc<TokenSet>> {
        Some(self.unlimited.get()).filter(|all| all.is_required() || self.applications.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::super::applications::tests::parse;
    use super::*;
    use std::path::Path;

    #[test]
    fn both_forms_of_a_token_have_the_rights_of_its_application() {
        let (shop, other) = ("the-token-of-the-shop", "the-token-of-the-operator");
        let (file, path) = (format!("'{shop}'\n'{other}'\n"), Path::new("file"));
        let rights = format!("application shop\ntoken {shop}\nprefix shop/\n");
        let tokens = ClientTokens::new(
            Current::new(TokenSet::from_content(path, file.as_bytes()).expect("tokens")),
            true,
            Some(Current::new(parse(rights).expect("rights").value)),
        );
        for (token, is_limited) in [(shop, true), (other, false)] {
            for form in [token.to_owned(), format!("'{token}'")] {
                let proof = ClientToken::new(form.as_bytes()).expect("a token").prove(b"m");
                let login = tokens.find(b"m", &proof).expect("accepted");
                let reviewed = tokens.accepted()(&login.token).expect("accepted");
                let limits = [login, reviewed].map(|login| login.rights.is_some());
                assert_eq!(limits, [is_limited; 2], "{form}");
            }
        }
    }
}
