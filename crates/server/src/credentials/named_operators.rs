//! The operators that a rights file names, with their rights and tokens.

use super::ReadFile;
use super::rights_file::OperatorLine;
use super::token_file::{ONLY_COMMENTS, token_list};
use std::sync::Arc;
use ticketing_auth::{ClientToken, PROOF_SIZE_BYTES};
use ticketing_engine::requests::access::logins::TokenId;
use ticketing_engine::requests::access::rights::Rights;

/// The name of an operator, and what it may do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OperatorRights {
    /// Private, so that these rights can't end up in a client's login.
    keys: Rights,
    may_release: bool,
}

impl OperatorRights {
    fn new(OperatorLine { name, may_release, prefixes, .. }: &OperatorLine) -> Self {
        let keys = Rights::new(name, prefixes.iter().map(String::as_str), None);
        Self { keys, may_release: *may_release }
    }

    pub(crate) fn name(&self) -> &str {
        self.keys.name()
    }

    /// Whether the operator may release the keys that it may see.
    pub(crate) const fn may_release(&self) -> bool {
        self.may_release
    }

    pub(crate) fn may_see(&self, key: &[u8]) -> bool {
        self.keys.allows(key)
    }

    /// Whether a key that begins with `prefix` can be one that the operator may see.
    pub(crate) fn may_see_some(&self, prefix: &[u8]) -> bool {
        self.may_see(prefix) || self.prefixes().any(|own| own.starts_with(prefix))
    }

    pub(super) fn prefixes(&self) -> impl Iterator<Item = &[u8]> {
        self.keys.prefixes()
    }
}

/// A token of a named operator.
#[derive(Clone, Debug)]
pub(super) struct NamedToken {
    /// Where the token is configured, such as `TICKETING_RIGHTS_FILE:3:1`.
    pub(super) place: String,
    pub(super) rights: Arc<OperatorRights>,
    forms: Vec<(TokenId, ClientToken)>,
}

impl NamedToken {
    pub(super) fn ids(&self) -> impl Iterator<Item = &TokenId> {
        self.forms.iter().map(|(id, _)| id)
    }
}

/// The operators of a rights file's `operator` lines, and their tokens, both in file order.
#[derive(Clone, Debug, Default)]
pub(super) struct NamedOperators {
    /// Includes the operators that are disabled, which have no token.
    all: Vec<Arc<OperatorRights>>,
    tokens: Vec<NamedToken>,
    /// The tokens that the disabled operators had before a reload. They admit nobody, not even
    /// through `TICKETING_OPERATOR_TOKEN_FILE`, or a broken token file would widen their rights.
    suspended: Vec<NamedToken>,
}

impl NamedOperators {
    /// Adds an operator with the tokens in its token file, and returns warnings about that file.
    /// `application_of` returns the name of the application that has a token, if any does.
    ///
    /// A token file that can't be used only disables its operator. If it made the rights file
    /// invalid, then deleting or emptying a token file would leave its tokens working.
    ///
    /// # Errors
    /// If an application or another operator has one of the tokens.
    pub(super) fn add<'a>(
        &mut self,
        operator: &OperatorLine,
        token_file: &ReadFile,
        is_reachable: bool,
        application_of: impl Fn(&TokenId) -> Option<&'a str>,
    ) -> Result<Vec<String>, String> {
        let OperatorLine { line, name, .. } = operator;
        let rights = Arc::new(OperatorRights::new(operator));
        self.all.push(Arc::clone(&rights));

        let list = token_list(token_file, is_reachable);
        let list = match list.and_then(|list| list.ok_or_else(|| ONLY_COMMENTS.into())) {
            Ok(list) => list,
            Err(fault) => return Ok(vec![format!("operator {name} is disabled: {fault}")]),
        };

        for token in list.tokens() {
            let forms = token.forms().map(|form| ClientToken::new(form).expect("a valid form"));
            let token = NamedToken {
                place: format!("TICKETING_RIGHTS_FILE:{line}:{}", token.line()),
                rights: Arc::clone(&rights),
                forms: forms.map(|form| (form.id(), form)).collect(),
            };
            if let Some(other) = self.other_owner(&token, &application_of) {
                return Err(format!(
                    "a token of operator {name} is also listed for {other}; give the operator a \
                     token of its own, such as the output of `openssl rand -hex 32`"
                ));
            }
            self.tokens.push(token);
        }
        Ok(list.warnings().to_vec())
    }

    /// Suspends the tokens that the operators who are now disabled had `before` this reload.
    pub(super) fn suspend_disabled(&mut self, before: &Self) {
        let is_disabled = |name: &str| {
            self.all.iter().any(|rights| rights.name() == name)
                && self.tokens.iter().all(|token| token.rights.name() != name)
        };
        let earlier = before.tokens.iter().chain(&before.suspended);
        self.suspended =
            earlier.filter(|token| is_disabled(token.rights.name())).cloned().collect();
    }

    /// Names the application or the other operator that has this token too, if any.
    fn other_owner<'a>(
        &self,
        token: &NamedToken,
        application_of: impl Fn(&TokenId) -> Option<&'a str>,
    ) -> Option<String> {
        token.ids().find_map(|id| {
            if let Some(other) = application_of(id) {
                return Some(format!("application {other}"));
            }
            let other = self.get(id)?.rights.name();
            (other != token.rights.name()).then(|| format!("operator {other}"))
        })
    }

    /// The `operators` line of the status, or `None` if there are no operators.
    pub(super) fn status(&self) -> Option<String> {
        let mut names: Vec<_> = self.all.iter().map(|rights| rights.name()).collect();
        names.sort_unstable();
        (!names.is_empty()).then(|| format!("operators {}", names.join(",")))
    }

    pub(super) fn all(&self) -> &[Arc<OperatorRights>] {
        &self.all
    }

    pub(super) fn tokens(&self) -> &[NamedToken] {
        &self.tokens
    }

    pub(super) fn get(&self, id: &TokenId) -> Option<&NamedToken> {
        self.tokens.iter().find(|token| token.ids().any(|other| other == id))
    }

    pub(super) fn get_suspended(&self, id: &TokenId) -> Option<&NamedToken> {
        self.suspended.iter().find(|token| token.ids().any(|other| other == id))
    }

    /// Finds the token that produced `proof`. Checks the proof against every token, so the duration
    /// of that check doesn't reveal which matched.
    pub(super) fn find(
        &self,
        message: &[u8],
        proof: &[u8; PROOF_SIZE_BYTES],
    ) -> Option<&NamedToken> {
        let forms = self.tokens.iter().flat_map(|token| &token.forms);
        let matching = forms.filter(|(_, form)| form.accepts(message, proof));
        self.get(matching.fold(None, |_, (id, _)| Some(id))?)
    }
}

#[cfg(test)]
mod tests;
