//! The applications of a rights file, with the tokens of its lines and of the files that it names.

use super::rights_file::{RightsFile, Section, TokenLine, check_token_count};
use super::{Facts, Loaded, ReadFile, RightsError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use ticketing_auth::{ClientToken, Lookalike, PROOF_SIZE_BYTES, TokenError, TokenList, excerpt};
use ticketing_engine::requests::logins::{Login, TokenId};
use ticketing_engine::requests::rights::Rights;

/// Most warnings about one rights file. Each is a line of the log and of the status.
const WARNING_COUNT_MAX: usize = 32;

/// The tokens that have rights.
#[derive(Clone, Debug, Default)]
pub(crate) struct Applications {
    /// In the order of the file.
    all: Vec<Arc<Rights>>,
    tokens: Vec<Listed>,
    /// Kept through reloads, because the regular check may apply an edit just before the operator
    /// sends SIGHUP and looks at the status.
    leftovers: Vec<Leftover>,
}

/// A prefix that an application gained in the edit that deleted the application below it.
/// The operator may have meant that, so it only causes a warning. A start and `check` cannot give
/// that warning, because they have no earlier file to compare with.
#[derive(Clone, Debug, PartialEq)]
struct Leftover {
    heir: String,
    gone: String,
    prefix: String,
}

impl Leftover {
    /// The heir's line and the warning. `None` if the heir no longer has the prefix.
    fn warning(&self, file: &RightsFile) -> Option<(usize, String)> {
        let Self { heir, gone, prefix } = self;
        let section = file
            .sections
            .iter()
            .find(|section| section.name == *heir && section.prefixes.contains(prefix))?;
        let keys = match prefix.is_empty() {
            true => "`all-keys`".into(),
            false => format!("the prefix {}", excerpt(prefix)),
        };
        let text = format!(
            "{heir} has gained {keys} from the deleted application {gone}; delete that line if it \
             was left by mistake, and otherwise this warning ends with the next restart"
        );
        Some((section.line, text))
    }
}

/// An application that gets the remaining lines of those that an edit has deleted below it.
struct Heir<'a> {
    section: &'a Section,
    /// Its rights before the edit.
    earlier: &'a Rights,
    gone: Vec<&'a Rights>,
}

impl Heir<'_> {
    fn leftovers(&self) -> impl Iterator<Item = Leftover> {
        let owners =
            self.gone.iter().flat_map(|gone| gone.prefixes().map(|prefix| (prefix, gone.name())));
        let owners: BTreeMap<_, _> = owners.collect();
        let gained =
            self.section.prefixes.iter().filter(|prefix| !self.earlier.allows(prefix.as_bytes()));
        gained.filter_map(move |prefix| {
            let gone =
                (0..=prefix.len()).find_map(|size| owners.get(&prefix.as_bytes()[..size]))?;
            let heir = self.section.name.clone();
            let gone = (*gone).to_owned();
            Some(Leftover { heir, gone, prefix: prefix.clone() })
        })
    }
}

/// A token of an application.
#[derive(Clone, Debug)]
pub(super) struct Listed {
    /// Where it is written.
    pub(super) place: String,
    pub(super) rights: Arc<Rights>,
    forms: Vec<(TokenId, ClientToken)>,
}

impl Listed {
    fn new(place: String, rights: &Arc<Rights>, forms: impl Iterator<Item = ClientToken>) -> Self {
        let forms = forms.map(|form| (form.id(), form)).collect();
        Self { place, rights: Arc::clone(rights), forms }
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &TokenId> {
        self.forms.iter().map(|(id, _)| id)
    }
}

impl Applications {
    /// `token_files` are those of [`RightsFile::token_paths`], and `before` is in force so far.
    ///
    /// # Errors
    /// If a token file cannot be used, or if the lines do not fit together.
    pub(super) fn new(
        file: &RightsFile,
        token_files: &[ReadFile],
        before: &Self,
    ) -> Result<Loaded<Self>, RightsError> {
        let mut value = Self::default();
        let mut warnings = file.warnings.clone();
        let mut token_files = token_files.iter();
        for section in &file.sections {
            let rights = rights_of(section).map_err(|fault| file.fault(section.line, &fault))?;
            for (line, tokens) in &section.tokens {
                let place = format!("TICKETING_RIGHTS_FILE:{line}");
                let added = match tokens {
                    TokenLine::Token(token) => {
                        value.add(Listed::new(place, &rights, [(**token).clone()].into_iter()))
                    }
                    TokenLine::File(_) => {
                        let read = token_files.next().expect("one for each such line");
                        token_list(read).and_then(|list| {
                            warnings
                                .extend(list.warnings().iter().map(|text| (*line, text.clone())));
                            value.add_list(&place, &rights, &list)
                        })
                    }
                };
                added.map_err(|fault| file.fault(*line, &fault))?;
            }
            value.all.push(rights);
        }

        let heirs = before.heirs(file);
        let kept =
            before.leftovers.iter().filter(|leftover| leftover.warning(file).is_some()).cloned();
        let new = heirs
            .iter()
            .flat_map(Heir::leftovers)
            .filter(|leftover| !before.leftovers.contains(leftover));
        value.leftovers = new.chain(kept).take(WARNING_COUNT_MAX).collect();

        if let Some((line, fault)) = heirs.iter().find_map(|heir| value.takeover(heir, before)) {
            let refusal = Some(file.message(line, &fault));
            return Ok(Loaded { refusal, ..before.without_deleted_tokens(&value).into_loaded() });
        }

        let leftovers = value.leftovers.iter().filter_map(|leftover| leftover.warning(file));
        let warnings = leftovers.chain(warnings).take(WARNING_COUNT_MAX);
        let warnings = warnings.map(|(line, text)| file.message(line, &text)).collect();
        Ok(Loaded { warnings, ..value.into_loaded() })
    }

    fn into_loaded(self) -> Loaded<Self> {
        let facts = Facts::Rights { applications: self.all.len(), tokens: self.tokens.len() };
        Loaded::new(self, facts)
    }

    fn add_list(&mut self, at: &str, rights: &Arc<Rights>, list: &TokenList) -> Result<(), String> {
        for token in list.tokens() {
            let line = token.line();
            if token.forms().any(|form| Lookalike::of(form) == Some(Lookalike::Placeholder)) {
                let remedy = "write a random token";
                return Err(format!("line {line} of its token file is a placeholder; {remedy}"));
            }
            let forms = token.forms().map(|form| ClientToken::new(form).expect("a valid form"));
            self.add(Listed::new(format!("{at}:{line}"), rights, forms))?;
        }
        Ok(())
    }

    fn add(&mut self, token: Listed) -> Result<(), String> {
        let is_foreign = |other: &&Listed| other.rights.name() != token.rights.name();
        if let Some(other) = token.ids().filter_map(|id| self.listed(id)).find(is_foreign) {
            let name = token.rights.name();
            let other = other.rights.name();
            return Err(format!("a token of {name} is listed for {other} already; remove one"));
        }
        self.tokens.push(token);
        check_token_count(self.tokens.len())
    }

    /// The applications of the edited file below which others have been deleted.
    fn heirs<'a>(&'a self, edited: &'a RightsFile) -> Vec<Heir<'a>> {
        let sections: BTreeMap<_, _> =
            edited.sections.iter().map(|section| (&*section.name, section)).collect();
        let mut heirs = Vec::new();
        for former in &self.all {
            if let Some(section) = sections.get(former.name()) {
                heirs.push(Heir { section, earlier: former, gone: Vec::new() });
            } else if let Some(heir) = heirs.last_mut() {
                heir.gone.push(former);
            }
        }
        heirs.retain(|heir| !heir.gone.is_empty());
        heirs
    }

    /// If only the line `application` is deleted, the lines after it join the application before,
    /// and each of the two gets the keys of the other. Returns that one's line and the fault.
    ///
    /// The tokens show whether this has happened: if they are gone too, the application was deleted
    /// on purpose. Only for an application without tokens, its prefixes have to show it.
    fn takeover(&self, heir: &Heir<'_>, before: &Self) -> Option<(usize, String)> {
        let Heir { section: heir, earlier, gone } = heir;
        let prefixes: BTreeSet<_> = heir.prefixes.iter().map(String::as_bytes).collect();
        for former in gone {
            let gone = former.name();
            let is_taken_over = if before.has_token(gone) {
                let tokens = before.tokens.iter().filter(|token| token.rights.name() == gone);
                let mut kept = tokens.flat_map(Listed::ids).filter_map(|id| self.listed(id));
                kept.any(|token| token.rights.name() == heir.name)
            } else {
                former.prefixes().all(|prefix| prefixes.contains(prefix))
                    && former.prefixes().any(|prefix| !earlier.allows(prefix))
            };

            if is_taken_over {
                let fault = format!(
                    "{} has taken over lines of {gone}; put the line `application {gone}` back, or \
                     delete all its lines. To join the two, move the lines first, and delete \
                     {gone} after a reload",
                    heir.name
                );
                return Some((heir.line, fault));
            }
        }
        None
    }

    /// What stays in force if `refused` is not applied. A mistake in one place must not keep a
    /// token valid that was revoked in another.
    fn without_deleted_tokens(&self, refused: &Self) -> Self {
        let mut rest = self.clone();
        for token in &mut rest.tokens {
            token.forms.retain(|(id, _)| refused.listed(id).is_some());
        }
        rest.tokens.retain(|token| !token.forms.is_empty());
        // An application that was deleted with its tokens must not count as one that never had any.
        let names: BTreeSet<_> = refused.all.iter().map(|rights| rights.name()).collect();
        let is_left = |name| names.contains(name) || rest.has_token(name) || !self.has_token(name);
        rest.all = self.all.iter().filter(|rights| is_left(rights.name())).cloned().collect();
        // The corrected file can no longer be compared with those applications.
        let is_forgotten =
            |leftover: &&Leftover| rest.all.iter().all(|left| left.name() != leftover.gone);
        let leftovers = refused
            .leftovers
            .iter()
            .filter(|leftover| is_forgotten(leftover) || self.leftovers.contains(leftover));
        rest.leftovers = leftovers.cloned().collect();
        rest
    }

    /// In the order of the file.
    pub(super) fn tokens(&self) -> &[Listed] {
        &self.tokens
    }

    /// The name of the first application that has no token.
    pub(super) fn without_token(&self) -> Option<&str> {
        self.all.iter().map(|rights| rights.name()).find(|name| !self.has_token(name))
    }

    fn has_token(&self, name: &str) -> bool {
        self.tokens.iter().any(|token| token.rights.name() == name)
    }

    pub(super) fn listed(&self, id: &TokenId) -> Option<&Listed> {
        self.tokens.iter().find(|token| token.ids().any(|other| other == id))
    }

    /// The token that made this proof. Checks all, so that the time does not reveal which it was.
    pub(super) fn find(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<Login> {
        let forms = self.tokens.iter().flat_map(|token| &token.forms);
        let matching = forms.filter(|(_, form)| form.accepts(message, proof));
        self.get(matching.fold(None, |_, (id, _)| Some(id))?)
    }

    pub(super) fn get(&self, token: &TokenId) -> Option<Login> {
        Some(Login { token: *token, rights: Some(Arc::clone(&self.listed(token)?.rights)) })
    }
}

/// An application without a token is valid. Refusing the file would keep a removed one in force.
fn rights_of(section: &Section) -> Result<Arc<Rights>, String> {
    let Section { name, prefixes, connection_count_max, .. } = section;
    if prefixes.is_empty() {
        return Err(format!("{name} has no keys; add the line `prefix PREFIX` or `all-keys`"));
    }
    Ok(Arc::new(Rights::new(name, prefixes.iter().map(String::as_str), *connection_count_max)))
}

/// Errors do not name the path, because a token may have been written in its place.
fn token_list(ReadFile { path, content }: &ReadFile) -> Result<TokenList, String> {
    let content = content.as_ref().map_err(|reason| {
        format!(
            "its token file cannot be read: {reason}; check who may read it, and the path, which \
             counts from the directory of the rights file"
        )
    })?;
    TokenList::from_content(path, content).map_err(|error| match error {
        TokenError::FileEmpty { .. } => {
            "its token file is empty; write a token into it, or delete this line".into()
        }
        TokenError::FileLine { line, fault, .. } => format!(
            "line {line} of its token file: {fault}; write a random token, or delete this line"
        ),
        other => other.to_string(),
    })
}

#[cfg(test)]
pub(super) mod tests;
