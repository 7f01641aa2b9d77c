//! The value of `TICKETING_LOG_GRANTS`.

use super::values::{check_prefix, list_item, parse_switch, resembles_all_keys};
use std::{fmt, fs};
use ticketing_auth::excerpt;

const ALL_KEYS: &str = "all-keys";

/// The keys whose grants are logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LoggedKeys(Vec<String>);

impl LoggedKeys {
    /// Parses prefixes that are separated by commas, or `all-keys`.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected key prefixes such as billing/,payroll/ or else all-keys. \
             To log no grants, remove this setting";

        let items: Vec<_> = text.split(',').map(list_item).collect();
        if items == [ALL_KEYS] {
            return Ok(Self(vec![String::new()]));
        }
        if matches!(items[..], [only] if parse_switch(only).is_ok()) {
            return Err(format!("this is not a switch; {EXPECTED}"));
        }

        let prefixes = items.into_iter().map(|item| match item {
            "" => Err(format!("a prefix is empty; {EXPECTED}")),
            ALL_KEYS => Err(format!("{ALL_KEYS} must stand alone; remove it or the prefixes")),
            _ if item.contains(' ') => Err("a prefix contains a space; use commas".to_owned()),
            _ => check_prefix(&format!("the prefix {}", excerpt(item)), item).map(|()| item.into()),
        });
        prefixes.collect::<Result<_, _>>().map(Self)
    }

    /// The prefixes of the keys. The empty prefix stands for all keys.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Warns if the value was probably not meant as a list of prefixes. The warning quotes none of
    /// them, because every operator can read it in the status.
    pub(super) fn warning(&self) -> Option<String> {
        let (mistake, remedy) = if self.prefixes().any(resembles_all_keys) {
            ("a prefix looks like a misspelling of `all-keys`", "to log every key, use `all-keys`")
        } else if self.prefixes().any(|prefix| prefix.contains(';')) {
            ("a prefix contains a semicolon", "separate prefixes with commas")
        } else if self.is_in_brackets() {
            ("the value looks like a list in brackets", "use the form billing/,payroll/")
        } else if matches!(&self.0[..], [only] if is_file(only)) {
            (
                "the value looks like a file",
                "grants go to the server's log, so set it to key prefixes or `all-keys`",
            )
        } else {
            return None;
        };
        Some(format!("{mistake}, but it will be matched literally against keys; {remedy}"))
    }

    /// Whether this is a JSON or YAML list, and not prefixes such as `[eu],[us]`.
    fn is_in_brackets(&self) -> bool {
        let list = self.0.join(",");
        let inner = list.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        inner.is_some_and(|inner| !inner.contains(']') && !inner.chars().all(char::is_alphanumeric))
    }
}

/// Whether a prefix is probably a file to write the log to, or to read prefixes from. A leading
/// slash is not enough, because keys such as `/locks/a` are common.
fn is_file(prefix: &str) -> bool {
    let is_log = prefix.ends_with(".log") || prefix.starts_with("/var/log/");
    let is_path = ["/", "./", "../", "~/"].iter().any(|start| prefix.starts_with(start));
    let is_text = [".json", ".jsonl", ".txt"].iter().any(|end| prefix.ends_with(end));
    is_log || is_path && (is_text || fs::metadata(prefix).is_ok_and(|found| !found.is_dir()))
}

impl fmt::Display for LoggedKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = self.0.join(",");
        f.write_str(if list.is_empty() { ALL_KEYS } else { &list })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_read_as_people_and_env_files_write_it() {
        for (text, shown) in [
            ("all-keys", "all-keys"),
            ("\"all-keys\"\r", "all-keys"),
            ("billing/,order-", "billing/,order-"),
            ("no,se", "no,se"),
            ("0,1", "0,1"),
            ("'billing/ , order-'", "billing/,order-"),
        ] {
            assert_eq!(LoggedKeys::parse(text).expect(text).to_string(), shown);
        }
    }

    #[test]
    fn values_that_would_silently_log_the_wrong_keys_are_refused() {
        for (text, words) in [
            ("", "is empty"),
            ("billing/,", "is empty"),
            ("all-keys,billing/", "must stand alone"),
            ("true", "not a switch"),
            ("OFF", "not a switch"),
            ("billing/*", "wildcards"),
            ("billing/ payroll/", "use commas"),
            (&"x".repeat(129), "longer than"),
        ] {
            let error = LoggedKeys::parse(text).expect_err(text);
            assert!(error.contains(words), "{text}: {error}");
        }
    }
}
