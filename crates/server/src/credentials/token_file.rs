//! One source of tokens, and what a reload takes from it.
//!
//! A file with a bad line adds no token. If it still contains a token that is in force, someone has
//! edited it on purpose, so it revokes the tokens that it no longer lists. Otherwise it may be an
//! error page or half written, and changes nothing.

use super::tokens::{Form, Role};
use std::path::{Path, PathBuf};
use ticketing_auth::{
    ClientToken, Lookalike, TOKEN_SIZE_BYTES_MIN, TokenError, TokenFault, TokenForms, TokenList,
};

const ONLY_COMMENTS: &str = "its token file has only comments, so it admits nobody; add a token \
                             that does not begin with #, or delete this line";

/// A setting, or a line of the rights file, that gives tokens to one role.
#[derive(Clone)]
pub(super) struct Source {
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

/// Why a token file gives no list of tokens.
enum Unusable {
    /// It is missing, unreadable or empty.
    Absent(String),
    Bad(String),
    /// The file of an application or a named operator has only comments, which admits nobody.
    OnlyComments,
}

/// What a reload knows besides a token file's content.
pub(super) struct Context<'a> {
    /// Whether other hosts can reach the server, which then refuses guessable tokens.
    pub(super) is_reachable: bool,
    pub(super) faults: &'a mut Vec<String>,
    pub(super) warnings: &'a mut Vec<String>,
}

impl Source {
    /// Whether both stand for the same file or token, in the same role.
    pub(super) fn is(&self, other: &Self) -> bool {
        let is_same_origin = match self.path {
            Some(_) => self.path == other.path,
            None => other.path.is_none() && self.tokens == other.tokens,
        };
        is_same_origin && self.role.is(&other.role)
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

    /// Takes the tokens from the file's `content`. `self.tokens` must be those in force. `refusal`
    /// is the fault of a line that is bad because of another file.
    pub(super) fn reload(
        &mut self,
        path: &Path,
        content: &Result<Vec<u8>, String>,
        refusal: Option<&str>,
        context: &mut Context<'_>,
    ) {
        let bytes = content.as_deref().unwrap_or_default();
        // NUL bytes are what a crash leaves of a file that was being written.
        let text = ticketing_auth::decode(bytes).unwrap_or_default();
        let is_cut_off = self.is_cut_off_in(&text);
        let is_replaced = !self.tokens.iter().any(|token| token.occurs_in(&text));
        let is_struck_out = |it: &TokenForms| it.occurs_in(&text) && it.listed_in(&text).is_none();
        let is_edited = !(is_replaced || is_cut_off)
            && (!ends_in_short_word(&text) || self.tokens.iter().any(is_struck_out));
        // Even on loopback, an error page must not take the place of the tokens.
        let is_strict = context.is_reachable || !self.tokens.is_empty() && is_replaced;

        let place = |text: &str| format!("{}{text}", self.heading);
        let parsed = match self.parse(path, content, is_strict) {
            _ if is_cut_off => {
                Err(Unusable::Bad(self.describe(
                    "ends in the middle of a token; write it again, with a final newline",
                )))
            }
            Ok(list) if is_replaced && self.would_turn_into_text(&list) => {
                Err(Unusable::Bad(self.describe(
                    "has text with spaces in place of its tokens, like an error page; if that is \
                     the new token, add it beside an old one first",
                )))
            }
            parsed => parsed,
        };

        let (fault, admits_nobody) = match (parsed, &self.role) {
            (Ok(list), _) if refusal.is_none() => {
                context.warnings.extend(list.warnings().iter().map(|warning| place(warning)));
                self.tokens = list.tokens().to_vec();
                return;
            }
            (Ok(_), _) => (None, false),
            (Err(Unusable::OnlyComments), Role::Application(_)) => {
                context.warnings.push(place(ONLY_COMMENTS));
                (None, true)
            }
            (Err(Unusable::OnlyComments), _) => (Some(ONLY_COMMENTS.into()), true),
            // Deleting or emptying an operator's file is a way to revoke that operator.
            (Err(Unusable::Absent(fault)), Role::NamedOperator(_)) => (Some(fault), true),
            (Err(Unusable::Absent(fault) | Unusable::Bad(fault)), _) => (Some(fault), false),
        };

        let listed = Vec::from_iter(self.tokens.iter().filter_map(|token| token.listed_in(&text)));
        if admits_nobody {
            self.tokens.clear();
        } else if is_edited && (self.role != Role::Peer || !listed.is_empty()) {
            // A node without a peer token couldn't reach the others.
            self.tokens = listed;
        }

        context.faults.extend(refusal.map(str::to_owned));
        match fault {
            Some(fault)
                if matches!(self.role, Role::NamedOperator(_)) && self.tokens.is_empty() =>
            {
                context.warnings.push(place(&format!("{} is disabled: {fault}", self.role)));
            }
            fault => context.faults.extend(fault.map(|fault| place(&fault))),
        }
    }

    /// Whether `text` ends with only the beginning of a token that is in force.
    fn is_cut_off_in(&self, text: &str) -> bool {
        let last = text.rsplit(['\n', '\r']).next().unwrap_or_default();
        !last.trim().is_empty()
            && self.tokens.iter().any(|token| token.begins_with(last))
            && self.tokens.iter().all(|token| token.listed_in(last).is_none())
    }

    /// Whether `list` has a token with a space, such as `Internal Server Error`, although the
    /// tokens in force have none.
    fn would_turn_into_text(&self, list: &TokenList) -> bool {
        let has_space = |token: &TokenForms| token.forms().all(|form| form.contains(&b' '));
        !self.tokens.is_empty()
            && !self.tokens.iter().any(has_space)
            && list.tokens().iter().any(has_space)
    }

    /// A guessable token is a bad line if the check `is_strict`.
    fn parse(
        &self,
        path: &Path,
        content: &Result<Vec<u8>, String>,
        is_strict: bool,
    ) -> Result<TokenList, Unusable> {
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
            Unusable::Absent(self.describe(&format!("cannot be read: {reason}; check {remedy}")))
        })?;

        let list = TokenList::from_content(path, content).map_err(|error| match error {
            TokenError::FileLine { fault: TokenFault::Comment, .. } if is_named => {
                Unusable::OnlyComments
            }
            TokenError::FileEmpty { .. } if is_named => {
                Unusable::Absent(self.describe("is empty; add a token to it, or delete this line"))
            }
            TokenError::FileLine { line, fault, .. } if is_named => Unusable::Bad(format!(
                "line {line} of its token file: {fault}; use a random token, or delete this line"
            )),
            _ => Unusable::Bad(error.to_string()),
        })?;

        let is_placeholder = |form| is_named && Lookalike::of(form) == Some(Lookalike::Placeholder);
        if let Some(token) = list.tokens().iter().find(|token| token.forms().any(is_placeholder)) {
            return Err(Unusable::Bad(format!(
                "line {} of its token file is a placeholder; replace it with a random token",
                token.line()
            )));
        }
        match list.guessable() {
            Some(fault) if is_strict => Err(Unusable::Bad(fault.into())),
            _ => Ok(list),
        }
    }

    /// Says something about the token file without its path, which may be a misplaced token.
    fn describe(&self, predicate: &str) -> String {
        match self.line {
            Some(_) => format!("its token file {predicate}"),
            None => format!("{}: the token file {predicate}", self.setting),
        }
    }
}

/// Whether `text` stops, without a line break, in what may be the beginning of a new token.
fn ends_in_short_word(text: &str) -> bool {
    let last = text.rsplit(['\n', '\r']).next().unwrap_or_default();
    last.len() < TOKEN_SIZE_BYTES_MIN
        && last.starts_with(char::is_alphanumeric)
        && !last.contains(' ')
}
