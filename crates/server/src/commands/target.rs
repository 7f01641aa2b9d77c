//! Selects the server that an operator's command talks to: the local server, or the servers in
//! `--url`.

use crate::admin::client::AdminClient;
use crate::admin::client::nodes::Nodes;
use crate::admin::client::socket::AdminSocket;
use crate::commands::output::print_warnings;
use crate::config::Settings;
use std::env;
use std::error::Error;
use ticketing_auth::{TokenList, bare, is_url};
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
        let Some(url) = &self.url else { return Ok(Target::One(local_server(settings)?)) };
        // The client library's errors mention `TICKETING_URL`, but unlike `ticketing`, this program
        // doesn't take `--url` from that variable.
        let explain =
            |error: ticketing_client::Error| error.to_string().replace(" (TICKETING_URL)", "");
        let mut builder = Broker::builder().url_flag(url).map_err(explain)?;
        if let Some(path) = &settings.operator_token_file {
            let tokens = TokenList::from_file(
                "--operator-token-file (TICKETING_OPERATOR_TOKEN_FILE)",
                path,
            )?;
            print_warnings(tokens.warnings());
            builder = builder.token_list(&tokens, None);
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
            Self::Cluster(nodes) => {
                let (node, warnings) = nodes.choose()?;
                print_warnings(&warnings);
                Ok(node)
            }
        }
    }
}

/// Creates a client for the server on this machine that uses these settings. Warns if
/// `TICKETING_URL` suggests that the user means another server.
///
/// # Errors
/// If the socket's path can't be derived from the settings, or the platform has no admin sockets.
pub(crate) fn local_server(settings: &Settings) -> Result<AdminClient, String> {
    let socket = AdminSocket::of(settings)?;
    if matches!(socket, AdminSocket::Default { .. }) {
        warn_of_other_url(settings);
    }
    Ok(AdminClient::Local(socket))
}

/// Warns if the command is about to ask the default local server although `TICKETING_URL` points to
/// a different one.
fn warn_of_other_url(settings: &Settings) {
    let mut arguments = env::args_os().take_while(|argument| argument != "--");
    let is_named = env::var_os("TICKETING_LISTEN").is_some()
        || arguments.any(|argument| {
            let text = argument.to_string_lossy();
            matches!(text.split('=').next(), Some("--listen" | "--env-file"))
        });
    let url = env::var("TICKETING_URL").unwrap_or_default();
    let Some(address) = settings.listen.first() else { return };
    if !is_named && is_url(&url) && !has_default_address(&url, address.port()) {
        print_warnings(&[format!(
            "asking the server at {address}, not the one in TICKETING_URL; to select a different \
             server, use --listen IP:PORT, --url, or the --admin-socket that `ticketing-server \
             dev` prints"
        )]);
    }
}

/// Whether any address in the URL is `127.0.0.1` or `localhost` with the default port.
fn has_default_address(url: &str, default_port: u16) -> bool {
    let rest = bare(url).split_once("://").map_or("", |(_, rest)| rest);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default().split(',').any(|address| {
        let (host, port) = address.split_once(':').unzip();
        let host = host.unwrap_or(address);
        (host == "127.0.0.1" || host.eq_ignore_ascii_case("localhost"))
            && port.is_none_or(|port| port.parse() == Ok(default_port))
    })
}
