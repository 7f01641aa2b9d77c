//! Connection settings, and the rules for combining a URL with settings that are given separately.

use crate::config::address::Address;
use crate::config::domain::Fingerprint;
use crate::config::tls::Tls;
use crate::error::Error;
use std::fmt;
use std::path::PathBuf;
use ticketing_auth::{ClientToken, TokenFault};

/// Where the servers are, and how to connect to them. Unset fields are empty or `None`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings {
    /// Each address, or why it is invalid. Addresses are parsed as soon as they are set, so that if
    /// a URL is passed by mistake, its token is never stored.
    pub(crate) addresses: Vec<Result<Address, Error>>,
    pub(crate) fingerprint: Option<Fingerprint>,
    pub(crate) token: Option<TokenSource>,
    pub(crate) tls: Option<Tls>,
    pub(crate) tls_server_name: Option<String>,
}

/// The source of the token. [`ClientToken`] does not keep the token's bytes.
#[derive(Clone)]
pub(crate) enum TokenSource {
    File(PathBuf),
    /// The forms of a token that has already been read, and its file if it has one.
    Read(Vec<ClientToken>, Option<PathBuf>),
    Value(Result<ClientToken, TokenFault>),
}

/// The name of each setting in error messages: a builder method, a variable or a flag.
pub(crate) struct Names {
    pub(crate) url: &'static str,
    pub(crate) addresses: &'static str,
    pub(crate) fingerprint: &'static str,
    pub(crate) token: &'static str,
    pub(crate) token_file: &'static str,
    pub(crate) tls: &'static str,
    pub(crate) tls_ca: &'static str,
    pub(crate) tls_server_name: &'static str,
}

pub(crate) const METHODS: Names = Names {
    url: "the URL",
    addresses: "`addresses`",
    fingerprint: "`fingerprint`",
    token: "`token`",
    token_file: "`token_file`",
    tls: "`tls`",
    tls_ca: "`tls`",
    tls_server_name: "`tls_server_name`",
};

pub(crate) const VARIABLES: Names = Names {
    url: "TICKETING_URL",
    addresses: "TICKETING_ADDRESSES",
    fingerprint: "TICKETING_FINGERPRINT",
    token: "TICKETING_TOKEN",
    token_file: "TICKETING_TOKEN_FILE",
    tls: "TICKETING_TLS",
    tls_ca: "TICKETING_TLS_CA",
    tls_server_name: "TICKETING_TLS_SERVER_NAME",
};

pub(crate) const FLAGS: Names = Names {
    url: "--url (TICKETING_URL)",
    addresses: "--addresses (TICKETING_ADDRESSES)",
    fingerprint: "--fingerprint (TICKETING_FINGERPRINT)",
    token: "TICKETING_TOKEN",
    token_file: "--token-file (TICKETING_TOKEN_FILE)",
    tls: "--tls (TICKETING_TLS)",
    tls_ca: "--tls-ca (TICKETING_TLS_CA)",
    tls_server_name: "--tls-server-name (TICKETING_TLS_SERVER_NAME)",
};

/// Leaves out the path, which may be a token that was put in the wrong setting.
impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if matches!(self, Self::File(_)) { "File(..)" } else { "Token(secret)" })
    }
}

impl TokenSource {
    /// Wraps a literal token, removing one trailing line ending in case it was read from a file.
    pub(crate) fn value(token: &[u8]) -> Self {
        let token = token.strip_suffix(b"\n").unwrap_or(token);
        let token = token.strip_suffix(b"\r").unwrap_or(token);
        Self::Value(ClientToken::new(token))
    }

    fn is_same_as(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::File(ours), Self::File(theirs)) => ours == theirs,
            (Self::Value(Ok(ours)), Self::Value(Ok(theirs))) => ours.id() == theirs.id(),
            (Self::Value(Ok(ours)), Self::Read(theirs, _)) => {
                theirs.iter().any(|form| form.id() == ours.id())
            }
            _ => false,
        }
    }
}

impl Settings {
    pub(crate) fn valid_addresses(&self) -> Result<Vec<Address>, Error> {
        self.addresses.iter().cloned().collect()
    }

    /// Merges a URL's settings (`self`) with those given separately. Fails if they conflict.
    pub(crate) fn completed_by(&self, beside: &Self, names: &Names) -> Result<Self, Error> {
        if let Some(name) = self.contradiction(beside, names)? {
            let url = names.url;
            let problem = format!("{url} and {name} contradict each other; remove one of them");
            return Err(Error::invalid(problem));
        }
        let beside = beside.clone();
        Ok(Self {
            addresses: self.addresses.clone(),
            fingerprint: self.fingerprint.or(beside.fingerprint),
            token: self.token.clone().or(beside.token),
            tls: beside.tls.or_else(|| self.tls.clone()),
            tls_server_name: self.tls_server_name.clone().or(beside.tls_server_name),
        })
    }

    /// Returns the name of the first setting in `beside` that conflicts with the URL's (`self`).
    fn contradiction(&self, beside: &Self, names: &Names) -> Result<Option<&'static str>, Error> {
        let addresses_differ = !beside.addresses.is_empty()
            && self.sorted_addresses()? != beside.sorted_addresses()?;
        let tokens = self.token.as_ref().zip(beside.token.as_ref());
        let tokens_differ = tokens.is_some_and(|(ours, theirs)| !ours.is_same_as(theirs));
        let is_token_file = matches!(beside.token, Some(TokenSource::File(_)));
        let is_ca = matches!(beside.tls, Some(Tls::CaFile(_)));
        let adds_ca = is_ca && self.tls == Some(Tls::SystemRoots);
        let name_lacks_tls = beside.tls_server_name.is_some() && self.tls == Some(Tls::Off);
        let names_differ = differ(&self.tls_server_name, &beside.tls_server_name);

        let rules = [
            (addresses_differ, names.addresses),
            (differ(&self.fingerprint, &beside.fingerprint), names.fingerprint),
            (tokens_differ, if is_token_file { names.token_file } else { names.token }),
            (
                differ(&self.tls, &beside.tls) && !adds_ca,
                if is_ca { names.tls_ca } else { names.tls },
            ),
            (name_lacks_tls || names_differ, names.tls_server_name),
        ];
        Ok(rules.into_iter().find_map(|(is_broken, name)| is_broken.then_some(name)))
    }

    fn sorted_addresses(&self) -> Result<Vec<String>, Error> {
        let addresses = self.valid_addresses()?.into_iter();
        let mut texts: Vec<_> = addresses.map(|one| one.to_string().to_lowercase()).collect();
        texts.sort();
        Ok(texts)
    }
}

/// Whether both values are set and differ.
fn differ<T: PartialEq>(ours: &Option<T>, theirs: &Option<T>) -> bool {
    ours.is_some() && theirs.is_some() && ours != theirs
}
