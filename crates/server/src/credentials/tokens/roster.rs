//! Works out which tokens are in force after a start or a reload, from all token files and the
//! rights file together. It does no I/O of its own.
//!
//! **Invariant:** No token has two roles. A line that would add a second one is a mistake in its
//! file, so a token can move if both files change in the same reload.

use super::deletions::Deletions;
use super::fault::{Content, Fault, FaultKind};
use super::listing::TokenListing;
use super::rights_file::{RightsFile, SETTING as RIGHTS_SETTING, check_token_count};
use super::{Form, Role, Tokens};
use crate::config::Settings;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use ticketing_auth::{ClientToken, PeerTokens, TokenList};

/// Maximum number of warnings, and separately of faults. Each adds a line to the log and the
/// status.
pub(crate) const MESSAGE_COUNT_MAX: usize = 32;

/// Reads a file. It must return the same content throughout a reload.
pub(crate) type Read<'a> = dyn FnMut(&Path) -> Content + 'a;

/// What the settings say about tokens.
pub(crate) struct TokenSettings {
    /// The variables with their tokens, and the token files without any.
    listings: Vec<TokenListing>,
    rights_path: Option<PathBuf>,
    /// An address that other hosts can reach without TLS.
    exposed: Option<SocketAddr>,
    is_reachable: bool,
    /// What is wrong with the variables.
    faults: Vec<Fault>,
}

impl TokenSettings {
    pub(crate) fn new(settings: &Settings) -> Self {
        let Settings { token, token_file, operator_token_file, .. } = settings;
        let Settings { peer_token: peer, peer_token_file: peer_file, .. } = settings;
        let is_reachable = settings.is_reachable();
        let mut listings = Vec::new();
        let mut faults = Vec::new();

        for (role, variable, setting, token, path) in [
            (Role::Client, "TICKETING_TOKEN", "TICKETING_TOKEN_FILE", token, token_file),
            (Role::Operator, "", "TICKETING_OPERATOR_TOKEN_FILE", &None, operator_token_file),
            (Role::Peer, "TICKETING_PEER_TOKEN", "TICKETING_PEER_TOKEN_FILE", peer, peer_file),
        ] {
            let listing = TokenListing {
                role,
                setting,
                line: None,
                heading: String::new(),
                path: path.clone(),
                tokens: Vec::new(),
            };
            let Some(token) = token else {
                listings.extend(path.is_some().then_some(listing));
                continue;
            };

            let place = settings.place(variable);
            let list = TokenList::from_value(&place, token.reveal()).map_err(|it| it.to_string());
            let list = list.and_then(|list| match list.guessable() {
                Some(fault) if is_reachable => Err(fault.to_owned()),
                _ => Ok(list.tokens().to_vec()),
            });
            let tokens =
                list.map_err(|fault| faults.push(Fault::mistake(fault))).unwrap_or_default();
            listings.push(TokenListing { setting: variable, path: None, tokens, ..listing });
        }

        let rights_path = settings.rights_file.clone();
        Self { listings, rights_path, exposed: settings.exposed_address(), is_reachable, faults }
    }

    /// Each setting that names a file, with its path.
    pub(crate) fn files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let own = self.listings.iter().filter_map(|it| Some((it.setting, it.path.as_deref()?)));
        own.chain(self.rights_path.as_deref().map(|path| (RIGHTS_SETTING, path)))
    }
}

/// The tokens in force, where they come from, and what operators are told about them.
#[derive(Default)]
pub(crate) struct Roster {
    pub(crate) tokens: Tokens,
    listings: Vec<TokenListing>,
    /// The last valid rights file, without the lines that invalid ones have deleted since.
    rights: Option<RightsFile>,
    deletions: Deletions,
    /// The tokens that a file would give a second role, each with the role that it had. If a
    /// mistake in the file of that role takes it away, the token must not get the second.
    disputed: Vec<Form>,
    /// The mistakes come first.
    pub(crate) faults: Vec<Fault>,
    pub(crate) warnings: Vec<String>,
}

/// A listing whose tokens are only wrong because of other lines or files, and the reason.
type Refusal = (TokenListing, String);

impl Roster {
    /// Returns what is in force once the files are read again. At the start, `self` is empty.
    pub(crate) fn reloaded(&self, settings: &TokenSettings, read: &mut Read<'_>) -> Self {
        let mut next = self.read(settings, &[], read);
        let (refusals, disputed) = next.refusals(self);
        if !refusals.is_empty() {
            // A refused file only keeps tokens that it lists, so no new overlap can arise.
            next = Self { disputed, ..self.read(settings, &refusals, read) };
        }

        next.faults.sort_by_key(|fault| !fault.is_mistake());
        next.faults.truncate(MESSAGE_COUNT_MAX);
        next.warnings.truncate(MESSAGE_COUNT_MAX);
        next
    }

    fn read(&self, settings: &TokenSettings, refusals: &[Refusal], read: &mut Read<'_>) -> Self {
        let mut next = Self {
            rights: self.rights.clone(),
            deletions: self.deletions.clone(),
            faults: settings.faults.clone(),
            ..Self::default()
        };
        if let Some(path) = &settings.rights_path {
            let refusal = refusals.iter().rfind(|(it, _)| it.path.is_none() && it.line.is_some());
            next.edit_rights(settings, path, &read(path), refusal);
        }

        let (named, of_rights) = next.rights.as_ref().map(RightsFile::roles).unwrap_or_default();
        for listing in [settings.listings.clone(), of_rights].concat() {
            let refusal = refusals.iter().find(|(refused, _)| refused.is(&listing));
            let earlier = self.listings.iter().find(|earlier| earlier.is(&listing));
            next.add(listing, earlier, refusal, settings.is_reachable, read);
        }

        let has_client_setting =
            settings.listings.iter().any(|listing| listing.role == Role::Client);
        let is_required = has_client_setting || settings.rights_path.is_some();
        let forms = next.listings.iter().flat_map(TokenListing::forms);
        let forms = forms.chain((!is_required).then(no_token)).collect();
        next.tokens = Tokens { forms, named, is_required, ignores_proofs: false };
        next
    }

    /// Replaces the rights with the file's `content`. If that is invalid, only deletions count.
    fn edit_rights(
        &mut self,
        settings: &TokenSettings,
        path: &Path,
        content: &Content,
        refusal: Option<&Refusal>,
    ) {
        let edited = match refusal {
            Some((_, text)) => Err(text.clone()),
            None => RightsFile::read(path, content, settings.exposed, settings.is_reachable),
        };

        match edited.and_then(|edited| Ok((self.deletions.after(&edited)?, edited))) {
            Ok((deletions, edited)) => {
                self.deletions = deletions;
                self.rights = Some(edited);
            }
            Err(text) => {
                let kind = FaultKind::of(content);
                let lines = content.as_ref().ok().filter(|_| kind != FaultKind::Empty);
                self.faults.push(Fault { kind, text, role: None, is_ignored: lines.is_none() });
                if let Some((rights, bytes)) = self.rights.as_mut().zip(lines) {
                    rights.drop_deleted_lines(bytes);
                }
            }
        }

        if let Some(rights) = &self.rights {
            self.warnings.extend(self.deletions.warnings(rights).chain(rights.warnings()));
        }
    }

    /// Adds `listing` with the tokens that it gives now. It was `earlier` at the last reload.
    fn add(
        &mut self,
        mut listing: TokenListing,
        earlier: Option<&TokenListing>,
        refusal: Option<&Refusal>,
        is_reachable: bool,
        read: &mut Read<'_>,
    ) {
        let refused = refusal.map(|(_, text)| Fault::mistake(text.clone()));
        let Some(path) = listing.path.clone() else {
            self.faults.extend(refused);
            return self.listings.push(listing);
        };

        let content = read(&path);
        let earlier = earlier.map(|earlier| &earlier.tokens[..]);
        let parsed = listing.parse(&path, &content, is_reachable, earlier);
        let is_ignored = match &parsed {
            Ok(list) if refusal.is_none() => {
                self.warnings.extend(list.warnings().iter().map(|it| listing.message(it)));
                listing.tokens = list.tokens().to_vec();
                false
            }
            _ => listing.keep_listed(earlier.unwrap_or_default(), &content),
        };

        self.faults.extend(refused.map(|fault| Fault { is_ignored, ..fault }));
        if let Err(text) = parsed {
            let kind = FaultKind::of(&content);
            let role = Some(listing.role.clone());
            match listing.revocation(kind, &text) {
                Some(warning) => self.warnings.push(listing.message(&warning)),
                None => {
                    let text = listing.message(&text);
                    self.faults.push(Fault { kind, text, role, is_ignored });
                }
            }
        }
        self.listings.push(listing);
    }

    /// Finds the listings that have added a token since `before`, although it has another role or
    /// there are too many. Also returns the value for [`Self::disputed`].
    fn refusals(&self, before: &Self) -> (Vec<Refusal>, Vec<Form>) {
        let is_named = |role: &Role| matches!(role, Role::Application(_) | Role::NamedOperator(_));
        let excess = check_token_count(self.tokens.count(is_named)).err();
        // If the peers' file is refused, the node may keep tokens that the file no longer lists.
        let peers = before.tokens.forms.iter().filter(|form| form.role == Role::Peer);
        let disputed = before.disputed.iter().filter(|Form { role, .. }| {
            self.faults.iter().any(|it| it.role.as_ref().map_or(is_named(role), |it| it.is(role)))
        });
        let claims = Vec::from_iter(self.tokens.forms.iter().chain(peers).chain(disputed));

        let mut refusals = Vec::new();
        let mut disputed = Vec::new();
        for listing in &self.listings {
            let mut reason = None;
            for form in listing.forms() {
                let mut formers = before.tokens.forms.iter().chain(&before.disputed);
                let former = formers.find(|former| former.id == form.id);
                if former.is_some_and(|former| former.role.is(&form.role)) {
                    continue;
                }

                let rival = claims.iter().find(|it| it.id == form.id && !it.role.is(&form.role));
                disputed.extend(rival.and(former).cloned());
                let fault = rival.copied().map(describe_overlap);
                let fault = fault.or(excess.clone().filter(|_| is_named(&form.role)));
                reason = reason.or(fault.map(|fault| format!("{}: {fault}", form.place)));
            }
            refusals.extend(reason.map(|reason| (listing.clone(), reason)));
        }
        (refusals, disputed)
    }

    /// `None` on a single server, and if the peer tokens have a fault at the start.
    pub(crate) fn peer_tokens(&self) -> Option<PeerTokens> {
        let peers = self.listings.iter().find(|listing| listing.role == Role::Peer)?;
        (!peers.tokens.is_empty()).then(|| PeerTokens::new(&peers.tokens))
    }

    /// A status line for each setting that names a file.
    pub(crate) fn describe(&self) -> Vec<String> {
        let files = self.listings.iter().filter(|it| it.path.is_some() && it.line.is_none());
        let files =
            files.map(|listing| format!("{} tokens={}", listing.setting, listing.tokens.len()));
        let rights = self.rights.as_ref().map(|rights| {
            let tokens = self.tokens.count(|role| matches!(role, Role::Application(_)));
            format!("{RIGHTS_SETTING} applications={} tokens={tokens}", rights.sections.len())
        });
        files.chain(rights).collect()
    }

    /// Whether both admit the same tokens with the same rights, wherever those are written, and
    /// agree on whether there is a fault.
    pub(crate) fn is_equivalent(&self, other: &Self) -> bool {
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
