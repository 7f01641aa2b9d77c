//! Reloads token and certificate files on a separate thread, both periodically and on request.

mod certificate_watch;
pub(super) mod files;
mod token_watch;

use super::Current;
use super::tokens::Tokens;
use super::tokens::usage::Usage;
use crate::clock::unix_milliseconds;
use crate::limits::{CREDENTIAL_CHECK_PAUSE, CREDENTIAL_READ_TIME_MAX};
use crate::log_targets;
use files::CredentialFiles;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::Duration;
use ticketing_engine::requests::access::logins::Login;
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time;
use tracing::{error, info};

/// The reload timing used outside tests.
pub(crate) const PACE: Pace =
    Pace { check_pause: CREDENTIAL_CHECK_PAUSE, read_time_max: CREDENTIAL_READ_TIME_MAX };

/// Why files are read again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// The operator requested a reload, so the files can be assumed to be completely written.
    Request,
    /// The regular check. It may come while files are being replaced one after another, so a change
    /// counts only if the next check finds the same tokens or certificates.
    Routine,
}

/// How often files are checked, and how long a check may take before the disk is reported as hung.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) check_pause: Duration,
    pub(crate) read_time_max: Duration,
}

/// Reloads the credential files on a dedicated thread, so that a hung disk blocks nothing else.
pub(crate) struct Reload {
    requested: Arc<Notify>,
    status: Arc<CredentialStatus>,
    /// `None` if no file is in use.
    reader: Option<Reader>,
}

/// The channels to and from the thread that reads the files.
struct Reader {
    occasions: mpsc::Sender<Occasion>,
    /// Gets a message after each check.
    checked: UnboundedReceiver<()>,
}

/// What `ticketing-server status` shows about tokens and certificates.
pub(crate) struct CredentialStatus {
    state: Mutex<ReloadState>,
    tokens: Arc<Current<Tokens>>,
    /// Warnings about the settings. They are fixed at startup.
    warnings: Vec<String>,
}

#[derive(Debug, Default)]
struct ReloadState {
    /// The state of the files at the last check.
    files: CredentialFacts,
    is_disk_hanging: bool,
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
        let tokens = files.tokens();
        let status = Arc::new(CredentialStatus { tokens, warnings, state: Mutex::default() });
        files.announce(unix_seconds());
        status.update(&mut files, unix_seconds());

        let reader = match files.is_empty() {
            true => None,
            false => Some(Reader::start(files, Arc::clone(&status))?),
        };
        Ok(Self { requested: Arc::default(), status, reader })
    }

    pub(crate) fn status(&self) -> Arc<CredentialStatus> {
        Arc::clone(&self.status)
    }

    /// Returns a function that triggers a reload.
    pub(crate) fn request(&self) -> impl Fn() + Send + use<> {
        let requested = Arc::clone(&self.requested);
        move || requested.notify_one()
    }

    /// Asks the reader thread to check the files, periodically and on request. Never returns.
    pub(crate) async fn run(self, pace: Pace) {
        let Self { requested, status, reader } = self;
        let Some(mut reader) = reader else {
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
                () = time::sleep(pace.check_pause) => Occasion::Routine,
            };

            // Sending can't fail, because the reader thread keeps running while this sender exists.
            let _ = reader.occasions.send(occasion);
            if time::timeout(pace.read_time_max, reader.checked.recv()).await.is_err() {
                error!(
                    target: log_targets::CREDENTIAL_RELOAD,
                    "the disk with the token and certificate files is not responding; what was \
                     read before stays in force"
                );
                status.lock().is_disk_hanging = true;
                reader.checked.recv().await;
                status.lock().is_disk_hanging = false;
                info!(
                    target: log_targets::CREDENTIAL_RELOAD,
                    "the disk with the token and certificate files is responding again"
                );
            }
        }
    }
}

impl Reader {
    fn start(mut files: CredentialFiles, status: Arc<CredentialStatus>) -> io::Result<Self> {
        let (occasions, asked) = mpsc::channel();
        let (answers, checked) = unbounded_channel();
        thread::Builder::new().name("credentials".into()).spawn(move || {
            for occasion in asked {
                files.check(occasion, unix_seconds());
                status.update(&mut files, unix_seconds());
                // Fails only while the server stops.
                let _ = answers.send(());
            }
        })?;
        Ok(Self { occasions, checked })
    }
}

fn unix_seconds() -> u64 {
    unix_milliseconds() / 1_000
}

impl CredentialStatus {
    pub(crate) fn facts(&self) -> CredentialFacts {
        let ReloadState { files, is_disk_hanging } = &*self.lock();
        let mut facts = files.clone();
        facts.warnings.extend_from_slice(&self.warnings);
        if *is_disk_hanging {
            let fault = "the disk with the token and certificate files is not responding";
            facts.faults.push(fault.to_owned());
        }
        facts
    }

    /// Groups the connection counts in `logins` by application and token.
    pub(crate) fn usage(&self, logins: &[(Login, u32)]) -> Usage {
        Usage::new(&self.tokens.get(), logins)
    }

    fn update(&self, files: &mut CredentialFiles, now_unix_seconds: u64) {
        let mut lines = files.describe(now_unix_seconds);
        lines.extend(self.tokens.get().describe_operators());

        let facts = CredentialFacts {
            lines,
            faults: files.faults(now_unix_seconds),
            warnings: files.warnings(),
            ends_unix_seconds: files.ends_unix_seconds(),
        };
        self.lock().files = facts;
    }

    fn lock(&self) -> MutexGuard<'_, ReloadState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{make_pipe, without_tokens};
    use super::super::tls::Loaded;
    use super::super::{Certificate, ReadFile, TlsError};
    use super::*;
    use std::fs;

    const FAST: Pace =
        Pace { check_pause: Duration::from_millis(1), read_time_max: Duration::from_millis(1) };
    /// Much longer than any step takes, even on a busy machine.
    const PATIENCE: Duration = Duration::from_secs(30);

    async fn until(what: &str, condition: impl Fn() -> bool) {
        let holds = async {
            while !condition() {
                time::sleep(FAST.check_pause).await;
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
        let running = tokio::spawn(reload.run(FAST));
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
