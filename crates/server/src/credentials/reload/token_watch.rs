//! Reads the token files and the rights file again, and puts the result into force.

use super::Occasion;
use crate::config::Settings;
use crate::credentials::tokens::Tokens;
use crate::credentials::tokens::fault::Content;
use crate::credentials::tokens::roster::{Roster, TokenSettings};
use crate::credentials::{Current, ReadFile};
use crate::limits::CREDENTIAL_SETTLE_CHECK_COUNT_MAX;
use crate::log_targets;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use ticketing_auth::PeerTokens;
use tracing::{error, info, warn};

type Contents = BTreeMap<PathBuf, Content>;

pub(super) struct TokenWatch {
    settings: TokenSettings,
    /// What special files have given, such as the pipe in `--token-file <(command)`. They can only
    /// be read once.
    pipes: Contents,
    pub(super) in_force: Roster,
    /// The result of the last check if it still has to settle, and how many checks have waited.
    pending: Option<(Roster, u32)>,
    pub(super) tokens: Arc<Current<Tokens>>,
    pub(super) peer_tokens: Option<Arc<Current<PeerTokens>>>,
}

impl TokenWatch {
    /// Reads all tokens. A server must not start if the result has a fault.
    pub(super) fn open(settings: &Settings) -> Self {
        let settings = TokenSettings::new(settings);
        let first = |(_, path): (_, &Path)| (path.to_owned(), ReadFile::first(path).content);
        let mut contents: Contents = settings.files().map(first).collect();
        let in_force = reloaded(&Roster::default(), &settings, &mut contents);

        contents.retain(|path, _| !path.is_file() && settings.files().any(|(_, it)| it == path));
        Self {
            settings,
            pipes: contents,
            pending: None,
            tokens: Current::new(in_force.tokens.clone()),
            peer_tokens: in_force.peer_tokens().map(Current::new),
            in_force,
        }
    }

    pub(super) fn has_files(&self) -> bool {
        self.settings.files().next().is_some()
    }

    pub(super) fn check(&mut self, occasion: Occasion) {
        let is_requested = occasion == Occasion::Request;
        let pipes = self.settings.files().filter(|(_, path)| self.pipes.contains_key(*path));
        pipes.for_each(|(setting, _)| occasion.announce_pipe(setting));

        let next = reloaded(&self.in_force, &self.settings, &mut self.pipes.clone());
        let is_unchanged = next.is_equivalent(&self.in_force);
        let pending = self.pending.take();
        let check_count = pending.as_ref().map_or(1, |(_, count)| count + 1);
        let is_settled = pending.is_some_and(|(seen, _)| next.is_equivalent(&seen))
            || check_count == CREDENTIAL_SETTLE_CHECK_COUNT_MAX;
        if !(is_requested || is_unchanged || is_settled) {
            self.pending = Some((next, check_count));
            return;
        }

        self.tokens.set(next.tokens.clone());
        if let Some((current, tokens)) = self.peer_tokens.as_ref().zip(next.peer_tokens()) {
            current.set(tokens);
        }
        let before = std::mem::replace(&mut self.in_force, next);
        let has_news =
            (&before.faults, &before.warnings) != (&self.in_force.faults, &self.in_force.warnings);
        if is_requested || !is_unchanged || has_news {
            self.announce();
        }
    }

    /// Logs what is in force, and what is wrong with the files.
    pub(super) fn announce(&self) {
        for line in self.in_force.describe() {
            info!(target: log_targets::CREDENTIAL_FILES, "in use: {line}");
        }
        for warning in &self.in_force.warnings {
            warn!(target: log_targets::CREDENTIAL_FILES, "{warning}");
        }
        for fault in &self.in_force.faults {
            error!(
                target: log_targets::CREDENTIAL_FILES,
                "{fault}. {}; `status` counts the tokens in use",
                fault.consequence()
            );
        }
    }
}

/// Reads each file once, unless `contents` already has it.
fn reloaded(before: &Roster, settings: &TokenSettings, contents: &mut Contents) -> Roster {
    before.reloaded(settings, &mut |path| {
        contents.entry(path.to_owned()).or_insert_with(|| ReadFile::again(path).content).clone()
    })
}
