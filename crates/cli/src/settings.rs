//! Connection settings. Each flag has an environment variable.

use crate::exit::{Failure, USAGE};
use crate::messages::Messages;
use clap::builder::ArgPredicate;
use clap::{Args, ValueEnum};
use std::env::{self, VarError};
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use ticketing_auth::{
    TokenList, bare, is_url, path_warning, token_path_warning, visible_path, without_url_tokens,
};
use ticketing_client::{
    Broker, BrokerBuilder, COLON_ADVICE, Error, Hindrance, MISSING_TOKEN_ADVICE,
    SLOW_NETWORK_ADVICE, Tls, split_addresses, url_paths, url_without_token,
};

/// The environment variable for the token.
/// It has no flag, because other users can see command lines.
pub(crate) const TOKEN_VARIABLE: &str = "TICKETING_TOKEN";
/// The environment variable for the server's URL, which may include the token.
pub(crate) const URL_VARIABLE: &str = "TICKETING_URL";
/// The environment variable in which `ticketing lock` passes the fencing token to its command.
pub(crate) const FENCING_TOKEN_VARIABLE: &str = "TICKETING_FENCING_TOKEN";
const REFUSED_BY_CLUSTER: &str =
    "the cluster refused the token, or has a different fingerprint; check both";
const REFUSED_BY_SINGLE: &str = "the server refused the token; check that it is this server's \
                                 client token, and leave it out if the server has none";

#[derive(Args, Debug)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Settings {
    /// Server or cluster as one URL, such as ticketing://TOKEN@HOST:PORT, or ticketings:// for TLS.
    /// If the URL contains a token, use the environment variable, because other users can see
    /// command lines.
    #[arg(long, env = URL_VARIABLE, hide_env_values = true, value_name = "URL")]
    url: Option<String>,

    /// Server as HOST or HOST:PORT, with brackets around an IPv6 address. For a cluster, list all 3
    /// or 5 nodes, separated by commas.
    #[arg(
        long,
        env = "TICKETING_ADDRESSES",
        hide_env_values = true,
        value_name = "ADDRESS",
        default_value = "127.0.0.1:5225",
        default_value_if("url", ArgPredicate::IsPresent, None)
    )]
    addresses: Vec<String>,

    /// The cluster's fingerprint: 64 hexadecimal digits, printed by its nodes at startup.
    #[arg(long, env = "TICKETING_FINGERPRINT", hide_env_values = true, value_name = "HEX")]
    fingerprint: Option<String>,

    /// File containing the client token. If it lists several, the first is used. Alternatively, set
    /// TICKETING_TOKEN. Not needed on loopback if the server has no token.
    #[arg(long, env = "TICKETING_TOKEN_FILE", hide_env_values = true, value_name = "PATH")]
    token_file: Option<PathBuf>,

    /// Whether to use TLS (1.2 or 1.3): off, system (trust the operating system's CAs), or insecure
    /// (accept any certificate, for experiments only) [default: off, unless --tls-ca is set]
    #[arg(long, env = "TICKETING_TLS", hide_env_values = true, value_name = "MODE")]
    #[arg(value_parser = TlsMode::parse)]
    tls: Option<TlsMode>,

    /// Use TLS and trust the CA certificates in this PEM file. Cannot be combined with --tls.
    #[arg(long, env = "TICKETING_TLS_CA", hide_env_values = true, value_name = "PATH")]
    tls_ca: Option<PathBuf>,

    /// Name that the server's certificate must be valid for, if it differs from the host that you
    /// connect to. Requires TLS.
    #[arg(long, env = "TICKETING_TLS_SERVER_NAME", hide_env_values = true, value_name = "NAME")]
    tls_server_name: Option<String>,

    #[arg(skip)]
    pub(crate) has_default_address: bool,
}

/// Whether `TICKETING_URL` seems to be set for another program: its value isn't a Ticketing URL,
/// and doesn't contain one with a token either.
pub(crate) fn has_foreign_url() -> bool {
    env::var_os(URL_VARIABLE).is_some_and(|value| {
        let text = value.to_string_lossy();
        !is_url(&value) && without_url_tokens(&text) == text
    })
}

/// Returns the `TOKEN@HOSTS` part of a URL.
fn authority(url: &str) -> &str {
    url.split(['/', '?']).nth(2).unwrap_or_default()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TlsMode {
    Insecure,
    Off,
    System,
}

impl TlsMode {
    fn parse(text: &str) -> Result<Self, &'static str> {
        Self::from_str(bare(text), true).map_err(|_| "expected off, system or insecure")
    }
}

impl Settings {
    /// Returns a broker builder for these settings. Reads the token, and warns about likely
    /// mistakes in the token and the file paths.
    pub(crate) fn builder(&self, messages: &Messages) -> Result<BrokerBuilder, Failure> {
        self.refuse_misplaced_url()?;
        if self.has_default_address && io::stderr().is_terminal() {
            let address = self.hosts();
            messages
                .say(format_args!("{URL_VARIABLE} is not set; using the default server {address}"));
        }

        let (url_token_file, url_ca) = self.url.as_deref().map(url_paths).unwrap_or_default();
        for (name, warning) in [
            ("--token-file", self.token_file.as_deref().and_then(token_path_warning)),
            ("--tls-ca", self.tls_ca.as_deref().and_then(path_warning)),
            ("token_file in the URL", url_token_file.as_deref().and_then(token_path_warning)),
            ("ca in the URL", url_ca.as_deref().and_then(path_warning)),
        ] {
            if let Some(warning) = warning {
                messages.say(format_args!("warning: {name}: {warning}"));
            }
        }

        let tls = self.tls()?;
        let addresses = self.addresses.iter().flat_map(|list| split_addresses(list));
        let mut builder = if self.has_default_address {
            Broker::builder().default_address()
        } else {
            Broker::builder().addresses(addresses)
        };
        if let Some(text) = &self.fingerprint {
            builder = builder.fingerprint(text.parse()?);
        }
        if let Some(name) = &self.tls_server_name {
            if self.url.is_none() && matches!(tls, None | Some(Tls::Off)) {
                return Err(usage(
                    "--tls-server-name (TICKETING_TLS_SERVER_NAME) is set, but TLS is off; add \
                     --tls system or --tls-ca, or remove the name",
                ));
            }
            builder = builder.tls_server_name(bare(name));
        }
        if let Some(tls) = tls {
            builder = builder.tls(tls);
        }

        let tokens = self.tokens();
        if let Some(url) = &self.url {
            // `url_flag` checks the URL for conflicts with the other settings. It compares token
            // files by path, so pass the path rather than the content.
            builder = match (&self.token_file, &tokens) {
                (Some(path), _) => builder.token_file(path),
                (None, Ok(Some(tokens))) => builder.token_list(tokens, None),
                (None, _) => builder,
            };
            builder = builder.url_flag(url)?;
        }

        let tokens = match (tokens?, &url_token_file) {
            (None, Some(path)) => {
                Some(TokenList::from_file("token_file in the URL", path).map_err(usage)?)
            }
            (tokens, _) => tokens,
        };
        if let Some(tokens) = tokens {
            for warning in tokens.warnings() {
                messages.say(format_args!("warning: {warning}"));
            }
            builder = builder
                .token_list(&tokens, self.token_file.as_deref().or(url_token_file.as_deref()));
        }
        Ok(builder)
    }

    /// Returns the server addresses as the user wrote them, separated by commas.
    pub(crate) fn hosts(&self) -> String {
        let Some(url) = &self.url else { return self.addresses.join(",") };
        authority(&url_without_token(url).unwrap_or_else(|| bare(url).to_owned())).to_owned()
    }

    /// Whether the URL has credentials of the form `name:TOKEN@`, as other services' URLs do.
    fn has_colon_in_token(&self) -> bool {
        let parts = self.url.as_deref().and_then(|url| authority(url).rsplit_once('@'));
        parts.is_some_and(|(token, _)| token.contains(':'))
    }

    /// Fails if a URL was given to a connection flag other than `--url`. The error doesn't quote
    /// the value, which may contain a token.
    fn refuse_misplaced_url(&self) -> Result<(), Failure> {
        let is_no_address = |list: &String| list.contains("://") || list.contains('@');
        let settings = [
            ("--addresses (TICKETING_ADDRESSES)", self.addresses.iter().any(is_no_address)),
            ("--fingerprint (TICKETING_FINGERPRINT)", self.fingerprint.iter().any(is_url)),
            ("--token-file (TICKETING_TOKEN_FILE)", self.token_file.iter().any(is_url)),
            ("--tls-ca (TICKETING_TLS_CA)", self.tls_ca.iter().any(is_url)),
            (
                "--tls-server-name (TICKETING_TLS_SERVER_NAME)",
                self.tls_server_name.iter().any(is_url),
            ),
        ];

        match settings.into_iter().find(|(_, has_url)| *has_url) {
            Some((name, _)) => Err(usage(format!(
                "{name} does not accept a URL; use --url or {URL_VARIABLE} instead"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the URL for the command's environment, without its token unless `passes_token`. The
    /// URL is always passed on, so that a nested `ticketing` call doesn't fall back to the default
    /// address and take its locks from a different server.
    pub(crate) fn url_for_command(&self, passes_token: bool) -> Option<String> {
        let url = self.url.as_ref()?;
        match url_without_token(url) {
            Some(stripped) if !passes_token => Some(stripped),
            _ => Some(url.clone()),
        }
    }

    fn tokens(&self) -> Result<Option<TokenList>, Failure> {
        let tokens = match (env::var(TOKEN_VARIABLE), &self.token_file) {
            (Err(VarError::NotPresent), None) => return Ok(None),
            (Err(VarError::NotPresent), Some(path)) => {
                TokenList::from_file("--token-file (TICKETING_TOKEN_FILE)", path)
            }
            (Ok(token), None) => TokenList::from_value(TOKEN_VARIABLE, &token),
            (Err(VarError::NotUnicode(_)), None) => {
                let remedy = "correct its value, or use --token-file";
                return Err(usage(format!("{TOKEN_VARIABLE}: not valid UTF-8; {remedy}")));
            }
            (_, Some(_)) => {
                return Err(usage(
                    "--token-file (TICKETING_TOKEN_FILE) and TICKETING_TOKEN are both set; remove \
                     one of them",
                ));
            }
        };
        tokens.map(Some).map_err(usage)
    }

    /// Converts a client error into a [`Failure`], adding advice if the token is missing.
    pub(crate) fn explain(&self, error: Error) -> Failure {
        let is_refused = error == Error::Unauthorized;
        let mut failure = Failure::from(error);
        if is_refused && let Some(problem) = self.missing_token() {
            failure.problem = problem;
        } else if is_refused {
            let problem = if self.is_cluster() { REFUSED_BY_CLUSTER } else { REFUSED_BY_SINGLE };
            let colon = if self.has_colon_in_token() { COLON_ADVICE } else { "" };
            failure.problem = format!("{problem}{colon}");
        } else if failure.problem.ends_with(MISSING_TOKEN_ADVICE) {
            // Without a token, the client rejects non-loopback addresses before it even connects.
            failure.problem.extend(self.outer_remedy().map(|remedy| format!("; {remedy}")));
        }
        failure
    }

    /// Like [`Self::explain`], for an error of a call. If `broker` knows why it cannot connect, the
    /// advice names the URL's part or the flag to change, whichever the user has passed.
    pub(crate) fn explain_call(&self, error: Error, broker: &Broker) -> Failure {
        let (Error::NotConnected { reason }, Some((address, hindrance))) =
            (&error, broker.hindrance())
        else {
            return self.explain(error);
        };

        let either = |with_url, with_flags| if self.url.is_some() { with_url } else { with_flags };
        let reason = match hindrance {
            Hindrance::NoHello => format!(
                "{address} accepted the connection but sent nothing; {} if the server has TLS, or \
                 else check the port, and any proxy or service mesh that waits for the client's \
                 first byte; if this address is a proxy, the server behind it may be down{}",
                either("use ticketings://", "add --tls-ca PATH or --tls system"),
                if reason.contains(SLOW_NETWORK_ADVICE) { SLOW_NETWORK_ADVICE } else { "" }
            ),
            Hindrance::NoTls => format!(
                "{address} did not answer with TLS; if it is the client port of a server without \
                 TLS, {}",
                either(
                    "connect with a ticketing:// URL",
                    "leave out --tls and --tls-ca (TICKETING_TLS, TICKETING_TLS_CA)"
                )
            ),
            Hindrance::UnknownIssuer => format!(
                "the certificate of {address} is from a CA that this client doesn't trust; {}; \
                 also check that the server sends any intermediate certificate",
                self.ca_remedy()
            ),
        };
        Error::NotConnected { reason }.into()
    }

    /// Says how to trust the server's CA, in terms of the settings that the user has passed.
    fn ca_remedy(&self) -> &'static str {
        match self.url.as_deref() {
            Some(url) if url_paths(url).1.is_some() => {
                "check the file that ca= names, and restart this program if that file has changed"
            }
            _ if self.tls_ca.is_some() => {
                "check the file that --tls-ca (TICKETING_TLS_CA) names, and restart this program \
                 if that file has changed"
            }
            Some(url) if url.contains('?') => "add &ca=PATH to the URL",
            Some(_) => "add ?ca=PATH to the URL",
            None => "use --tls-ca PATH instead of --tls",
        }
    }

    fn is_cluster(&self) -> bool {
        let is_in_url = |url: &String| url.contains("fingerprint=");
        self.fingerprint.is_some() || self.url.as_ref().is_some_and(is_in_url)
    }

    /// Returns the message for a refused handshake if no token was configured, otherwise `None`.
    fn missing_token(&self) -> Option<String> {
        let url = self.url.as_deref().unwrap_or_default();
        let is_in_url = url_without_token(url).is_some() || url_paths(url).0.is_some();
        if is_in_url || self.token_file.is_some() || env::var_os(TOKEN_VARIABLE).is_some() {
            return None;
        }

        let problem = if self.is_cluster() {
            "the cluster needs a token, and none was given, or it has a different fingerprint"
        } else {
            "the server needs a token, and none was given"
        };
        let remedy = match (&self.url, self.is_cluster()) {
            (Some(_), false) => {
                "put it in the URL, as in ticketing://TOKEN@HOST, or use --token-file"
            }
            (Some(_), true) => {
                "put the token before @ in the URL, or use --token-file or TICKETING_TOKEN"
            }
            (None, _) => "pass the token with --token-file or TICKETING_TOKEN",
        };
        Some(format!("{problem}; {}", self.outer_remedy().as_deref().unwrap_or(remedy)))
    }

    /// Suggests `--pass-token` if we are running under another `ticketing lock`, which may have
    /// removed the token from the environment.
    fn outer_remedy(&self) -> Option<String> {
        env::var_os(FENCING_TOKEN_VARIABLE)?;
        let name = if self.url.is_some() { "the token" } else { TOKEN_VARIABLE };
        Some(format!("the outer `ticketing lock` needs --pass-token to pass {name} to its command"))
    }

    /// Returns the TLS mode. Fails on contradictory settings, which could give less security than
    /// the user expects.
    fn tls(&self) -> Result<Option<Tls>, Failure> {
        let mode = match (self.tls, &self.tls_ca) {
            (None, Some(path)) => return Ok(Some(Tls::CaFile(path.clone()))),
            (Some(mode), Some(path)) => {
                let value = mode.to_possible_value().expect("no mode is hidden");
                return Err(usage(format!(
                    "--tls {} (TICKETING_TLS) and --tls-ca {} (TICKETING_TLS_CA) contradict each \
                     other; use --tls-ca alone for TLS with that CA",
                    value.get_name(),
                    visible_path(path)
                )));
            }
            (mode, None) => mode,
        };

        Ok(mode.map(|mode| match mode {
            TlsMode::Insecure => Tls::InsecureAcceptAnyCertificate,
            TlsMode::Off => Tls::Off,
            TlsMode::System => Tls::SystemRoots,
        }))
    }
}

fn usage(problem: impl std::fmt::Display) -> Failure {
    Failure::new(USAGE, problem)
}
