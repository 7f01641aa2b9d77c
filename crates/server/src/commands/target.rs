//! Selects the server that `status`, `locks` and `release` talk to: the local server, or the
//! servers in `--url`.

use crate::admin::client::AdminClient;
use crate::admin::client::nodes::Nodes;
use crate::commands::output::print_warnings;
use crate::config::Settings;
use std::error::Error;
use ticketing_auth::TokenSet;
use ticketing_client::Broker;
use ticketing_client::operator::Endpoint;

#[derive(clap::Args, Default)]
pub(crate) struct UrlFlag {
    /// Connect to the server or cluster at this URL over its client port, from any machine. Pass an
    /// operator token in --operator-token-file or in the URL. Client environment variables are
    /// ignored, so add ?ca=PATH to the URL if you use your own CA.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
}

pub(crate) enum Target {
    One(AdminClient),
    Cluster(Nodes),
}

impl UrlFlag {
    /// Returns the servers in `--url`, or the local server if the flag is absent.
    ///
    /// # Errors
    /// If the URL, a file that it needs, or the settings cannot be used.
    pub(crate) fn target(&self, settings: &Settings) -> Result<Target, Box<dyn Error>> {
        let Some(url) = &self.url else { return Ok(Target::One(AdminClient::local(settings)?)) };
        // The client library's errors mention `TICKETING_URL`, but unlike `ticketing`, this program
        // doesn't take `--url` from that variable.
        let explain =
            |error: ticketing_client::Error| error.to_string().replace(" (TICKETING_URL)", "");
        let mut builder = Broker::builder().url_flag(url).map_err(explain)?;
        if let Some(path) = &settings.operator_token_file {
            let tokens = TokenSet::from_file(path)?;
            print_warnings(tokens.warnings());
            builder = builder.token_set(tokens);
        }
        Ok(match <[Endpoint; 1]>::try_from(Endpoint::all(&builder)?) {
            Ok([single]) => Target::One(AdminClient::Remote(single)),
            Err(several) => Target::Cluster(Nodes::new(several)),
        })
    }
}

impl Target {
    /// Chooses the server with the best view of the locks. In a cluster, that is normally the
    /// leader.
    ///
    /// # Errors
    /// If no node of a cluster answers.
    pub(crate) fn choose(&self) -> Result<AdminClient, String> {
        match self {
            Self::One(server) => Ok(server.clone()),
            Self::Cluster(nodes) => nodes.choose(),
        }
    }
}
