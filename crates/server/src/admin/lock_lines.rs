//! What a server tells an operator about its locks. Each of these is a line of JSON.

use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use ticketing_engine::requests::clients::ClientInfo;

/// A key that is held or waited for.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct KeyLine {
    pub(crate) key: String,
    /// `None` while the first waiter also needs another key, which is not free.
    pub(crate) holder: Option<HolderLine>,
    pub(crate) waiters: u32,
}

/// The grant that holds a key.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct HolderLine {
    #[serde(with = "token_text")]
    pub(crate) token: u64,
    #[serde(flatten)]
    pub(crate) who: ClientFields,
    pub(crate) held_ms: u64,
    pub(crate) lease_left_ms: u64,
    /// Whether its lease was renewed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) long_hold: bool,
    /// Number of keys that the grant holds.
    pub(crate) keys: u8,
}

/// A request that waits for a key.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct WaiterLine {
    #[serde(flatten)]
    pub(crate) who: ClientFields,
    pub(crate) waited_ms: u64,
    pub(crate) wait_left_ms: u64,
    /// Number of keys that it waits for.
    pub(crate) keys: u8,
}

/// The client of a holder or a waiter. `None` for what this server does not know.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct ClientFields {
    pub(crate) client: Option<SocketAddr>,
    /// The application in the rights file whose token it has proved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) application: Option<String>,
    /// What it calls itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
}

impl From<ClientInfo> for ClientFields {
    fn from(info: ClientInfo) -> Self {
        let application = info.application().map(str::to_owned);
        Self { client: info.address, application, name: info.name.as_deref().map(str::to_owned) }
    }
}

/// Many programs read a number in JSON as a floating-point one, which is too short for a token.
mod token_text {
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(crate) fn serialize<S: Serializer>(token: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(token)
    }

    pub(crate) fn deserialize<'a, D: Deserializer<'a>>(deserializer: D) -> Result<u64, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}
