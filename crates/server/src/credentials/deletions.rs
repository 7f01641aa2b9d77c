//! Notices when an edit of the rights file has deleted an `application` line, but left lines of
//! that application behind. They then belong to the application above. Only a reload can detect
//! that, because a start and `check` have no earlier file to compare with.

use super::rights_file::{RightsFile, Section};
use super::tokens::{Role, Tokens};
use std::collections::{BTreeMap, BTreeSet};
use ticketing_engine::requests::access::rights::Rights;

/// Maximum number of leftover prefixes that are remembered.
const LEFTOVER_COUNT_MAX: usize = 32;

#[derive(Default)]
pub(super) struct Deletions {
    /// Their warnings survive reloads, because the periodic check may apply an edit just before the
    /// operator sends SIGHUP and reads the status.
    leftovers: Vec<Leftover>,
    /// The applications that have had a token since the last valid rights file was read.
    with_tokens: BTreeSet<String>,
    /// Why the edited rights file must be refused.
    pub(super) takeover: Option<String>,
}

impl Deletions {
    /// Compares the tokens `before` and `after` a reload. `edited` is `None` unless the rights file
    /// is valid.
    pub(super) fn after(
        &self,
        before: &Tokens,
        edited: Option<&RightsFile>,
        after: &Tokens,
    ) -> Self {
        let mut with_tokens: BTreeSet<_> =
            after.forms.iter().filter_map(|form| application(&form.role)).map(Into::into).collect();
        let Some(edited) = edited else {
            with_tokens.extend(self.with_tokens.iter().cloned());
            return Self { leftovers: self.leftovers.clone(), with_tokens, takeover: None };
        };

        let heirs = Heir::all(before, edited);
        let kept = self.leftovers.iter().filter(|it| it.warning(edited).is_some()).cloned();
        let new = heirs.iter().flat_map(Heir::leftovers).filter(|it| !self.leftovers.contains(it));
        let leftovers = new.chain(kept).take(LEFTOVER_COUNT_MAX).collect();

        let takeover = heirs.iter().find_map(|heir| {
            let is_taken = |gone: &&&Rights| match self.with_tokens.contains(gone.name()) {
                true => heir.has_token_of(gone, before, after),
                false => heir.has_keys_of(gone),
            };
            let gone = heir.gone.iter().find(is_taken)?.name();
            let fault = format!(
                "{} has taken over lines of {gone}; put the line `application {gone}` back, or \
                 delete all its lines. To merge the two, move the lines first, and delete {gone} \
                 after a reload",
                heir.section.name
            );
            Some(edited.message(heir.section.line, &fault))
        });
        Self { leftovers, with_tokens, takeover }
    }

    pub(super) fn warnings(&self, file: &RightsFile) -> impl Iterator<Item = String> {
        self.leftovers.iter().filter_map(|leftover| leftover.warning(file))
    }
}

fn application(role: &Role) -> Option<&str> {
    if let Role::Application(rights) = role { Some(rights.name()) } else { None }
}

/// A key prefix that application `heir` gained when an edit deleted application `gone` below it in
/// the rights file. This may be intentional, so it only causes a warning.
#[derive(Clone, Debug, PartialEq)]
struct Leftover {
    heir: String,
    gone: String,
    prefix: String,
}

impl Leftover {
    /// `None` if the heir no longer has the prefix.
    fn warning(&self, file: &RightsFile) -> Option<String> {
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
        Some(file.message(section.line, &text))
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

impl<'a> Heir<'a> {
    fn all(before: &'a Tokens, edited: &'a RightsFile) -> Vec<Self> {
        let sections: BTreeMap<_, _> =
            edited.sections.iter().map(|section| (&*section.name, section)).collect();
        let mut heirs = Vec::new();
        for former in before.applications() {
            if let Some(section) = sections.get(former.name()) {
                heirs.push(Self { section, earlier: former, gone: Vec::new() });
            } else if let Some(heir) = heirs.last_mut() {
                heir.gone.push(former);
            }
        }
        heirs.retain(|heir| !heir.gone.is_empty());
        heirs
    }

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

    /// The sign that only the `application` line of `gone` was deleted, so that each of the two
    /// would get the other's keys.
    fn has_token_of(&self, gone: &Rights, before: &Tokens, after: &Tokens) -> bool {
        let forms = before.forms.iter().filter(|form| application(&form.role) == Some(gone.name()));
        let mut kept = forms.filter_map(|form| after.get(&form.id));
        kept.any(|form| application(&form.role) == Some(&self.section.name))
    }

    /// The same sign for an application that had no token.
    fn has_keys_of(&self, gone: &Rights) -> bool {
        let has = |prefix: &[u8]| self.section.prefixes.iter().any(|own| own.as_bytes() == prefix);
        gone.prefixes().all(has) && gone.prefixes().any(|prefix| !self.earlier.allows(prefix))
    }
}
