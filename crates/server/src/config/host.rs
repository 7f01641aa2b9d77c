//! Parses and validates the hosts in `--cluster-slots`, `--slots` and `--hosts`.

use super::values::list_item;
use rustls::pki_types::ServerName;
use std::net::{IpAddr, Ipv6Addr};
use ticketing_auth::excerpt;

/// A host name or an IP address, normalised for use in a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Host(String);

impl Host {
    /// Parses the distinct hosts in one list item, which consists of addresses separated by `/`. An
    /// empty item has no hosts.
    ///
    /// # Errors
    /// If a host is malformed, so that clients couldn't resolve it or match it against a
    /// certificate.
    pub(crate) fn all_of(item: &str) -> Result<Vec<Self>, String> {
        let item = list_item(item);
        if item.is_empty() {
            return Ok(Vec::new());
        }
        if item.contains("://") {
            return Err("this is a URL; expected only HOST or HOST:PORT".into());
        }
        let is_address = |word: &&str| word.contains(char::is_alphanumeric);
        let has_several =
            |part: &str| part.split([' ', '\t', '\n', ';']).filter(is_address).count() > 1;
        if item.split('/').any(has_several) && !item.contains(['@', '$', '{']) {
            let separator = if item.contains(';') { "a semicolon" } else { "a space" };
            return Err(format!(
                "\"{}\" contains {separator}; separate the addresses with commas",
                excerpt(item)
            ));
        }

        let mut hosts = Vec::new();
        for address in item.split('/') {
            let host = Self::of_address(address.trim())?;
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        Ok(hosts)
    }

    /// Reads `HOST` or `HOST:PORT`.
    fn of_address(address: &str) -> Result<Self, String> {
        // Keep the text before `@` out of the message, because it may contain a password.
        if let Some((_, rest)) = address.rsplit_once('@') {
            return Err(format!("\"…@{}\" contains a user name; use only the host", excerpt(rest)));
        }

        let host = match address.rsplit_once(':') {
            Some((host, port)) if address.parse::<Ipv6Addr>().is_err() => {
                port.parse::<u16>().map_or(address, |_| host)
            }
            _ => address,
        };
        let bare = bracketed(host).or(host.strip_suffix('.')).unwrap_or(host).to_ascii_lowercase();
        match ServerName::try_from(bare.as_str()) {
            Ok(_) => Ok(Self(bare)),
            Err(_) => Err(format!(
                "\"{}\" {}; expected an ASCII host name or an IP address",
                excerpt(address),
                cause(host)
            )),
        }
    }

    /// Whether the host is a non-loopback IP address, which would change if the node moved to
    /// another machine.
    pub(crate) fn is_fixed_to_machine(&self) -> bool {
        self.0.parse::<IpAddr>().is_ok_and(|address| !address.is_loopback())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// Extracts the IPv6 address from `[ADDRESS]` or `[ADDRESS%SCOPE_ID]`.
fn bracketed(host: &str) -> Option<&str> {
    let inner = host.strip_prefix('[')?.strip_suffix(']')?;
    let scoped = inner.split_once('%').filter(|(_, scope)| scope.parse::<u32>().is_ok());
    let address = scoped.map_or(inner, |(address, _)| address);
    address.parse::<Ipv6Addr>().is_ok().then_some(address)
}

/// Explains why `host` is invalid, for an error message.
fn cause(host: &str) -> String {
    let is_plain = |each: &char| each.is_ascii_alphanumeric() || "-._".contains(*each);
    match host.chars().find(|each| !is_plain(each)) {
        _ if host.is_empty() => "has no host".into(),
        Some('$' | '%' | '{' | '<') => "contains an unexpanded variable or placeholder".into(),
        Some('[') => {
            "has an invalid IPv6 address in brackets, or an invalid port after them".into()
        }
        Some(':') => "has an invalid port (must be 1 to 65535)".into(),
        Some(';') => "contains a semicolon instead of a comma".into(),
        Some(' ') => "contains a space".into(),
        Some(other) => format!("contains the character {}", excerpt(&other.to_string())),
        None if !host.contains(char::is_alphabetic) => "is malformed".into(),
        None => {
            "has a part that is empty, is too long, or starts or ends with a hyphen, or its last \
             part is a number"
                .into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_read_from_any_form_of_an_address() {
        for (item, host) in [
            (" A.Example.:5225", "a.example"),
            ("'node_1 / node_1:2\u{a0}", "node_1"),
            ("10.0.0.1:1", "10.0.0.1"),
            ("[2001:db8::1]:5225", "2001:db8::1"),
            ("[::1]", "::1"),
            ("[fe80::1%3]:5225", "fe80::1"),
            ("2001:db8::1", "2001:db8::1"),
        ] {
            assert_eq!(Host::all_of(item), Ok(vec![Host(host.into())]));
        }
    }

    #[test]
    fn what_is_no_host_is_refused_with_the_cause() {
        for (item, cause) in [
            ("root:secret@a:5225", "\"…@a:5225\" contains a user name"),
            ("tcp://secret@a:5225", "is a URL"),
            ("$NODE_A:5225", "unexpanded variable"),
            ("{{node}}:5225", "or placeholder"),
            ("node a:5225", "contains a space"),
            ("a;b:5225", "contains a semicolon"),
            ("a:1 b:1 c:1", "a space; separate the addresses with commas"),
            ("a:1/a:2;b:1/b:2", "a semicolon; separate the addresses with commas"),
            ("[::1]:1 [::1]:2", "separate the addresses with commas"),
            ("a:1/", "has no host"),
            ("a:65536", "invalid port (must"),
            ("[a]:1", "invalid IPv6 address"),
            ("*.example", "contains the character *"),
            ("a\u{200b}b:1", r"contains the character \u{200b}"),
            ("10.0.0.256:1", "is malformed"),
            ("a..b:1", "has a part that is empty"),
            (&"a".repeat(100_000), "… (100000 bytes)\" has a part"),
        ] {
            let error = Host::all_of(item).expect_err(cause);
            assert!(error.contains(cause) && !error.contains("secret"), "{error}");
        }
    }
}
