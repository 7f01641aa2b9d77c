//! Reads `vectors/inputs/clients.json`, the values and files that every client accepts or refuses.

use crate::failure::Check;
use crate::mock::tls::Authority;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::net::IpAddr;
use std::path::Path;

/// `vectors/README.md` explains the fields.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Input {
    pub(crate) id: String,
    pub(crate) kind: Kind,
    pub(crate) text: String,
    expect: Expect,
    #[serde(default)]
    pub(crate) value: String,
    #[serde(default)]
    pub(crate) says: Vec<String>,
    pub(crate) hides: Option<String>,
    pub(crate) host: Option<IpAddr>,
    #[serde(default)]
    pub(crate) upper_case_fingerprint: bool,
    #[serde(default)]
    fill_bytes: usize,
    line_end: Option<String>,
    #[serde(default)]
    encoding: Encoding,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    Token,
    Address,
    Cluster,
    CaFile,
    CaPath,
    MissingCaPath,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Expect {
    Ok,
    Reject,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
enum Encoding {
    #[default]
    #[serde(rename = "utf-8")]
    Utf8,
    #[serde(rename = "utf-16le")]
    Utf16Le,
    #[serde(rename = "utf-16be")]
    Utf16Be,
}

impl Encoding {
    fn encode(self, text: &str) -> Vec<u8> {
        match self {
            Self::Utf8 => text.into(),
            Self::Utf16Le => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Utf16Be => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }
}

pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> Result<T, String> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let inputs =
        text.and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string()));
    inputs.map_err(|error| format!("{}: {error}", path.display()))
}

impl Input {
    pub(crate) fn is_ok(&self) -> bool {
        self.expect == Expect::Ok
    }

    pub(crate) fn filled(&self, text: &str) -> String {
        text.replace("{fill}", &"x".repeat(self.fill_bytes))
    }

    /// Returns the content of a CA file for servers of this authority.
    pub(crate) fn file(&self, authority: &Authority) -> Check<Vec<u8>> {
        let read = |path| std::fs::read_to_string(path).map(|pem| pem.trim_end().to_owned());
        let certificate = read(authority.ca_file())?;
        let other = Authority::new()?;
        let [_, key] = other.server_files(&["localhost"])?;
        let mut shortened: Vec<&str> = certificate.lines().collect();
        shortened.remove(2);
        let mut text = self
            .filled(&self.text)
            .replace("{certificate}", &certificate)
            .replace("{shortened}", &shortened.join("\n"))
            .replace("{other}", &read(other.ca_file())?)
            .replace("{key}", &read(key)?);
        if let Some(line_end) = &self.line_end {
            text = text.replace('\n', line_end);
        }

        // Each `{switch}` changes between the file's encoding and UTF-8.
        let encodings = [self.encoding, Encoding::Utf8].into_iter().cycle();
        let parts = text.split("{switch}").zip(encodings);
        Ok(parts.flat_map(|(part, encoding)| encoding.encode(part)).collect())
    }
}
