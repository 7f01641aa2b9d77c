//! Chooses a single server's state directory, and what the server does if it finds no record of an
//! earlier run there.

use crate::config::{OnMissingState, Settings};
use crate::os::files::STATE_DIRECTORY_REFUSAL;
use crate::storage::default_place;
use crate::storage::directory::{IF_NOTHING_IS_HELD, Origin};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use ticketing_engine::limits::OLD_LEASES_WAIT_SECONDS;

/// The warning for a server that other machines can reach, and that forgets its locks on purpose.
const FORGETS_LOCKS: &str = "TICKETING_STATE_DIR: not set, so a restart forgets all locks, and a \
     key can then have two holders; set it to a persistent directory, but let `ticketing-server \
     drain` finish before you restart a running server";

#[derive(Debug, PartialEq, Eq)]
pub(super) struct StateChoice {
    pub(super) directory: Option<PathBuf>,
    pub(super) origin: Origin,
    pub(super) on_missing: OnMissingState,
}

impl StateChoice {
    /// The choice for a server that has no directory, and whose settings don't say what to do.
    pub(super) const WAIT: Self =
        Self { directory: None, origin: Origin::Setting, on_missing: OnMissingState::Wait };

    /// Follows the settings, and chooses what is safe where they are silent. It doesn't look at any
    /// file, so the default directory may turn out to be unusable.
    pub(super) fn of(settings: &Settings) -> Self {
        let directory = settings.state_dir.clone();
        let on_missing = match settings.on_missing_state {
            Some(chosen) => chosen,
            None if directory.is_some() => OnMissingState::Refuse,
            // No client can hold a lock from an earlier server at an address that is new.
            None if settings.listen.iter().all(|address| address.port() == 0) => {
                OnMissingState::Grant
            }
            None => return Self::in_default_directory(settings).unwrap_or(Self::WAIT),
        };
        Self { directory, origin: Origin::Setting, on_missing }
    }

    /// Only a server on loopback may use the default directory. A reboot can remove that directory,
    /// but it also ends all of that server's clients.
    fn in_default_directory(settings: &Settings) -> Option<Self> {
        let is_allowed = settings.open_address().is_none() && STATE_DIRECTORY_REFUSAL.is_none();
        let name = default_place::name_of(settings).filter(|_| is_allowed)?;
        let directory = Some(default_place::file(&format!("{name}.state")));
        Some(Self { directory, origin: Origin::Default, on_missing: OnMissingState::Grant })
    }

    pub(super) fn default_directory(&self) -> Option<&Path> {
        self.directory.as_deref().filter(|_| self.origin == Origin::Default)
    }

    /// Whether each start treats all keys as free.
    pub(super) fn forgets_locks(&self) -> bool {
        self.directory.is_none() && self.on_missing == OnMissingState::Grant
    }

    /// Returns a warning if a server that forgets its locks listens beyond loopback. That may be
    /// deliberate, so unlike [`Settings::warnings`] it doesn't appear in the status.
    pub(super) fn warning(&self, settings: &Settings) -> Option<&'static str> {
        let is_open = settings.open_address().is_some();
        (self.forgets_locks() && is_open && STATE_DIRECTORY_REFUSAL.is_none())
            .then_some(FORGETS_LOCKS)
    }
}

/// Says why a server doesn't use its default directory. It gives no remedy, because the first start
/// in a repaired directory would grant keys that are still held.
pub(super) fn describe_unusable(directory: &Path, error: &dyn Display) -> String {
    format!("cannot use {} {}: {error}", Origin::Default, directory.display())
}

/// What a server says if it waits because it has no record of an earlier run.
pub(super) fn describe_wait(settings: &Settings) -> String {
    let each_start =
        format!("nothing will be granted for {OLD_LEASES_WAIT_SECONDS} s after each start");
    let for_tests = "for a test, use `ticketing-server dev` or TICKETING_ON_MISSING_STATE=grant";

    if settings.on_missing_state.is_some() {
        "TICKETING_ON_MISSING_STATE: no record of an earlier run, so nothing will be granted until \
         the longest possible lease has expired"
            .into()
    } else if STATE_DIRECTORY_REFUSAL.is_some() {
        format!(
            "no record of an earlier run, so {each_start}. {IF_NOTHING_IS_HELD}, you can skip the \
             wait: {for_tests}"
        )
    } else {
        format!(
            "no record of an earlier run, so {each_start}; to keep the locks instead, stop the \
             server, mount a persistent disk, run `ticketing-server init --wait --state-dir PATH` \
             once, and set TICKETING_STATE_DIR to that path. {IF_NOTHING_IS_HELD}, you can leave \
             out --wait or, {for_tests}"
        )
    }
}
