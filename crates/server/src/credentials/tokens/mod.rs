//! The tokens that are in force, each with its one role. [`roster`] works them out from the
//! variables, the token files and the rights file.

mod deletions;
pub(super) mod fault;
mod listing;
pub(super) mod operator_rights;
mod rights_file;
pub(super) mod roster;
pub(super) mod usage;

use operator_rights::OperatorRights;
use std::fmt;
use std::sync::Arc;
use ticketing_auth::{ClientToken, PROOF_SIZE_BYTES, visible};
use ticketing_engine::requests::access::logins::{Login, TokenId};
use ticketing_engine::requests::access::rights::Rights;

/// What the owner of a token may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A client that may use every key.
    Client,
    Application(Arc<Rights>),
    /// An operator who may release every key.
    Operator,
    NamedOperator(Arc<OperatorRights>),
    Peer,
}

impl Role {
    /// Whether both are the same role, although its rights may have changed.
    pub(super) fn is(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Application(one), Self::Application(other)) => one.name() == other.name(),
            (Self::NamedOperator(one), Self::NamedOperator(other)) => one.name() == other.name(),
            _ => self == other,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client => f.write_str("clients with all keys"),
            Self::Application(rights) => write!(f, "application {}", rights.name()),
            Self::Operator => f.write_str("operators with all rights"),
            Self::NamedOperator(rights) => write!(f, "operator {}", rights.name()),
            Self::Peer => f.write_str("the nodes"),
        }
    }
}

/// An operator who has authenticated on the client port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OperatorLogin {
    /// Has the rights of its line in the rights file.
    Named(Arc<OperatorRights>),
    /// Has the token on this line of `TICKETING_OPERATOR_TOKEN_FILE`, and may release every key.
    Unlimited { token_line: usize },
}

/// One form of a token. A token with quotes or blanks around it has two, with the same place.
#[derive(Clone)]
pub(super) struct Form {
    pub(super) role: Role,
    /// Where the token is configured, such as `TICKETING_TOKEN_FILE:3`.
    pub(super) place: String,
    /// The token's line in its token file.
    pub(super) line: usize,
    pub(super) id: TokenId,
    pub(super) key: ClientToken,
}

impl Form {
    /// `None` unless this is a client's token.
    fn login(&self) -> Option<Login> {
        match &self.role {
            Role::Client => Some(Login { token: self.id, rights: None }),
            Role::Application(rights) => {
                Some(Login { token: self.id, rights: Some(Arc::clone(rights)) })
            }
            Role::Operator | Role::NamedOperator(_) | Role::Peer => None,
        }
    }

    fn is_of_operator(&self) -> bool {
        matches!(self.role, Role::Operator | Role::NamedOperator(_))
    }
}

/// All tokens at one moment. No token has two roles.
#[derive(Clone, Default)]
pub(crate) struct Tokens {
    /// If authentication is off, this has the empty token for clients.
    pub(super) forms: Vec<Form>,
    /// The applications and operators of the rights file, also those that have no token.
    pub(super) named: Vec<Role>,
    /// Whether clients must authenticate. The settings decide that, whatever tokens are left.
    pub(crate) is_required: bool,
    /// Whether to accept any proof, as if the client had no token. Only set if none is required.
    pub(super) ignores_proofs: bool,
}

impl Tokens {
    /// Returns the login for the client token that produced `proof`, if that token is accepted.
    pub(crate) fn find(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<Login> {
        if self.ignores_proofs {
            return Some(Login { token: ClientToken::none().id(), rights: None });
        }
        self.proved(message, proof)?.login()
    }

    /// Like [`Self::find`], for an operator's token.
    pub(crate) fn find_operator(
        &self,
        message: &[u8],
        proof: &[u8; PROOF_SIZE_BYTES],
    ) -> Option<OperatorLogin> {
        match self.has_operator().then(|| self.proved(message, proof))?? {
            Form { role: Role::NamedOperator(rights), .. } => {
                Some(OperatorLogin::Named(Arc::clone(rights)))
            }
            Form { role: Role::Operator, line, .. } => {
                Some(OperatorLogin::Unlimited { token_line: *line })
            }
            _ => None,
        }
    }

    /// Checks the proof against every token, so the duration doesn't reveal which one matched.
    fn proved(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<&Form> {
        let matching = self.forms.iter().filter(|form| form.key.accepts(message, proof));
        matching.fold(None, |_, form| Some(form))
    }

    /// Whether any operator has a token.
    pub(crate) fn has_operator(&self) -> bool {
        self.forms.iter().any(Form::is_of_operator)
    }

    /// The login that a client token gives now. This hashes nothing and takes no lock.
    pub(crate) fn accepted(&self, id: &TokenId) -> Option<Login> {
        self.get(id)?.login()
    }

    pub(super) fn get(&self, id: &TokenId) -> Option<&Form> {
        self.forms.iter().find(|form| form.id == *id)
    }

    /// The number of tokens whose role passes `filter`. Two forms of a token count once.
    pub(super) fn count(&self, filter: impl Fn(&Role) -> bool) -> usize {
        let tokens = self.forms.chunk_by(|one, next| one.place == next.place);
        tokens.filter(|forms| filter(&forms[0].role)).count()
    }

    /// The `operators` line of the status, or `None` if there are no named operators.
    pub(super) fn describe_operators(&self) -> Option<String> {
        let mut names = Vec::from_iter(self.named.iter().filter_map(|role| match role {
            Role::NamedOperator(rights) => Some(rights.name()),
            _ => None,
        }));
        names.sort_unstable();
        (!names.is_empty()).then(|| format!("operators {}", names.join(",")))
    }

    /// Returns a line with the rights of each application and operator, for `check`. Not for the
    /// status, where every operator could read the prefixes.
    pub(crate) fn describe_rights(&self) -> Vec<String> {
        let describe = |role: &Role| {
            let count = self.count(|other| other.is(role));
            match role {
                Role::Application(rights) => {
                    let limit = rights.connection_count_max();
                    let limit = limit.map(|limit| format!(" limit={limit}")).unwrap_or_default();
                    let keys = describe_keys(rights.prefixes());
                    Some(format!("application name={} tokens={count}{limit} {keys}", rights.name()))
                }
                Role::NamedOperator(rights) => {
                    let right = if rights.may_release() { "release" } else { "read" };
                    let (name, keys) = (rights.name(), describe_keys(rights.prefixes()));
                    Some(format!("operator name={name} right={right} tokens={count} {keys}"))
                }
                Role::Client | Role::Operator | Role::Peer => None,
            }
        };
        self.named.iter().filter_map(describe).collect()
    }
}

/// Formats key prefixes as a list. A comma is a safe separator, because no prefix contains one.
fn describe_keys<'a>(prefixes: impl Iterator<Item = &'a [u8]>) -> String {
    match &Vec::from_iter(prefixes.map(visible))[..] {
        [only] if only.is_empty() => "all-keys".into(),
        prefixes => format!("prefixes={}", prefixes.join(",")),
    }
}
