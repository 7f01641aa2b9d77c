//! One place that lists tokens, and what a reload takes from it.
//!
//! A token works only while its file lists it. A file with a bad line adds no token.

use super::fault::{Content, FaultKind};
use super::{Form, Role};
use std::path::{Path, PathBuf};
use ticketing_auth::{ClientToken, Lookalike, TokenError, TokenFault, TokenForms, TokenList};

const ONLY_COMMENTS: &str = "its token file has only comments, so it admits nobody; add a token \
                             that does not begin with #, or delete this line";

/// A setting, or a line of the rights file, that gives tokens to one role.
#[derive(Clone)]
pub(super) struct TokenListing {
    pub(super) role: Role,
    pub(super) setting: &'static str,
    /// The line of the rights file, if that is the setting.
    pub(super) line: Option<usize>,
    /// What messages begin with: for a line of the rights file, its path and number.
    pub(super) heading: String,
    /// The token file. `None` for a token in a variable or in the rights file itself.
    pub(super) path: Option<PathBuf>,
    pub(super) tokens: Vec<TokenForms>,
}

impl TokenListing {
    /// Whether both stand for the same file or token, in the same role.
    pub(super) fn is(&self, other: &Self) -> bool {
        let is_same_token = self.path.is_some() || self.tokens == other.tokens;
        self.path == other.path && is_same_token && self.role.is(&other.role)
    }

    pub(super) fn forms(&self) -> impl Iterator<Item = Form> {
        self.tokens.iter().flat_map(move |token| {
            let lines = self.line.into_iter().chain(self.path.as_ref().map(|_| token.line()));
            let place =
                lines.fold(self.setting.to_owned(), |place, line| format!("{place}:{line}"));
            token.forms().map(move |form| {
                let key = ClientToken::new(form).expect("a valid form");
                let role = self.role.clone();
                Form { role, place: place.clone(), line: token.line(), id: key.id(), key }
            })
        })
    }

    /// Takes those of the `earlier` tokens that stay in force although their file can't be used.
    /// Returns whether the file has been ignored, so that it has revoked nothing.
    pub(super) fn keep_listed(&mut self, earlier: &[TokenForms], content: &Content) -> bool {
        let is_unchanged = match FaultKind::of(content) {
            FaultKind::Unreadable => !matches!(self.role, Role::NamedOperator(_)),
            // A failed `command >FILE` leaves an empty file, which must not lock every client out.
            FaultKind::Empty => matches!(self.role, Role::Client | Role::Peer),
            FaultKind::Mistake | FaultKind::OnlyComments => false,
        };

        let text = String::from_utf8_lossy(content.as_deref().unwrap_or_default());
        self.tokens = earlier.iter().filter_map(|token| token.listed_in(&text)).collect();
        // A node without a peer token couldn't reach the others.
        let is_ignored = is_unchanged || self.role == Role::Peer && self.tokens.is_empty();
        if is_ignored {
            self.tokens = earlier.to_vec();
        }
        is_ignored
    }

    /// The warning to give instead of a fault, if an unusable file is a way to revoke this role.
    pub(super) fn revocation(&self, kind: FaultKind, text: &str) -> Option<String> {
        match &self.role {
            role @ Role::NamedOperator(_) if self.tokens.is_empty() => {
                Some(format!("{role} is disabled: {text}"))
            }
            Role::Operator if matches!(kind, FaultKind::Empty | FaultKind::OnlyComments) => {
                Some(format!("{}: the file has no token, so it admits nobody", self.setting))
            }
            Role::Application(_) if kind == FaultKind::OnlyComments => Some(text.into()),
            _ => None,
        }
    }

    /// Reads the file's tokens. The server `is_reachable` if other hosts can connect to it.
    /// `earlier` has the tokens that are in force, unless the file is read for the first time.
    pub(super) fn parse(
        &self,
        path: &Path,
        content: &Content,
        is_reachable: bool,
        earlier: Option<&[TokenForms]>,
    ) -> Result<TokenList, String> {
        let is_named = self.line.is_some();
        let content = content.as_ref().map_err(|reason| {
            let remedy = match is_named {
                true => {
                    "its permissions and its path, which is relative to the rights file's directory"
                }
                false => {
                    "the path and its permissions, and that it isn't the token itself (a relative \
                     path starts from the working directory)"
                }
            };
            self.describe(&format!("cannot be read: {reason}; check {remedy}"))
        })?;

        let list = TokenList::from_content(path, content).map_err(|error| match error {
            TokenError::FileLine { fault: TokenFault::Comment, .. } if is_named => {
                ONLY_COMMENTS.into()
            }
            TokenError::FileEmpty { .. } if is_named => {
                self.describe("is empty; add a token to it, or delete this line")
            }
            TokenError::FileLine { line, fault, .. } if is_named => format!(
                "line {line} of its token file: {fault}; use a random token, or delete this line"
            ),
            _ => error.to_string(),
        })?;

        let is_placeholder = |form| is_named && Lookalike::of(form) == Some(Lookalike::Placeholder);
        if let Some(token) = list.tokens().iter().find(|token| token.forms().any(is_placeholder)) {
            return Err(format!(
                "line {} of its token file is a placeholder; replace it with a random token",
                token.line()
            ));
        }

        // Even on loopback, an error page must not take the place of the tokens.
        let is_replaced =
            earlier.is_some_and(|old| !list.tokens().iter().any(|it| old.contains(it)));
        let wordy = list.tokens().iter().find(|token| token.has_several_words());
        match (list.guessable(), wordy) {
            (Some(fault), _) if is_reachable || is_replaced || wordy.is_some() => Err(fault.into()),
            (_, None) => Ok(list),
            (_, Some(token)) => Err(self.describe(&format!(
                "has several words on line {}, but a token must be one word; to revoke it, delete \
                 the line. Put remarks on lines that begin with #, and replace a passphrase",
                token.line()
            ))),
        }
    }

    pub(super) fn message(&self, text: &str) -> String {
        format!("{}{text}", self.heading)
    }

    /// Says something about the token file without its path, which may be a misplaced token.
    fn describe(&self, predicate: &str) -> String {
        match self.line {
            Some(_) => format!("its token file {predicate}"),
            None => format!("{}: the token file {predicate}", self.setting),
        }
    }
}
