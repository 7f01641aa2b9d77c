//! How a client appears in JSON, both on the live page and in the replies to `locks`.

use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use ticketing_engine::requests::sessions::clients::ClientInfo;

/// Identifies the client of a holder or waiter. A field is `None` if this server doesn't know it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct ClientFields {
    pub(crate) client: Option<SocketAddr>,
    /// The application that the client's token belongs to. Also `None` for an unrestricted token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) application: Option<String>,
    /// The name that the client has given itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
}

impl From<ClientInfo> for ClientFields {
    fn from(info: ClientInfo) -> Self {
        let application = info.application().map(str::to_owned);
        Self { client: info.address, application, name: info.name.as_deref().map(str::to_owned) }
    }
}
