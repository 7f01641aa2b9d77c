//! Works out which tokens are in force after a start or a reload, from all token files and the
//! rights file together. It does no I/O of its own.
//!
//! **Invariant:** No token has two roles. A line that would add a second one is a bad line of its
//! file, so a token can move if both files change in the same reload.

use super::deletions::Deletions;
use super::rights_file::{RightsFile, SETTING as RIGHTS_SETTING, check_token_count};
use super::token_file::{Context, Source};
use super::tokens::{Form, Role, Tokens};
use crate::config::Settings;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use ticketing_auth::{ClientToken, PeerTokens, TokenForms, TokenList, decode, trimmed_lines};

/// Maximum number of warnings, and separately of faults. Each adds a line to the log and the
/// status.
pub(super) const MESSAGE_COUNT_MAX: usize = 32;

/// Returns the bytes of a file, or why it can't be read.
pub(super) type Read<'a> = dyn FnMut(&Path) -> Result<Vec<u8>, String> + 'a;

/// What the settings say about tokens.
pub(super) struct TokenSettings {
    /// The variables with their tokens, and the token files without any.
    sources: Vec<Source>,
    rights_path: Option<PathBuf>,
    /// An address that other hosts can reach without TLS.
    exposed: Option<SocketAddr>,
    is_reachable: bool,
    /// What is wrong with the variables.
    faults: Vec<String>,
}

impl TokenSettings {
    pub(super) fn new(settings: &Settings) -> Self {
        let is_reachable = settings.is_reachable();
        let mut sources = Vec::new();
        let mut faults = Vec::new();

        for (role, [variable, setting], (token, path)) in [
            (
                Role::Client,
                ["TICKETING_TOKEN", "TICKETING_TOKEN_FILE"],
                (&settings.token, &settings.token_file),
            ),
            (
                Role::Operator,
                ["", "TICKETING_OPERATOR_TOKEN_FILE"],
                (&None, &settings.operator_token_file),
            ),
            (
                Role::Peer,
                ["TICKETING_PEER_TOKEN", "TICKETING_PEER_TOKEN_FILE"],
                (&settings.peer_token, &settings.peer_token_file),
            ),
        ] {
            let source = Source {
                role,
                setting,
                line: None,
                heading: String::new(),
                path: path.clone(),
                tokens: Vec::new(),
            };
            let Some(token) = token else {
                sources.extend(path.is_some().then_some(source));
                continue;
            };

            let place = settings.place(variable);
            let list = TokenList::from_value(&place, token.reveal()).map_err(|it| it.to_string());
            let list = list.and_then(|list| match list.guessable() {
                Some(fault) if is_reachable => Err(fault.to_owned()),
                _ => Ok(list.tokens().to_vec()),
            });
            let tokens = list.map_err(|fault| faults.push(fault)).unwrap_or_default();
            sources.push(Source { setting: variable, path: None, tokens, ..source });
        }

        let rights_path = settings.rights_file.clone();
        Self { sources, rights_path, exposed: settings.exposed_address(), is_reachable, faults }
    }

    /// Each setting that names a file, with its path.
    pub(super) fn files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let own = self.sources.iter().filter_map(|it| Some((it.setting, it.path.as_deref()?)));
        own.chain(self.rights_path.as_deref().map(|path| (RIGHTS_SETTING, path)))
    }
}

/// The tokens in force, where they come from, and what operators are told about them.
#[derive(Default)]
pub(super) struct Roster {
    pub(super) tokens: Tokens,
    sources: Vec<Source>,
    /// The last valid rights file, without the lines that invalid ones have deleted since.
    rights: Option<RightsFile>,
    deletions: Deletions,
    pub(super) faults: Vec<String>,
    /// How many of the faults are about a file that [`is_blank`].
    pub(super) blank_fault_count: usize,
    pub(super) warnings: Vec<String>,
}

/// The files that have a line which is only bad because of other lines or files.
#[derive(Default)]
struct Refusals {
    rights: Option<String>,
    sources: Vec<(Source, String)>,
}

/// Whether a file is missing or unreadable, or has nothing but comments.
fn is_blank(content: &Result<Vec<u8>, String>) -> bool {
    let text = decode(content.as_deref().unwrap_or_default());
    text.is_ok_and(|text| trimmed_lines(&text).all(|line| line.is_empty() || line.starts_with('#')))
}

impl Roster {
    /// Returns what is in force once the files are read again. At the start, `self` is empty.
    pub(super) fn reloaded(&self, settings: &TokenSettings, read: &mut Read<'_>) -> Self {
        let mut refusals = Refusals::default();
        // A refused file keeps tokens that may in turn overlap with a new line elsewhere. It adds
        // none, though, so each round refuses another file.
        loop {
            let mut next = self.read(settings, &refusals, read);
            if !next.refuse_more(self, &mut refusals) {
                next.faults.truncate(MESSAGE_COUNT_MAX);
                next.warnings.truncate(MESSAGE_COUNT_MAX);
                return next;
            }
        }
    }

    fn read(&self, settings: &TokenSettings, refusals: &Refusals, read: &mut Read<'_>) -> Self {
        let mut next = Self { faults: settings.faults.clone(), ..Self::default() };
        let mut is_rights_valid = true;
        if let Some(path) = &settings.rights_path {
            let content = read(path);
            let edited = RightsFile::read(path, &content, settings.exposed, settings.is_reachable);
            next.rights = match refusals.rights.clone().map_or(edited, Err) {
                Ok(edited) => Some(edited),
                Err(fault) => {
                    next.faults.push(fault);
                    next.blank_fault_count += usize::from(is_blank(&content));
                    is_rights_valid = false;
                    let content = content.unwrap_or_default();
                    self.rights.as_ref().map(|rights| rights.without_deleted_lines(&content))
                }
            };
        }

        let (named, of_rights) = next.rights.as_ref().map(RightsFile::roles).unwrap_or_default();
        let sources = [settings.sources.clone(), of_rights].concat();
        let mut warnings = next.rights.as_ref().map(RightsFile::warnings).unwrap_or_default();
        let (is_reachable, faults) = (settings.is_reachable, &mut next.faults);
        let mut context = Context { is_reachable, faults, warnings: &mut warnings };
        for mut source in sources.iter().cloned() {
            let refusal = refusals.sources.iter().find(|(refused, _)| refused.is(&source));
            let refusal = refusal.map(|(_, fault)| fault.as_str());
            if let Some(path) = source.path.clone() {
                source.tokens = self.tokens_before(&source, &sources, refusal.is_some());
                let content = read(&path);
                let fault_count = context.faults.len();
                source.reload(&path, &content, refusal, &mut context);
                if is_blank(&content) {
                    next.blank_fault_count += context.faults.len() - fault_count;
                }
            } else if let Some(fault) = refusal {
                context.faults.push(fault.into());
                source.tokens.clear();
            }
            next.sources.push(source);
        }

        let has_client_setting = settings.sources.iter().any(|source| source.role == Role::Client);
        let is_required = has_client_setting || settings.rights_path.is_some();
        let forms = next.sources.iter().flat_map(Source::forms);
        let forms = forms.chain((!is_required).then(no_token)).collect();
        next.tokens = Tokens { forms, named, is_required, ignores_proofs: false };

        let edited = next.rights.as_ref().filter(|_| is_rights_valid);
        next.deletions = self.deletions.after(&self.tokens, edited, &next.tokens);
        next.warnings = next.rights.iter().flat_map(|it| next.deletions.warnings(it)).collect();
        next.warnings.extend(warnings);
        next
    }

    /// The tokens that stay if the file of `source`, one of `all`, can't be used.
    fn tokens_before(&self, source: &Source, all: &[Source], is_refused: bool) -> Vec<TokenForms> {
        if let Some(own) = self.sources.iter().find(|earlier| earlier.is(source)) {
            return own.tokens.clone();
        }

        // The line is new. Either its file had another role, or its path may be mistyped.
        let is_known = self.sources.iter().any(|earlier| earlier.path == source.path);
        let is_replaced = |earlier: &&Source| match is_known {
            true => earlier.path == source.path && !is_refused,
            false => earlier.role.is(&source.role),
        };
        let gone = self.sources.iter().filter(|earlier| !all.iter().any(|it| it.is(earlier)));
        gone.filter(is_replaced).flat_map(|earlier| earlier.tokens.clone()).collect()
    }

    /// Adds the files that have added something wrong since `before`, and returns whether any has.
    fn refuse_more(&self, before: &Self, refusals: &mut Refusals) -> bool {
        if let Some(takeover) = &self.deletions.takeover {
            refusals.rights = Some(takeover.clone());
            return true;
        }

        let is_named = |role: &Role| matches!(role, Role::Application(_) | Role::NamedOperator(_));
        let excess = check_token_count(self.tokens.count(is_named)).err();
        let is_new =
            |form: &Form| before.tokens.get(&form.id).is_none_or(|it| !it.role.is(&form.role));
        let fault_of = |form: Form| {
            let is_rival = |other: &&Form| other.id == form.id && !other.role.is(&form.role);
            let overlap = self.tokens.forms.iter().find(is_rival).map(describe_overlap);
            let fault = overlap.or(excess.clone().filter(|_| is_named(&form.role)))?;
            Some(format!("{}: {fault}", form.place))
        };

        let mut has_refused = false;
        for source in &self.sources {
            let Some(fault) = source.forms().filter(is_new).find_map(fault_of) else { continue };
            has_refused = true;
            if source.path.is_none() && source.line.is_some() {
                refusals.rights = Some(fault);
            } else {
                refusals.sources.push((source.clone(), fault));
            }
        }
        has_refused
    }

    /// `None` on a single server, and if the peer tokens have a fault at the start.
    pub(super) fn peer_tokens(&self) -> Option<PeerTokens> {
        let peers = self.sources.iter().find(|source| source.role == Role::Peer)?;
        (!peers.tokens.is_empty()).then(|| PeerTokens::new(&peers.tokens))
    }

    /// A status line for each setting that names a file.
    pub(super) fn describe(&self) -> Vec<String> {
        let files = self.sources.iter().filter(|it| it.path.is_some() && it.line.is_none());
        let files =
            files.map(|source| format!("{} tokens={}", source.setting, source.tokens.len()));
        let rights = self.rights.as_ref().map(|rights| {
            let tokens = self.tokens.count(|role| matches!(role, Role::Application(_)));
            format!("{RIGHTS_SETTING} applications={} tokens={tokens}", rights.sections.len())
        });
        files.chain(rights).collect()
    }

    /// Whether both admit the same tokens with the same rights, wherever those are written, and
    /// agree on whether there is a fault.
    pub(super) fn is_equivalent(&self, other: &Self) -> bool {
        let includes = |one: &Tokens, other: &Tokens| {
            other.forms.iter().all(|form| one.get(&form.id).is_some_and(|it| it.role == form.role))
        };
        includes(&self.tokens, &other.tokens)
            && includes(&other.tokens, &self.tokens)
            && self.faults.is_empty() == other.faults.is_empty()
    }
}

/// The empty token, which clients use if authentication is off.
fn no_token() -> Form {
    let key = ClientToken::none();
    Form { role: Role::Client, place: "none".into(), line: 1, id: key.id(), key }
}

fn describe_overlap(Form { role, place, .. }: &Form) -> String {
    format!(
        "this token is also listed for {role}, at {place}, but a token can only have one role; \
         keep it only where it has fewer rights, or give each role a token of its own, such as the \
         output of `openssl rand -hex 32`"
    )
}
