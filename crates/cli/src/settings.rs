//! Connection settings. Each flag has an environment variable.

use crate::exit::{Failure, USAGE};
use clap::{Args, ValueEnum};
use std::env;
use std::ffi::OsStr;
use std::path::PathBuf;
use ticketing_auth::TokenSet;
use ticketing_client::{Broker, Error, Tls};

/// Holds the token. There is no flag for it, because other users can see command lines.
pub(crate) const TOKEN_VARIABLE: &str = "TICKETING_TOKEN";
/// Set for the command of `ticketing lock`.
pub(crate) const FENCING_TOKEN_VARIABLE: &str = "TICKETING_FENCING_TOKEN";

#[derive(Args, Debug)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Settings {
    /// Server as HOST:PORT, with brackets around an IPv6 address. For a cluster, its 3 or 5 nodes
    /// in slot order, separated by commas.
    #[arg(
        long,
        alias = "address",
        env = "TICKETING_ADDRESSES",
        value_name = "ADDRESS",
        value_delimiter = ',',
        default_value = "127.0.0.1:5225"
    )]
    addresses: Vec<String>,

    /// Identity of the cluster: 64 hexadecimal digits, printed by its nodes at startup.
    #[arg(long, env = "TICKETING_FINGERPRINT", value_name = "HEX")]
    fingerprint: Option<String>,

    /// File with the client token on its first line. The variable TICKETING_TOKEN can hold the
    /// token instead. Not needed on loopback if the server has no token.
    #[arg(long, env = "TICKETING_TOKEN_FILE", value_name = "PATH")]
    token_file: Option<PathBuf>,

    /// TLS 1.2 or 1.3: off, system (trust the operating system's authorities), or insecure (accept
    /// any certificate, for experiments only) [default: off, without --tls-ca]
    #[arg(
        long,
        env = "TICKETING_TLS",
        value_enum,
        value_name = "MODE",
        hide_possible_values = true
    )]
    tls: Option<TlsMode>,

    /// Use TLS and trust the certificate authorities in this PEM file. Replaces --tls.
    #[arg(long, env = "TICKETING_TLS_CA", value_name = "PATH")]
    tls_ca: Option<PathBuf>,

    /// Name that the server's certificate must be valid for, if it is not the host of the address.
    /// Needs TLS.
    #[arg(long, env = "TICKETING_TLS_SERVER_NAME", value_name = "NAME")]
    tls_server_name: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TlsMode {
    Insecure,
    Off,
    System,
}

impl Settings {
    /// Starts a broker, which connects in the background.
    pub(crate) fn broker(&self) -> Result<Broker, Failure> {
        let tls = self.tls()?;
        let mut builder = Broker::builder().addresses(&self.addresses);
        if let Some(text) = &self.fingerprint {
            builder = builder.fingerprint(text.parse()?);
        }
        if let Some(name) = &self.tls_server_name {
            if tls == Tls::Off {
                return Err(usage(
                    "--tls-server-name (TICKETING_TLS_SERVER_NAME) without TLS: add --tls system \
                     or --tls-ca, or remove the name",
                ));
            }
            builder = builder.tls_server_name(name);
        }
        builder = match (env::var_os(TOKEN_VARIABLE), &self.token_file) {
            (None, None) => builder,
            (None, Some(path)) => builder.token_file(path),
            (Some(token), None) => builder.token(checked_token(&token)?),
            (Some(_), Some(_)) => {
                return Err(usage(
                    "--token-file (TICKETING_TOKEN_FILE) and TICKETING_TOKEN are both set; remove \
                     one of them",
                ));
            }
        };
        builder.tls(tls).build().map_err(|error| self.explain(error))
    }

    /// Adds the remedy if a token is missing because an outer `ticketing lock` has kept it.
    pub(crate) fn explain(&self, error: Error) -> Failure {
        let needs_token = match &error {
            // The client refuses an address beyond loopback before it connects.
            Error::InvalidInput { .. } => error.to_string().contains(" without a token: "),
            error => *error == Error::Unauthorized,
        };
        let has_token = self.token_file.is_some() || env::var_os(TOKEN_VARIABLE).is_some();
        let mut failure = Failure::from(error);
        if needs_token && !has_token && env::var_os(FENCING_TOKEN_VARIABLE).is_some() {
            failure.problem +=
                "; the outer `ticketing lock` passes TICKETING_TOKEN on only with --pass-token";
        }
        failure
    }

    /// Refuses contradictory settings, which would give less security than the user expects.
    fn tls(&self) -> Result<Tls, Failure> {
        let mode = match (self.tls, &self.tls_ca) {
            (None, Some(path)) => return Ok(Tls::CaFile(path.clone())),
            (Some(mode), Some(path)) => {
                let value = mode.to_possible_value().expect("no mode is hidden");
                return Err(usage(format!(
                    "--tls {} (TICKETING_TLS) and --tls-ca {} (TICKETING_TLS_CA) contradict each \
                     other; use --tls-ca alone for TLS with that authority",
                    value.get_name(),
                    path.display()
                )));
            }
            (mode, None) => mode.unwrap_or(TlsMode::Off),
        };
        Ok(match mode {
            TlsMode::Insecure => Tls::InsecureAcceptAnyCertificate,
            TlsMode::Off => Tls::Off,
            TlsMode::System => Tls::SystemRoots,
        })
    }
}

/// Checks the token by the same rules as the server's variable.
fn checked_token(token: &OsStr) -> Result<&str, Failure> {
    let text = token.to_str().ok_or_else(|| {
        usage(format!("{TOKEN_VARIABLE}: not valid UTF-8; correct its value, or use --token-file"))
    })?;
    TokenSet::from_value(TOKEN_VARIABLE, text).map_err(usage)?;
    Ok(text)
}

fn usage(problem: impl std::fmt::Display) -> Failure {
    Failure::new(USAGE, problem)
}
