//! Notices when an edit of the rights file has deleted an `application` line, but left lines of
//! that application behind. They then belong to the application above. Only a reload can detect
//! that, because a start and `check` have no earlier file to compare with.

use super::rights_file::{RightsFile, Section};
use std::collections::BTreeMap;

/// Maximum number of leftover prefixes that are remembered.
const LEFTOVER_COUNT_MAX: usize = 32;

#[derive(Clone, Default)]
pub(super) struct Deletions {
    /// Their warnings survive reloads, because the periodic check may apply an edit just before the
    /// operator sends SIGHUP and reads the status.
    leftovers: Vec<Leftover>,
    /// The last rights file that was accepted. What is in force may have lost lines since.
    accepted: RightsFile,
}

impl Deletions {
    /// Compares the `edited` file with the last one that was accepted.
    ///
    /// # Errors
    /// If an application has taken over the lines of a deleted one.
    pub(super) fn after(&self, edited: &RightsFile) -> Result<Self, String> {
        let heirs = Heir::all(&self.accepted, edited);
        for heir in &heirs {
            if let Some(Section { name: gone, .. }) = heir.gone.iter().find(|it| heir.has_taken(it))
            {
                let fault = format!(
                    "{name} has taken over lines of {gone}; put the line `application {gone}` \
                     back, or delete all its lines. To merge the two, put that line back, move the \
                     token lines next to {name}'s, copy the prefixes, and delete {gone} after a \
                     reload",
                    name = heir.section.name
                );
                return Err(edited.message(heir.section.line, &fault));
            }
        }

        let kept = self.leftovers.iter().filter(|it| it.warning(edited).is_some()).cloned();
        let new = heirs.iter().flat_map(Heir::leftovers).filter(|it| !self.leftovers.contains(it));
        let leftovers = new.chain(kept).take(LEFTOVER_COUNT_MAX).collect();
        Ok(Self { leftovers, accepted: edited.clone() })
    }

    pub(super) fn warnings(&self, file: &RightsFile) -> impl Iterator<Item = String> {
        self.leftovers.iter().filter_map(|leftover| leftover.warning(file))
    }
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
        let (line, _) = section.prefixes.iter().find(|(_, other)| other == prefix)?;
        let keys = match prefix.is_empty() {
            true => "`all-keys`".into(),
            false => format!("the prefix on line {line}"),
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
    /// The application's lines before the edit.
    earlier: &'a Section,
    gone: Vec<&'a Section>,
}

impl<'a> Heir<'a> {
    fn all(before: &'a RightsFile, edited: &'a RightsFile) -> Vec<Self> {
        let sections: BTreeMap<_, _> =
            edited.sections.iter().map(|section| (&*section.name, section)).collect();
        let mut heirs = Vec::new();
        for former in &before.sections {
            if let Some(section) = sections.get(&*former.name) {
                heirs.push(Self { section, earlier: former, gone: Vec::new() });
            } else if let Some(heir) = heirs.last_mut() {
                heir.gone.push(former);
            }
        }
        heirs.retain(|heir| !heir.gone.is_empty());
        heirs
    }

    /// The prefixes whose keys this application couldn't use before the edit.
    fn gained(&self) -> impl Iterator<Item = &str> {
        let earlier = self.earlier.rights();
        self.section.keys().filter(move |prefix| !earlier.allows(prefix.as_bytes()))
    }

    fn leftovers(&self) -> impl Iterator<Item = Leftover> {
        let owners = self.gone.iter().flat_map(|gone| gone.keys().map(|it| (it, &gone.name)));
        let owners: BTreeMap<_, _> = owners.collect();
        self.gained().filter_map(move |prefix| {
            let gone = (0..=prefix.len()).find_map(|size| owners.get(prefix.get(..size)?))?;
            let heir = self.section.name.clone();
            Some(Leftover { heir, gone: (*gone).clone(), prefix: prefix.into() })
        })
    }

    /// Whether only the `application` line of `gone` seems to be deleted: this application has
    /// gained one of its token lines or, if it had none, its keys.
    fn has_taken(&self, gone: &Section) -> bool {
        if gone.tokens.is_empty() {
            return gone.keys().all(|prefix| self.section.keys().any(|own| own == prefix))
                && self.gained().any(|own| gone.keys().any(|prefix| prefix == own));
        }

        // Both may have had the same line, as after one was copied from the other.
        let count = |of: &Section, line| of.tokens.iter().filter(|(_, own)| own == line).count();
        gone.tokens.iter().any(|(_, line)| count(self.section, line) > count(self.earlier, line))
    }
}
