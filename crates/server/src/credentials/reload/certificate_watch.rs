//! Reloads the files of one TLS setting, and reports its certificate's expiry. A change is detected
//! by content, because a mounted secret may change without a new modification time.

use super::{CredentialFacts, Occasion};
use crate::credentials::tls::Loaded;
use crate::credentials::{Certificate, Current, ReadFile, TlsError};
use crate::log_targets;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use ticketing_auth::visible_path;
use tracing::{error, info, warn};

/// Builds a configuration from a setting's files, which are passed in the order of their paths.
/// Its value is a function that puts that configuration into force.
type Load = dyn Fn(&[ReadFile]) -> Result<Loaded<Box<dyn FnOnce()>>, TlsError> + Send;

pub(super) struct CertificateWatch {
    setting: &'static str,
    paths: Vec<PathBuf>,
    /// Whether one of the paths is a special file, such as the pipe in `--tls-key <(command)`. A
    /// pipe gives its content only once, so the setting is then never reloaded.
    is_pipe: bool,
    load: Box<Load>,
    /// Hash of the content that was last loaded or permanently rejected, which routine checks skip.
    /// `None` if the next check should try again.
    last_used: Option<blake3::Hash>,
    /// Hash of the content at the last check.
    last_seen: blake3::Hash,
    certificate: Certificate,
    /// Why the files cannot be used. The previous configuration then stays in force.
    fault: Option<String>,
    /// How many of the certificate's expiry notices were already due at the last check.
    notice_count: usize,
}

impl CertificateWatch {
    /// Also returns the configuration, which the watch keeps up to date.
    pub(super) fn open<T: Send + Sync + 'static>(
        setting: &'static str,
        paths: &[&Path],
        load: impl Fn(&[ReadFile]) -> Result<Loaded<T>, TlsError> + Send + 'static,
    ) -> Result<(Self, Arc<Current<T>>), TlsError> {
        let files = Vec::from_iter(paths.iter().map(|path| ReadFile::first(path)));
        let Loaded { value, certificate, .. } = load(&files)?;

        let current = Current::new(value);
        let in_force = Arc::clone(&current);
        let load: Box<Load> = Box::new(move |files| {
            let Loaded { value, certificate, is_held_back } = load(files)?;
            let in_force = Arc::clone(&in_force);
            Ok(Loaded { value: Box::new(move || in_force.set(value)), certificate, is_held_back })
        });

        let watch = Self {
            setting,
            paths: paths.iter().map(|path| (*path).to_owned()).collect(),
            is_pipe: paths.iter().any(|path| path.exists() && !path.is_file()),
            load,
            last_used: Some(hash(&files)),
            last_seen: hash(&files),
            certificate,
            fault: None,
            notice_count: 0,
        };
        Ok((watch, current))
    }

    /// Re-reads the files, and puts their configuration into force if it is usable.
    pub(super) fn check(&mut self, occasion: Occasion, now_unix_seconds: u64) {
        let setting = self.setting;
        if self.is_pipe {
            return occasion.announce_pipe(setting);
        }

        let files = Vec::from_iter(self.paths.iter().map(|path| ReadFile::again(path)));
        let hash = hash(&files);
        let is_settled = mem::replace(&mut self.last_seen, hash) == hash;
        if occasion == Occasion::Routine && (Some(hash) == self.last_used || !is_settled) {
            return;
        }
        self.last_used = Some(hash);

        let earlier_fault = self.fault.take();
        let is_usable = self.certificate.refusal(now_unix_seconds).is_none();
        match (self.load)(&files) {
            // The current certificate may expire, so decide again at the next check.
            Ok(Loaded { is_held_back: true, .. }) if is_usable => self.last_used = None,
            Ok(Loaded { ref certificate, .. })
                if is_usable && let Some(fault) = certificate.refusal(now_unix_seconds) =>
            {
                // The new certificate may become valid later, so retry at the next check.
                self.last_used = None;
                self.fault = Some(format!("{setting}: {}: {fault}", visible_path(&self.paths[0])));
            }
            Ok(Loaded { value: put_into_force, certificate, .. }) => {
                put_into_force();
                self.certificate = certificate;
                self.notice_count = 0;
                self.announce(now_unix_seconds);
            }
            Err(error) => self.fault = Some(error.to_string()),
        }

        let is_news = occasion == Occasion::Request || self.fault != earlier_fault;
        if let Some(fault) = self.fault.as_ref().filter(|_| is_news) {
            error!(
                target: log_targets::CREDENTIAL_FILES,
                "{fault}. What was read before stays in force"
            );
        }
    }

    pub(super) fn add_facts(&self, facts: &mut CredentialFacts, now_unix_seconds: u64) {
        let own = self.certificate.fault(now_unix_seconds);
        let own = own.map(|fault| format!("{}: {fault}", self.setting));
        facts.faults.extend(self.fault.iter().cloned().chain(own));
        facts.lines.push(self.describe(now_unix_seconds));
        facts.ends_unix_seconds.push((self.setting, self.certificate.end_unix_seconds));
    }

    /// Why other nodes will reject the certificate, if they will.
    pub(super) fn flaw(&self) -> Option<String> {
        self.certificate.flaw.as_ref().map(|flaw| format!("{}: {flaw}", self.setting))
    }

    fn describe(&self, now_unix_seconds: u64) -> String {
        format!("{} {}", self.setting, self.certificate.describe(now_unix_seconds))
    }

    pub(super) fn announce(&mut self, now_unix_seconds: u64) {
        info!(target: log_targets::CREDENTIAL_FILES, "in use: {}", self.describe(now_unix_seconds));
        if let Some(flaw) = self.flaw() {
            error!(target: log_targets::CREDENTIAL_FILES, "{flaw}");
        }
        self.announce_end(now_unix_seconds);
    }

    /// Logs a notice about the certificate's expiry if one has become due since the last call.
    pub(super) fn announce_end(&mut self, now_unix_seconds: u64) {
        let Some(notice) = self.take_notice(now_unix_seconds) else { return };
        if self.certificate.has_ended(now_unix_seconds) {
            error!(target: log_targets::CREDENTIAL_FILES, "{notice}");
        } else {
            warn!(target: log_targets::CREDENTIAL_FILES, "{notice}");
        }
    }

    fn take_notice(&mut self, now_unix_seconds: u64) -> Option<String> {
        let notice_count = self.certificate.notice_count(now_unix_seconds);
        if notice_count <= mem::replace(&mut self.notice_count, notice_count) {
            return None;
        }

        let state = if self.certificate.has_ended(now_unix_seconds) {
            "has expired, so clients and peers may reject it"
        } else {
            "expires soon"
        };
        Some(format!("a certificate {state}; renew it: {}", self.describe(now_unix_seconds)))
    }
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
            (self.current.get().to_string(), !self.files.facts(0).faults.is_empty())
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
            (*current.get(), !files.facts(now).faults.is_empty())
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
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut files = without_tokens();
        let load = move |_: &[ReadFile]| Ok(Loaded::new((), Certificate::lasting(0, end)));
        files.open("SETTING", &[file.path()], load).expect("read");
        assert!(files.facts(end - 1).faults.is_empty());
        assert!(files.facts(end).faults[0].starts_with("SETTING: the certificate has expired"));

        let hours = (0..50 * DAY_SECONDS).step_by(3_600);
        let notices =
            Vec::from_iter(hours.filter_map(|now| files.certificates[0].take_notice(now)));
        let expected = [("soon", 30), ("soon", 7), ("soon", 1), ("has expired", 0)];
        assert_eq!(notices.len(), expected.len(), "{notices:?}");
        for (line, (words, days)) in notices.iter().zip(expected) {
            assert!(line.contains(words) && line.contains(&format!("days_left={days} ")), "{line}");
        }

        files.open("OTHER", &[file.path()], load).expect("read");
        files.check(Routine, end);
        assert_eq!(files.certificates[1].take_notice(end), None, "the check has given it");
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
