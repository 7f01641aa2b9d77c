//! The value of `TICKETING_LOG_GRANTS`.

use super::values::{check_prefix, list_item, parse_switch};
use std::fmt;

const ALL_KEYS: &str = "all-keys";

/// The keys whose grants are logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedKeys(Vec<String>);

impl LoggedKeys {
    /// Parses prefixes that are separated by commas, or `all-keys`.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected key prefixes such as billing/,payroll/ or else all-keys. \
             To log no grants, remove this setting";

        let items: Vec<_> = text.split(',').map(list_item).collect();
        if items == [ALL_KEYS] {
            return Ok(Self(vec![String::new()]));
        }

        let prefixes = items.into_iter().map(|item| match item {
            "" => Err(format!("a prefix is empty; {EXPECTED}")),
            ALL_KEYS => Err(format!("{ALL_KEYS} must stand alone; remove it or the prefixes")),
            _ if parse_switch(item).is_ok() => Err(format!("this is not a switch; {EXPECTED}")),
            _ if item.contains(' ') => Err("a prefix contains a space; use commas".to_owned()),
            _ => check_prefix(item).map(|()| item.to_owned()),
        });
        prefixes.collect::<Result<_, _>>().map(Self)
    }

    /// The prefixes of the keys. The empty prefix stands for all keys.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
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
