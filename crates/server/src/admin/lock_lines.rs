//! The server's replies to the `locks` command. Each key or waiter is sent as one line of JSON.

use crate::monitoring::client_fields::ClientFields;
use serde::{Deserialize, Serialize};

/// A key that is held or waited for.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct KeyLine {
    pub(crate) key: String,
    /// `None` if nobody holds the key because its first waiter is still waiting for another key.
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
    /// Whether the grant's lease has been renewed.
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
    /// Number of keys that the request is waiting for.
    pub(crate) keys: u8,
}

/// Serialises a fencing token as a string. Many programs parse JSON numbers as floating point,
/// which would round the token.
mod token_text {
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(crate) fn serialize<S: Serializer>(token: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(token)
    }

    pub(crate) fn deserialize<'a, D: Deserializer<'a>>(deserializer: D) -> Result<u64, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}
