//! Parses `ticketing://[TOKEN@]HOST[:PORT][,…][?…]`. Error messages never quote the URL, because a
//! misplaced token could be in any part of it.

use crate::config::address::Address;
use crate::config::settings::{Settings, TokenSource};
use crate::config::tls::Tls;
use crate::limits::SETTING_SIZE_BYTES_MAX;
use rustls::pki_types::ServerName;
use std::net::Ipv6Addr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use ticketing_auth::{bare, is_blank};

const PARAMETERS: [&str; 4] = ["fingerprint", "token_file", "ca", "server_name"];
const CURLY_QUOTES: RangeInclusive<char> = '\u{2018}'..='\u{201f}';
const NO_SCHEME: &str = "must begin with ticketing://, or with ticketings:// for TLS";
const UNESCAPED: &str =
    "contains a #, a space or a control character; escape them as %23, %20 and so on";
const PATH: &str = "must not contain a path; remove the path, or escape any / in the token as %2F";
const UNKNOWN_PARAMETER: &str = "unknown parameter; expected fingerprint, token_file, ca or \
                                 server_name. A token goes before @, with any ? escaped as %3F";
const HOST: &str = "a host is empty or invalid; expected an IP address, or a host name made of \
                    letters, digits, dots, hyphens and underscores";
const BRACKETS: &str =
    "an IPv6 address must be in brackets, as in [::1]:5225, and other hosts must not be";
const SEMICOLON: &str = "the host list contains a semicolon; separate hosts with commas";
const PORT: &str = "a port is not a number from 1 to 65535; correct it, or omit it to use 5225";

/// The parts of a URL, as they are written.
struct Parts<'a> {
    scheme: &'a str,
    has_tls: bool,
    token: Option<&'a str>,
    hosts: &'a str,
    /// Everything after the hosts: the path and the query.
    tail: &'a str,
}

impl<'a> Parts<'a> {
    fn of(url: &'a str) -> Result<Self, &'static str> {
        let (scheme, rest) = bare(url).split_once("://").ok_or(NO_SCHEME)?;
        let has_tls = scheme.eq_ignore_ascii_case("ticketings");
        if !has_tls && !scheme.eq_ignore_ascii_case("ticketing") {
            return Err(NO_SCHEME);
        }
        if rest.contains(|one: char| one == '#' || one == ' ' || one.is_control()) {
            return Err(UNESCAPED);
        }
        let (authority, tail) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (token, hosts) = authority.rsplit_once('@').unzip();
        Ok(Self { scheme, has_tls, token, hosts: hosts.unwrap_or(authority), tail })
    }
}

/// Returns the URL without its token, or `None` unless the text is a URL with a token. The CLI uses
/// this to hide the token from the command that it runs.
#[doc(hidden)]
pub fn url_without_token(url: &str) -> Option<String> {
    let Parts { scheme, token, hosts, tail, .. } = Parts::of(url).ok()?;
    token.map(|_| format!("{scheme}://{hosts}{tail}"))
}

/// Returns the `token_file` and `ca` paths of a valid URL, so that the CLI can warn about problems
/// with them.
#[doc(hidden)]
pub fn url_paths(url: &str) -> (Option<PathBuf>, Option<PathBuf>) {
    let Settings { token, tls, .. } = parse(url).unwrap_or_default();
    (
        if let Some(TokenSource::File(path)) = token { Some(path) } else { None },
        if let Some(Tls::CaFile(path)) = tls { Some(path) } else { None },
    )
}

/// Rejects a URL or an environment variable that is too long to be worth parsing.
pub(crate) fn check_size(size_bytes: usize) -> Result<(), String> {
    if size_bytes > SETTING_SIZE_BYTES_MAX {
        let size = SETTING_SIZE_BYTES_MAX;
        return Err(format!("the value is longer than {size} bytes; check how it is being set"));
    }
    Ok(())
}

/// Parses a URL into settings, which always include addresses and a TLS mode.
pub(crate) fn parse(url: &str) -> Result<Settings, String> {
    check_size(url.len())?;
    let is_odd = |one: &char| is_blank(*one) || CURLY_QUOTES.contains(one);
    settings(url).map_err(|fault| match bare(url).chars().find(is_odd).map(u32::from) {
        Some(code) => format!(
            "{fault}; it has the character U+{code:04X}, which may come from pasting: remove it"
        ),
        None => fault,
    })
}

fn settings(url: &str) -> Result<Settings, String> {
    let parts = Parts::of(url)?;
    let (path, query) = parts.tail.split_once('?').unwrap_or((parts.tail, ""));
    if !matches!(path, "" | "/") {
        return Err(PATH.into());
    }

    let token = parts.token.map(token).transpose()?;
    if parts.hosts.contains(';') {
        return Err(SEMICOLON.into());
    }
    let addresses = parts.hosts.split(',').map(address).collect::<Result<Vec<_>, _>>()?;
    if !matches!(addresses.len(), 1 | 3 | 5) {
        let count = addresses.len();
        return Err(format!(
            "found {count} hosts; expected 1 for a single server, or 3 or 5 for a cluster"
        ));
    }

    let [fingerprint, token_file, ca, tls_server_name] = parameters(query)?;
    if !parts.has_tls && (ca.is_some() || tls_server_name.is_some()) {
        return Err("ca and server_name need TLS; start the URL with ticketings://".into());
    }
    if token.is_some() && token_file.is_some() {
        return Err("contains both a token and token_file; remove one of them".into());
    }
    let tls_server_name = tls_server_name.map(|name| bare(&name).to_owned());
    if tls_server_name.as_deref().is_some_and(|name| ServerName::try_from(name).is_err()) {
        return Err("server_name must be a host name or IP address".into());
    }

    let fingerprint = fingerprint.map(|digits| digits.parse()).transpose();
    let without_ca = if parts.has_tls { Tls::SystemRoots } else { Tls::Off };
    Ok(Settings {
        addresses: addresses.into_iter().map(Ok).collect(),
        fingerprint: fingerprint.map_err(
            |_| "fingerprint must be 64 hexadecimal digits, as printed by the server at startup",
        )?,
        token: token.or(token_file.map(|path| TokenSource::File(path.into()))),
        tls: Some(ca.map_or(without_ca, |path| Tls::CaFile(path.into()))),
        tls_server_name,
    })
}

fn token(text: &str) -> Result<TokenSource, String> {
    if text.is_empty() {
        return Err("the token before the @ is empty; add the token, or remove the @".into());
    }
    match TokenSource::value(decode("the token", text)?.as_bytes()) {
        TokenSource::Value(Err(fault)) => {
            Err(format!("{fault}; use the server's client token (16 to 4096 bytes)"))
        }
        token => Ok(token),
    }
}

fn address(text: &str) -> Result<Address, &'static str> {
    let text = text.trim_matches(is_blank);
    let port = if let Some(rest) = text.strip_prefix('[') {
        let (host, port) = rest.split_once(']').ok_or(BRACKETS)?;
        host.parse::<Ipv6Addr>().map_err(|_| BRACKETS)?;
        port
    } else {
        if text.matches(':').count() > 1 {
            return Err(BRACKETS);
        }
        let (host, port) = text.split_at(text.find(':').unwrap_or(text.len()));
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        if host.is_empty() || !host.bytes().all(is_allowed) {
            return Err(HOST);
        }
        port
    };

    Address::parse(text).map_err(|_| if port.is_empty() { HOST } else { PORT })
}

/// Returns the values in the order of [`PARAMETERS`].
fn parameters(query: &str) -> Result<[Option<String>; PARAMETERS.len()], String> {
    let mut values = [const { None }; PARAMETERS.len()];
    if query.is_empty() {
        return Ok(values);
    }

    for parameter in query.split('&') {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let index = PARAMETERS.iter().position(|known| *known == name).ok_or(UNKNOWN_PARAMETER)?;
        if values[index].is_some() {
            return Err(format!("{name} appears twice; remove one"));
        }
        if value.is_empty() {
            return Err(format!("{name} is empty; give it a value, or remove it"));
        }
        values[index] = Some(decode(name, value)?);
    }
    Ok(values)
}

/// Percent-decodes `text`. Error messages refer to it as `name`.
fn decode(name: &str, text: &str) -> Result<String, String> {
    let mut decoded = Vec::new();
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        let mut digit = || char::from(bytes.next()?).to_digit(16);
        decoded.push(match byte {
            b'%' => match digit().zip(digit()) {
                Some((high, low)) => (high << 4 | low) as u8,
                None => {
                    return Err(format!(
                        "{name} contains a % that is not followed by two hex digits; escape a \
                         literal % as %25"
                    ));
                }
            },
            byte => byte,
        });
    }
    let decoded = String::from_utf8(decoded).ok().filter(|text| !text.contains('\0'));
    decoded.ok_or_else(|| format!("{name} must be UTF-8 with no NUL bytes; correct its % escapes"))
}
