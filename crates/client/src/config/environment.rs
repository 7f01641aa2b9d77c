//! Reads settings from the same environment variables as the CLI.

use crate::config::address::Address;
use crate::config::settings::{Settings, TokenSource, VARIABLES};
use crate::config::tls::Tls;
use crate::config::url::check_size;
use crate::error::Error;
use std::ffi::OsString;
use ticketing_auth::{TokenList, bare};

/// A function that looks up an environment variable by name.
pub(crate) struct Environment<'a>(pub(crate) &'a dyn Fn(&str) -> Option<OsString>);

impl Environment<'_> {
    pub(crate) fn url(&self) -> Result<Option<String>, Error> {
        self.text(VARIABLES.url)
    }

    /// Reads the connection settings that are given separately from `TICKETING_URL`.
    pub(crate) fn settings(&self) -> Result<Settings, Error> {
        let fingerprint = self.text(VARIABLES.fingerprint)?.map(|digits| digits.parse());
        let fingerprint = fingerprint.transpose().map_err(|_| {
            fault(
                VARIABLES.fingerprint,
                "expected 64 hexadecimal digits, as printed by the server at startup",
            )
        })?;
        Ok(Settings {
            addresses: self.addresses()?.into_iter().map(Ok).collect(),
            fingerprint,
            token: self.token()?,
            tls: self.tls()?,
            tls_server_name: self.text(VARIABLES.tls_server_name)?.map(|name| bare(&name).into()),
        })
    }

    fn addresses(&self) -> Result<Vec<Address>, Error> {
        let Some(list) = self.text(VARIABLES.addresses)? else { return Ok(Vec::new()) };
        let addresses = split_addresses(&list).map(Address::parse);
        addresses.collect::<Result<_, _>>().map_err(|error| fault(VARIABLES.addresses, error))
    }

    fn token(&self) -> Result<Option<TokenSource>, Error> {
        match (self.text(VARIABLES.token)?, self.value(VARIABLES.token_file)?) {
            (Some(_), Some(_)) => Err(both(VARIABLES.token, VARIABLES.token_file)),
            (Some(token), None) => match TokenList::from_value(VARIABLES.token, &token) {
                Ok(tokens) => Ok(Some(TokenSource::Read(tokens.newest_forms(), None))),
                Err(error) => Err(Error::invalid(error.to_string())),
            },
            (None, path) => Ok(path.map(|path| TokenSource::File(path.into()))),
        }
    }

    fn tls(&self) -> Result<Option<Tls>, Error> {
        match (self.text(VARIABLES.tls)?, self.value(VARIABLES.tls_ca)?) {
            (Some(_), Some(_)) => Err(both(VARIABLES.tls, VARIABLES.tls_ca)),
            (Some(mode), None) => match &*bare(&mode).to_ascii_lowercase() {
                "off" => Ok(Some(Tls::Off)),
                "system" => Ok(Some(Tls::SystemRoots)),
                "insecure" => Ok(Some(Tls::InsecureAcceptAnyCertificate)),
                _ => Err(fault(VARIABLES.tls, "expected off, system or insecure")),
            },
            (None, path) => Ok(path.map(|path| Tls::CaFile(path.into()))),
        }
    }

    fn text(&self, name: &str) -> Result<Option<String>, Error> {
        let text = self.value(name)?.map(OsString::into_string).transpose();
        text.map_err(|_| fault(name, "not valid UTF-8; correct its value"))
    }

    fn value(&self, name: &str) -> Result<Option<OsString>, Error> {
        let may_be_url = [VARIABLES.url, VARIABLES.token].contains(&name);
        let value = self.0(name);
        check_size(value.as_ref().map_or(0, |value| value.len()))
            .map_err(|why| fault(name, why))?;
        match value {
            Some(value) if value.is_empty() => {
                Err(fault(name, "the variable is empty; set a value, or unset it"))
            }
            Some(value) if !may_be_url && value.to_string_lossy().contains("://") => {
                Err(fault(name, "does not accept a URL; set TICKETING_URL instead"))
            }
            value => Ok(value),
        }
    }
}

/// Splits a comma-separated list of addresses, removing quotes around the list or around each
/// address. Exported for the CLI.
#[doc(hidden)]
pub fn split_addresses(list: &str) -> impl Iterator<Item = &str> {
    let list = bare(list);
    let addresses = list.strip_suffix(',').unwrap_or(list).split(',');
    addresses.map(|address| bare(address).trim_matches(['"', '\'']))
}

fn fault(name: &str, problem: impl std::fmt::Display) -> Error {
    Error::invalid(format!("{name}: {problem}"))
}

fn both(first: &str, second: &str) -> Error {
    Error::invalid(format!("{first} and {second} are both set; remove one of them"))
}
