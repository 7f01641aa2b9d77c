//! Reloads token and certificate files on a separate thread, both periodically and on request.

mod certificate_watch;
pub(super) mod files;
mod token_watch;

use super::Current;
use super::tokens::Tokens;
use super::tokens::usage::Usage;
use crate::clock::unix_milliseconds;
use crate::log_targets;
use files::CredentialFiles;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;
use ticketing_engine::requests::access::logins::Login;
use tokio::sync::{Notify, oneshot};
use tokio::time;
use tracing::{error, info};

/// Why files are read again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// The operator requested a reload, so the files can be assumed to be completely written.
    Request,
    /// The regular check. It may come while files are being replaced one after another, so a change
    /// counts only if the next check finds the same tokens or certificates.
    Routine,
}

impl Occasion {
    /// Tells an operator who has asked for a reload that this setting is left out.
    fn announce_pipe(self, setting: &str) {
        if self == Self::Request {
            let reason = "cannot be reloaded, because it is a pipe";
            info!(target: log_targets::CREDENTIAL_FILES, "{setting}: {reason}");
        }
    }
}

/// Reloads the credential files on a dedicated thread, so that a hung disk blocks nothing else.
pub(crate) struct Reload {
    requested: Arc<Notify>,
    status: Arc<CredentialStatus>,
    /// Asks the thread for a check, and tells it where to answer. `None` if no file is in use.
    checks: Option<mpsc::Sender<(Occasion, oneshot::Sender<()>)>>,
}

/// What `ticketing-server status` shows about tokens and certificates.
pub(crate) struct CredentialStatus {
    /// The state of the files at the last check.
    files: Arc<Current<CredentialFacts>>,
    is_disk_hanging: AtomicBool,
    tokens: Arc<Current<Tokens>>,
    /// Warnings about the settings. They are fixed at startup.
    warnings: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CredentialFacts {
    /// Status lines in the form `name value`.
    pub(crate) lines: Vec<String>,
    pub(crate) faults: Vec<String>,
    pub(crate) warnings: Vec<String>,
    /// The name of each certificate's setting, with the certificate's expiry time.
    pub(crate) ends_unix_seconds: Vec<(&'static str, u64)>,
}

impl Reload {
    /// Logs a summary of the credentials, and starts the reader thread if there are files to watch.
    /// `warnings` are added to the status.
    ///
    /// # Errors
    /// If the system refuses another thread.
    pub(crate) fn start(mut files: CredentialFiles, warnings: Vec<String>) -> io::Result<Self> {
        files.announce(unix_seconds());
        let status = Arc::new(CredentialStatus {
            files: Current::new(files.facts(unix_seconds())),
            is_disk_hanging: AtomicBool::new(false),
            tokens: files.tokens(),
            warnings,
        });

        let mut reload =
            Self { requested: Arc::default(), status: Arc::clone(&status), checks: None };
        if !files.is_empty() {
            let (checks, asked) = mpsc::channel();
            reload.checks = Some(checks);
            thread::Builder::new().name("credentials".into()).spawn(move || {
                for (occasion, answer) in asked {
                    files.check(occasion, unix_seconds());
                    status.files.set(files.facts(unix_seconds()));
                    // Fails only while the server stops.
                    let _ = answer.send(());
                }
            })?;
        }
        Ok(reload)
    }

    pub(crate) fn status(&self) -> Arc<CredentialStatus> {
        Arc::clone(&self.status)
    }

    /// Returns a function that triggers a reload.
    pub(crate) fn request(&self) -> impl Fn() + Send + use<> {
        let requested = Arc::clone(&self.requested);
        move || requested.notify_one()
    }

    /// Asks the reader thread to check the files, after each `check_pause` and on request. A check
    /// that takes longer than `read_time_max` means that the disk hangs. Never returns.
    pub(crate) async fn run(self, check_pause: Duration, read_time_max: Duration) {
        let Self { requested, status, checks } = self;
        let Some(checks) = checks else {
            loop {
                requested.notified().await;
                info!(
                    target: log_targets::CREDENTIAL_RELOAD,
                    "nothing to reload: no token file or certificate is configured"
                );
            }
        };

        loop {
            let occasion = tokio::select! {
                () = requested.notified() => Occasion::Request,
                () = time::sleep(check_pause) => Occasion::Routine,
            };

            let (answer, mut checked) = oneshot::channel();
            // Sending can't fail, because the reader thread keeps running while this sender exists.
            let _ = checks.send((occasion, answer));
            if time::timeout(read_time_max, &mut checked).await.is_err() {
                error!(
                    target: log_targets::CREDENTIAL_RELOAD,
                    "the disk with the token and certificate files is not responding; what was \
                     read before stays in force"
                );
                status.is_disk_hanging.store(true, Ordering::Relaxed);
                let _ = checked.await;
                status.is_disk_hanging.store(false, Ordering::Relaxed);
                info!(
                    target: log_targets::CREDENTIAL_RELOAD,
                    "the disk with the token and certificate files is responding again"
                );
            }
        }
    }
}

fn unix_seconds() -> u64 {
    unix_milliseconds() / 1_000
}

impl CredentialStatus {
    pub(crate) fn facts(&self) -> CredentialFacts {
        let mut facts = Arc::unwrap_or_clone(self.files.get());
        facts.lines.extend(self.tokens.get().describe_operators());
        facts.warnings.extend_from_slice(&self.warnings);
        if self.is_disk_hanging.load(Ordering::Relaxed) {
            let fault = "the disk with the token and certificate files is not responding";
            facts.faults.push(fault.to_owned());
        }
        facts
    }

    /// Groups the connection counts in `logins` by application and token.
    pub(crate) fn usage(&self, logins: &[(Login, u32)]) -> Usage {
        Usage::new(&self.tokens.get(), logins)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{make_pipe, without_tokens};
    use super::super::tls::Loaded;
    use super::super::{Certificate, ReadFile, TlsError};
    use super::*;
    use std::fs;

    const FAST: Duration = Duration::from_millis(1);
    /// Much longer than any step takes, even on a busy machine.
    const PATIENCE: Duration = Duration::from_secs(30);

    async fn until(what: &str, condition: impl Fn() -> bool) {
        let holds = async {
            while !condition() {
                time::sleep(FAST).await;
            }
        };
        time::timeout(PATIENCE, holds).await.expect(what);
    }

    /// Reads the file that the first one names, which may take as long as on a disk that hangs.
    fn follow(files: &[ReadFile]) -> Result<Loaded<String>, TlsError> {
        let path = files[0].content.clone().expect("a file");
        let value = fs::read_to_string(String::from_utf8(path).expect("text")).expect("a file");
        Ok(Loaded::new(value, Certificate::lasting(0, u32::MAX.into())))
    }

    #[tokio::test]
    async fn a_hanging_disk_is_reported_and_changes_are_found_without_a_request() {
        let home = tempfile::tempdir().expect("a directory");
        let path = |name: &str| home.path().join(name).to_str().expect("text").to_owned();
        fs::write(path("one"), "one").expect("written");
        fs::write(path("file"), path("one")).expect("written");
        let mut files = without_tokens();
        let current = files.open("SETTING", &[path("file").as_ref()], follow).expect("a value");
        let reload = Reload::start(files, Vec::new()).expect("a thread");
        let status = reload.status();
        assert_eq!(status.facts().lines.len(), 1);

        // Opening a pipe without a writer takes as long as a disk that hangs.
        make_pipe(path("pipe").as_ref());
        fs::write(path("new"), path("pipe")).expect("written");
        fs::rename(path("new"), path("file")).expect("replaced");
        let running = tokio::spawn(reload.run(FAST, FAST));
        until("a report", || status.facts().faults.concat().contains("the disk")).await;
        assert_eq!(*current.get(), "one");

        let pipe = path("pipe");
        let writer = thread::spawn(move || fs::write(pipe, "two"));
        until("the new value", || *current.get() == "two").await;
        writer.join().expect("no panic").expect("the thread has read it");
        until("a good status", || status.facts().faults.is_empty()).await;
        running.abort();
    }
}
