//! Reloads the files of one TLS setting, and reports its certificate's expiry. A change is detected
//! by content, because a mounted secret may change without a new modification time.

use super::Occasion;
use crate::credentials::tls::Loaded;
use crate::credentials::{Certificate, Current, ReadFile, TlsError};
use crate::log_targets;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use ticketing_auth::visible_path;
use tracing::{error, info, warn};

/// Builds a value from a setting's files, which are passed in the same order as their paths.
type Load<T> = dyn Fn(&[ReadFile]) -> Result<Loaded<T>, TlsError> + Send;

/// A [`Watched`] with its value's type erased.
pub(super) trait Watch: Send {
    /// Re-reads the files. Returns whether a new value was loaded from them and applied in full.
    fn check(&mut self, occasion: Occasion, now_unix_seconds: u64) -> bool;
    fn state(&mut self) -> &mut CertificateState;
}

pub(super) struct Watched<T> {
    paths: Vec<PathBuf>,
    /// Whether one of the paths is a special file, such as the pipe in `--tls-key <(command)`. A
    /// pipe gives its content only once, so the setting is then never reloaded.
    is_pipe: bool,
    load: Box<Load<T>>,
    pub(super) current: Arc<Current<T>>,
    /// Hash of the content that was last loaded or permanently rejected, which routine checks skip.
    /// `None` if the next check should try again.
    last_used: Option<blake3::Hash>,
    /// Hash of the content at the last check.
    last_seen: blake3::Hash,
    state: CertificateState,
}

/// What operators are told about the files of a setting.
pub(super) struct CertificateState {
    pub(super) setting: &'static str,
    pub(super) certificate: Certificate,
    /// Why the files cannot be used. The previous value then stays in force.
    fault: Option<String>,
    /// How many of the certificate's expiry notices were already due at the last check.
    notice_count: usize,
}

impl<T> Watched<T> {
    pub(super) fn open(
        setting: &'static str,
        paths: &[&Path],
        load: Box<Load<T>>,
    ) -> Result<Self, TlsError> {
        let files = Vec::from_iter(paths.iter().map(|path| ReadFile::first(path)));
        let Loaded { value, certificate, .. } = load(&files)?;

        let hash = hash(&files);
        Ok(Self {
            paths: paths.iter().map(|path| (*path).to_owned()).collect(),
            is_pipe: paths.iter().any(|path| path.exists() && !path.is_file()),
            load,
            current: Current::new(value),
            last_used: Some(hash),
            last_seen: hash,
            state: CertificateState::new(setting, certificate),
        })
    }
}

impl<T: Send + Sync> Watch for Watched<T> {
    fn check(&mut self, occasion: Occasion, now_unix_seconds: u64) -> bool {
        if self.is_pipe {
            if occasion == Occasion::Request {
                info!(
                    target: log_targets::CREDENTIAL_FILES,
                    "{}: cannot be reloaded, because it is a pipe",
                    self.state.setting
                );
            }
            return false;
        }

        let files = Vec::from_iter(self.paths.iter().map(|path| ReadFile::again(path)));
        let hash = hash(&files);
        let is_settled = mem::replace(&mut self.last_seen, hash) == hash;
        if occasion == Occasion::Routine && (Some(hash) == self.last_used || !is_settled) {
            return false;
        }
        self.last_used = Some(hash);

        let setting = self.state.setting;
        let is_usable = self.state.certificate.refusal(now_unix_seconds).is_none();
        let fault = match (self.load)(&files) {
            Ok(Loaded { is_held_back: true, .. }) if is_usable => {
                // The current certificate may expire, so decide again at the next check.
                self.last_used = None;
                self.state.fault = None;
                return false;
            }
            Ok(Loaded { value, certificate, .. }) => {
                if let Some(fault) = certificate.refusal(now_unix_seconds)
                    && is_usable
                {
                    // The new certificate may become valid later, so retry at the next check.
                    self.last_used = None;
                    format!("{setting}: {}: {fault}", visible_path(&self.paths[0]))
                } else {
                    self.current.set(value);
                    self.state = CertificateState::new(setting, certificate);
                    return true;
                }
            }
            Err(error) => error.to_string(),
        };

        if occasion == Occasion::Request || self.state.fault.as_ref() != Some(&fault) {
            error!(
                target: log_targets::CREDENTIAL_FILES,
                "{fault}. What was read before stays in force"
            );
        }
        self.state.fault = Some(fault);
        false
    }

    fn state(&mut self) -> &mut CertificateState {
        &mut self.state
    }
}

impl CertificateState {
    const fn new(setting: &'static str, certificate: Certificate) -> Self {
        Self { setting, certificate, fault: None, notice_count: 0 }
    }

    pub(super) fn flaw(&self) -> Option<String> {
        self.certificate.flaw.as_ref().map(|flaw| format!("{}: {flaw}", self.setting))
    }

    pub(super) fn faults(&self, now_unix_seconds: u64) -> Vec<String> {
        let own = self.certificate.fault(now_unix_seconds);
        let own = own.map(|fault| format!("{}: {fault}", self.setting));
        self.fault.iter().cloned().chain(own).collect()
    }

    pub(super) fn describe(&self, now_unix_seconds: u64) -> String {
        format!("{} {}", self.setting, self.certificate.describe(now_unix_seconds))
    }

    pub(super) fn announce(&mut self, now_unix_seconds: u64) {
        info!(target: log_targets::CREDENTIAL_FILES, "in use: {}", self.describe(now_unix_seconds));
        if let Some(flaw) = self.flaw() {
            error!(target: log_targets::CREDENTIAL_FILES, "{flaw}");
        }
        self.announce_end(now_unix_seconds);
    }

    pub(super) fn announce_end(&mut self, now_unix_seconds: u64) {
        match self.end_notice(now_unix_seconds) {
            None => {}
            Some(Notice::Ended(facts)) => {
                error!(
                    target: log_targets::CREDENTIAL_FILES,
                    "a certificate has expired, so clients and peers may reject it; renew it: \
                     {facts}"
                );
            }
            Some(Notice::EndsSoon(facts)) => {
                warn!(
                    target: log_targets::CREDENTIAL_FILES,
                    "a certificate expires soon; renew it: {facts}"
                );
            }
        }
    }

    /// Returns a notice about the certificate's expiry if one has become due since the last call.
    fn end_notice(&mut self, now_unix_seconds: u64) -> Option<Notice> {
        let notice_count = self.certificate.notice_count(now_unix_seconds);
        if notice_count <= mem::replace(&mut self.notice_count, notice_count) {
            return None;
        }
        let has_ended = self.certificate.has_ended(now_unix_seconds);
        let facts = self.describe(now_unix_seconds);
        Some(if has_ended { Notice::Ended(facts) } else { Notice::EndsSoon(facts) })
    }
}

/// An expiry notice, with a description of the certificate.
#[derive(Debug)]
enum Notice {
    Ended(String),
    EndsSoon(String),
}

/// Hashes the files' contents, so that changes can be detected without another copy of the secrets.
fn hash(files: &[ReadFile]) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for file in files {
        let (kind, content) = match &file.content {
            Ok(content) => (b"+", content.as_slice()),
            Err(error) => (b"-", error.as_bytes()),
        };
        hasher.update(kind).update(blake3::hash(content).as_bytes());
    }
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::credentials::CredentialFiles;
    use crate::credentials::tests::{make_pipe, without_tokens};
    use Occasion::{Request, Routine};
    use std::fs;
    use std::os::unix::fs::symlink;

    /// A file of lines, and a value that is its first line. An empty file is an error.
    struct Watching {
        home: tempfile::TempDir,
        files: CredentialFiles,
        current: Arc<Current<String>>,
    }

    impl Watching {
        fn start(content: &str) -> Self {
            let home = tempfile::tempdir().expect("a directory");
            fs::write(home.path().join("file"), content).expect("written");
            let mut files = without_tokens();
            let load = |files: &[ReadFile]| {
                let bytes = files[0].content.clone().ok().filter(|bytes| !bytes.is_empty());
                let bytes =
                    bytes.ok_or_else(|| TlsError::new("SETTING", &files[0].path, &"", ""))?;
                Ok(Loaded::new(String::from_utf8(bytes).expect("text"), Certificate::lasting(0, 9)))
            };
            let current = files.open("SETTING", &[&home.path().join("file")], load).expect("read");
            Self { home, files, current }
        }

        fn write(&self, content: &str) {
            fs::write(self.home.path().join("file"), content).expect("written");
        }

        /// The value after a check, and whether a fault is shown.
        fn check(&mut self, occasion: Occasion) -> (String, bool) {
            self.files.check(occasion, 0);
            (self.current.get().to_string(), !self.files.faults(0).is_empty())
        }
    }

    #[test]
    fn a_request_counts_at_once_and_a_routine_check_when_the_content_stays() {
        let mut watching = Watching::start("one");
        watching.write("two");
        assert_eq!(watching.check(Request), ("two".into(), false));
        watching.write("three");
        assert_eq!(watching.check(Routine), ("two".into(), false));
        watching.write("four");
        assert_eq!(watching.check(Routine), ("two".into(), false), "still being written");
        assert_eq!(watching.check(Routine), ("four".into(), false));
    }

    #[test]
    fn a_file_that_cannot_be_used_changes_nothing_but_the_status() {
        let mut watching = Watching::start("one");
        watching.write("");
        assert_eq!(watching.check(Routine), ("one".into(), false));
        for _ in 0..3 {
            assert_eq!(watching.check(Routine), ("one".into(), true));
        }
        fs::remove_file(watching.home.path().join("file")).expect("there");
        assert_eq!(watching.check(Request), ("one".into(), true));
        // Also if the old content returns.
        watching.write("one");
        watching.check(Routine);
        assert_eq!(watching.check(Routine), ("one".into(), false));
    }

    #[test]
    fn a_pipe_in_place_of_the_file_does_not_block_later_checks() {
        let mut watching = Watching::start("one");
        let file = watching.home.path().join("file");
        fs::remove_file(&file).expect("there");
        make_pipe(&file);
        assert_eq!(watching.check(Request), ("one".into(), true));
        fs::remove_file(&file).expect("there");
        watching.write("two");
        assert_eq!(watching.check(Request), ("two".into(), false));
    }

    #[test]
    fn a_valid_certificate_is_replaced_only_by_one_whose_time_has_come() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let write = |start: u8, end: u8| fs::write(&file, [start, end]).expect("written");
        let load = |files: &[ReadFile]| {
            let Ok(&[start, end]) = files[0].content.as_deref() else { panic!("as written") };
            let facts = Certificate::lasting(start.into(), end.into());
            Ok(Loaded::new(end, facts))
        };
        write(0, 100);
        let mut files = without_tokens();
        let current = files.open("SETTING", &[file.path()], load).expect("read");
        let mut check = |occasion, now| {
            files.check(occasion, now);
            (*current.get(), !files.faults(now).is_empty())
        };
        write(0, 9);
        assert_eq!(check(Request, 10), (100, true), "it has ended");
        write(20, 200);
        assert_eq!(check(Request, 10), (100, true));
        assert_eq!(check(Routine, 19), (100, true));
        assert_eq!(check(Routine, 20), (200, false));
    }

    #[test]
    fn a_certificate_is_only_held_back_until_the_current_one_expires() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let load = |files: &[ReadFile]| {
            let Ok(&[end]) = files[0].content.as_deref() else { panic!("as written") };
            let facts = Certificate::lasting(0, end.into());
            Ok(Loaded { is_held_back: true, ..Loaded::new(end, facts) })
        };
        fs::write(&file, [100]).expect("written");
        let mut files = without_tokens();
        let current = files.open("SETTING", &[file.path()], load).expect("read");

        fs::write(&file, [200]).expect("written");
        for (occasion, now, end) in [(Request, 10, 100), (Routine, 99, 100), (Routine, 100, 200)] {
            files.check(occasion, now);
            assert_eq!(*current.get(), end, "at {now}");
        }
    }

    #[test]
    fn each_notice_of_a_certificates_end_is_given_once() {
        const DAY_SECONDS: u64 = 24 * 60 * 60;
        let end = 40 * DAY_SECONDS;
        let facts = Certificate::lasting(0, end);
        let mut state = CertificateState::new("SETTING", facts);
        assert!(state.faults(end - 1).is_empty());
        assert!(state.faults(end)[0].starts_with("SETTING: the certificate has expired"));
        let times = (0..50 * DAY_SECONDS).step_by(3_600);
        let notices: Vec<_> = times.filter_map(|now| state.end_notice(now)).collect();
        assert!(
            matches!(
                &notices[..],
                [
                    Notice::EndsSoon(first),
                    Notice::EndsSoon(second),
                    Notice::EndsSoon(third),
                    Notice::Ended(_),
                ] if first.contains("days_left=30 ")
                    && second.contains("days_left=7 ")
                    && third.contains("days_left=1 ")
            ),
            "{notices:?}"
        );
    }

    /// Mounted secrets are replaced in this way.
    #[test]
    fn a_replaced_link_is_a_change() {
        let mut watching = Watching::start("one");
        let home = watching.home.path().to_owned();
        let publish = |version: &str, content: &str| {
            fs::create_dir(home.join(version)).expect("a directory");
            fs::write(home.join(version).join("file"), content).expect("written");
            symlink(version, home.join("next")).expect("a link");
            fs::rename(home.join("next"), home.join("data")).expect("replaced");
        };
        publish("1", "one");
        fs::remove_file(home.join("file")).expect("there");
        symlink("data/file", home.join("file")).expect("a link");
        assert_eq!(watching.check(Routine), ("one".into(), false));
        publish("2", "two");
        watching.check(Routine);
        assert_eq!(watching.check(Routine), ("two".into(), false));
    }
}
