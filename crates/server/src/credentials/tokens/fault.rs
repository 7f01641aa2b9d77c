//! Why a token file or the rights file can't be used, and what that means for a start or a reload.

use super::Role;
use ticketing_auth::{decode, trimmed_lines};

/// The bytes of a file, or why it can't be read.
pub(crate) type Content = Result<Vec<u8>, String>;

/// Something that is wrong with the tokens or the rights. Any fault prevents a start.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{text}")]
pub struct Fault {
    pub(super) kind: FaultKind,
    pub(crate) text: String,
    /// The role whose token file can't be used. `None` for any other fault.
    pub(super) role: Option<Role>,
    /// Whether a reload has kept everything that the file gave before.
    pub(super) is_ignored: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultKind {
    /// The file has a line that is refused, or a variable has a token that is.
    Mistake,
    OnlyComments,
    Empty,
    /// The file is missing or can't be read.
    Unreadable,
}

impl Fault {
    pub(super) const fn mistake(text: String) -> Self {
        Self { kind: FaultKind::Mistake, text, role: None, is_ignored: false }
    }

    /// What a reload has done about the fault.
    pub(crate) const fn consequence(&self) -> &'static str {
        match self.is_ignored {
            true => "What was read before stays in force",
            false => {
                "The file adds nothing new, and whatever it no longer lists has stopped working"
            }
        }
    }

    /// Whether only an edit can help. The other faults may just last until a disk is mounted or a
    /// secret is delivered.
    pub(crate) fn is_mistake(&self) -> bool {
        self.kind == FaultKind::Mistake
    }
}

impl FaultKind {
    /// The kind of fault of a file that can't be used.
    pub(super) fn of(content: &Content) -> Self {
        let Ok(bytes) = content else { return Self::Unreadable };
        let Ok(text) = decode(bytes) else { return Self::Mistake };

        let lines = || trimmed_lines(&text).filter(|line| !line.is_empty());
        if lines().next().is_none() {
            Self::Empty
        } else if lines().all(|line| line.starts_with('#')) {
            Self::OnlyComments
        } else {
            Self::Mistake
        }
    }
}
