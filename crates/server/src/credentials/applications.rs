//! The applications in a rights file, and their tokens, whether inline or in separate token files.

use super::named_operators::NamedOperators;
use super::rights_file::{RightsFile, Section, TokenLine, check_token_count};
use super::token_file::{ONLY_COMMENTS, token_list};
use super::{Facts, Loaded, ReadFile, RightsError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use ticketing_auth::{ClientToken, PROOF_SIZE_BYTES, TokenList, visible};
use ticketing_engine::requests::access::logins::{Login, TokenId};
use ticketing_engine::requests::access::rights::Rights;

/// Maximum number of warnings about a rights file. Each adds a line to the log and the status.
const WARNING_COUNT_MAX: usize = 32;

/// The applications that a rights file defines, with their rights and tokens.
#[derive(Clone, Debug, Default)]
pub(crate) struct Applications {
    /// The rights of each application, in file order.
    all: Vec<Arc<Rights>>,
    tokens: Vec<Listed>,
    /// The file's operators. Their tokens are kept apart from `tokens`, which clients may use.
    operators: NamedOperators,
    /// Prefixes inherited from deleted applications. Their warnings survive reloads, because the
    /// periodic check may apply an edit just before the operator sends SIGHUP and reads the status.
    leftovers: Vec<Leftover>,
}

/// A key prefix that application `heir` gained when an edit deleted application `gone` below it in
/// the rights file. This may be intentional, so it only causes a warning. Only a reload can detect
/// it, because startup and `check` have no earlier file to compare with.
#[derive(Clone, Debug, PartialEq)]
struct Leftover {
    heir: String,
    gone: String,
    prefix: String,
}

impl Leftover {
    /// Returns the line number of the application that inherited the prefix, and the warning's
    /// text. `None` if that application no longer has the prefix.
    fn warning(&self, file: &RightsFile) -> Option<(usize, String)> {
        let Self { heir, gone, prefix } = self;
        let section = file.sections.iter().find(|section| section.name == *heir)?;
        let at = section.prefixes.iter().position(|other| other == prefix)?;
        let keys = match prefix.is_empty() {
            true => "`all-keys`".into(),
            false => format!("the prefix on line {}", section.prefix_lines[at]),
        };
        let text = format!(
            "{heir} has gained {keys} from the deleted application {gone}; delete that line if it \
             was left by mistake. Otherwise, this warning will clear at the next restart"
        );
        Some((section.line, text))
    }
}

/// An application directly above others that an edit has deleted from the rights file. It inherits
/// any of their lines that the edit left behind.
struct Heir<'a> {
    section: &'a Section,
    /// The application's rights before the edit.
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
    /// Where the token is configured, such as `TICKETING_RIGHTS_FILE:3`.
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
    /// Builds the applications from a parsed rights file. `token_files` must match
    /// [`RightsFile::token_paths`], and `before` is the configuration that is being replaced. If
    /// `takeover` rejects the edit, returns `before` minus the deleted tokens, with `refusal` set.
    ///
    /// # Errors
    /// If an application has no keys or its token file can't be used, a token has two owners, or
    /// there are too many tokens. Also if an application's token is guessable, and the server
    /// `is_reachable` from other hosts.
    pub(super) fn new(
        file: &RightsFile,
        token_files: &[ReadFile],
        before: &Self,
        is_reachable: bool,
    ) -> Result<Loaded<Self>, RightsError> {
        if let Some((line, fault)) = file.guessable.as_ref().filter(|_| is_reachable) {
            return Err(file.fault(*line, fault));
        }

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
                        token_list(read, is_reachable).and_then(|list| {
                            let Some(list) = list else {
                                warnings.push((*line, ONLY_COMMENTS.into()));
                                return Ok(());
                            };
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

        let mut operators = NamedOperators::default();
        for operator in &file.operators {
            let read = token_files.next().expect("one for each operator");
            let fault = |fault: String| file.fault(operator.line, &fault);
            let application_of = |id: &TokenId| Some(value.listed(id)?.rights.name());
            let texts =
                operators.add(operator, read, is_reachable, application_of).map_err(fault)?;
            check_token_count(value.tokens.len() + operators.tokens().len()).map_err(fault)?;
            warnings.extend(texts.into_iter().map(|text| (operator.line, text)));
        }
        operators.suspend_disabled(&before.operators);
        value.operators = operators;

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
            return Err(format!(
                "a token of {name} is already listed for {other}; remove it from one of them"
            ));
        }
        self.tokens.push(token);
        check_token_count(self.tokens.len())
    }

    /// Finds the applications in `edited` that used to be directly above a now deleted application.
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

    /// Detects an edit that deleted only an `application` line. The lines below it then join the
    /// previous application, `heir`, so each application gains access to the other's keys. Returns
    /// the heir's line number and an error message.
    ///
    /// The sign of this mistake is that the heir now has a token of the deleted application. If
    /// that application had no tokens, the sign is that the heir has gained its prefixes.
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
                     delete all its lines. To merge the two, move the lines first, and delete \
                     {gone} after a reload",
                    heir.name
                );
                return Some((heir.line, fault));
            }
        }
        None
    }

    /// Returns the configuration to keep when the edit `refused` is rejected by [`Self::takeover`]:
    /// the current one, minus the tokens that the edit deleted. That rejection must not keep a
    /// revoked token valid.
    ///
    /// The operators are those of the edit, so that a deleted or narrowed line takes effect too. An
    /// `operator` line is complete in itself, so a takeover can't have changed its meaning.
    fn without_deleted_tokens(&self, refused: &Self) -> Self {
        let mut rest = Self { operators: refused.operators.clone(), ..self.clone() };
        for token in &mut rest.tokens {
            token.forms.retain(|(id, _)| refused.listed(id).is_some());
        }
        rest.tokens.retain(|token| !token.forms.is_empty());
        // Drop the applications that were deleted along with their tokens. Otherwise the next
        // reload would mistake them for applications that never had a token.
        let names: BTreeSet<_> = refused.all.iter().map(|rights| rights.name()).collect();
        let is_left = |name| names.contains(name) || rest.has_token(name) || !self.has_token(name);
        rest.all = self.all.iter().filter(|rights| is_left(rights.name())).cloned().collect();
        // Keep the warnings about prefixes inherited from the dropped applications, because the
        // next reload can no longer detect those.
        let is_forgotten =
            |leftover: &&Leftover| rest.all.iter().all(|left| left.name() != leftover.gone);
        let leftovers = refused
            .leftovers
            .iter()
            .filter(|leftover| is_forgotten(leftover) || self.leftovers.contains(leftover));
        rest.leftovers = leftovers.cloned().collect();
        rest
    }

    /// The tokens of all applications, in file order.
    pub(super) fn tokens(&self) -> &[Listed] {
        &self.tokens
    }

    pub(super) const fn operators(&self) -> &NamedOperators {
        &self.operators
    }

    /// Returns a line with the rights of each application and operator, for `check`. Not for the
    /// status, where every operator could read the prefixes.
    pub(super) fn describe(&self) -> Vec<String> {
        let applications = self.all.iter().map(|rights| {
            let name = rights.name();
            let count = self.tokens.iter().filter(|token| token.rights.name() == name).count();
            let limit = rights.connection_count_max();
            let limit = limit.map(|limit| format!(" limit={limit}")).unwrap_or_default();
            let keys = describe_keys(rights.prefixes());
            format!("application name={name} tokens={count}{limit} {keys}")
        });

        let operators = self.operators.all().iter().map(|rights| {
            let name = rights.name();
            let right = if rights.may_release() { "release" } else { "read" };
            let tokens = self.operators.tokens().iter();
            let count = tokens.filter(|token| token.rights.name() == name).count();
            let keys = describe_keys(rights.prefixes());
            format!("operator name={name} right={right} tokens={count} {keys}")
        });
        applications.chain(operators).collect()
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

    /// Finds the token that produced `proof`. Checks the proof against every token, so the duration
    /// of that check doesn't reveal which matched.
    pub(super) fn find(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<Login> {
        let forms = self.tokens.iter().flat_map(|token| &token.forms);
        let matching = forms.filter(|(_, form)| form.accepts(message, proof));
        self.get(matching.fold(None, |_, (id, _)| Some(id))?)
    }

    pub(super) fn get(&self, token: &TokenId) -> Option<Login> {
        Some(Login { token: *token, rights: Some(Arc::clone(&self.listed(token)?.rights)) })
    }
}

/// Formats key prefixes as a list. A comma is a safe separator, because no prefix contains one.
fn describe_keys<'a>(prefixes: impl Iterator<Item = &'a [u8]>) -> String {
    match &Vec::from_iter(prefixes.map(visible))[..] {
        [only] if only.is_empty() => "all-keys".into(),
        prefixes => format!("prefixes={}", prefixes.join(",")),
    }
}

/// Builds an application's rights. An application without tokens is allowed, because rejecting the
/// file would keep its last token valid after the operator has removed it.
fn rights_of(section: &Section) -> Result<Arc<Rights>, String> {
    let Section { name, prefixes, connection_count_max, .. } = section;
    if prefixes.is_empty() {
        return Err(format!("{name} has no keys; add the line `prefix PREFIX` or `all-keys`"));
    }
    Ok(Arc::new(Rights::new(name, prefixes.iter().map(String::as_str), *connection_count_max)))
}

#[cfg(test)]
pub(super) mod tests;
