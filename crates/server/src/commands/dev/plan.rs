//! Builds the settings of the servers that `dev` starts, and the URL for their clients.

use super::directory::Directory;
use crate::clock::unix_milliseconds;
use crate::commands::authority::CertificateAuthority;
use crate::commands::certificates::hosts_of_server;
use crate::commands::random::{random, token};
use crate::commands::url::Url;
use crate::config::{ConfigError, OnMissingState, Settings};
use crate::lifecycle::check::check_admin_socket;
use crate::lifecycle::start_error::StartError;
use crate::log_targets;
use crate::network::transport::reserved::ReservedPorts;
use base16ct::lower::encode_string as hex;
use std::error::Error;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use ticketing_auth::{BOOTSTRAP_WINDOW_SECONDS, ClusterId, visible_path};
use tracing::info;

const FREE_PORT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

pub(super) struct Plan {
    /// Each server's settings, indexed by slot.
    pub(super) servers: Vec<Settings>,
    /// Open listeners that reserve the servers' client and peer ports.
    pub(super) ports: ReservedPorts,
    fingerprint: Option<[u8; 32]>,
    ca: Option<PathBuf>,
}

impl Plan {
    /// Plans a single server if `count` is 1, and otherwise a cluster. Must be called within a
    /// tokio runtime.
    pub(super) fn new(
        common: &Settings,
        count: u8,
        directory: &Directory,
    ) -> Result<Self, Box<dyn Error>> {
        if common.open_address().is_some() || count > 1 && common.listen != [FREE_PORT] {
            let fault = "--listen: `dev` only takes a loopback address, such as 127.0.0.1:5225, \
                         and only for a single server; remove the flag, or start a server without \
                         `dev`";
            return Err(StartError::Config(ConfigError::Value(fault.into())).into());
        }

        let servers = Vec::new();
        let ports = ReservedPorts::default();
        let mut plan = Self { servers, ports, fingerprint: None, ca: None };

        for slot in 0..count {
            let socket = directory.join(&format!("admin-{slot}"));
            // The path may be too long for a Unix socket. Tests don't need the admin socket, so run
            // without it in that case.
            let usable = check_admin_socket(&socket).inspect_err(|error| {
                info!(
                    target: log_targets::DEV_PLAN,
                    %error,
                    "no admin socket"
                )
            });
            let listen = common.listen.iter().map(|address| plan.ports.reserve(*address));
            plan.servers.push(Settings {
                listen: listen.collect::<Result<_, _>>()?,
                http_listen: Some(FREE_PORT),
                admin_socket: usable.is_ok().then_some(socket),
                on_missing_state: Some(OnMissingState::Grant),
                is_dev: true,
                ..common.clone()
            });
        }

        if count > 1 {
            plan.form_cluster(count)?;
        }
        Ok(plan)
    }

    fn form_cluster(&mut self, count: u8) -> Result<(), Box<dyn Error>> {
        let id = ClusterId::new(random()?, unix_milliseconds() / 1_000, BOOTSTRAP_WINDOW_SECONDS);
        let peer_token = token()?;
        let mut slots = Vec::new();
        for (slot, server) in (0..count).zip(&mut self.servers) {
            slots.push(format!("{}/{}", server.listen[0], self.ports.reserve(FREE_PORT)?));
            server.cluster_id = Some(id);
            server.slot = Some(slot);
            server.peer_token = Some(peer_token.parse()?);
        }
        self.servers.iter_mut().for_each(|server| server.cluster_slots.clone_from(&slots));
        self.fingerprint = Some(id.fingerprint(count));
        Ok(())
    }

    /// Enables TLS for client and peer connections, and requires a token from clients.
    pub(super) fn secure(&mut self, directory: &Directory) -> Result<(), Box<dyn Error>> {
        let hosts = hosts_of_server(&format!("{}/localhost", self.ip()))?;
        let token = token()?;
        let ca = CertificateAuthority::new(unix_milliseconds() / 1_000)?;
        self.ca = Some(directory.write("ca.pem", ca.certificate())?);

        for (slot, server) in self.servers.iter_mut().enumerate() {
            let node = ca.certify(slot, &hosts)?;
            let file =
                directory.write(&format!("node-{slot}.pem"), &(node.certificate + &node.key));
            server.token = Some(token.parse()?);
            server.tls_cert = Some(file?);
            server.tls_key.clone_from(&server.tls_cert);
            if server.cluster_id.is_some() {
                server.peer_tls_cert.clone_from(&server.tls_cert);
                server.peer_tls_key.clone_from(&server.tls_cert);
                server.peer_tls_ca.clone_from(&self.ca);
            }
        }
        Ok(())
    }

    pub(super) fn url(&self) -> Result<String, String> {
        Ok(self.target()?.to_string())
    }

    /// The environment for the user's command: `TICKETING_URL`, plus the variables for its separate
    /// parts. Env file loaders normally don't override variables that are already set, so the
    /// command's own env file can't make these conflict with the URL.
    pub(super) fn variables(&self) -> Result<Vec<(&'static str, String)>, String> {
        let url = self.target()?;
        let variables = [
            ("TICKETING_URL", Some(url.to_string())),
            ("TICKETING_ADDRESSES", Some(url.addresses.join(","))),
            ("TICKETING_FINGERPRINT", url.fingerprint.map(|bytes| hex(&bytes))),
            ("TICKETING_TOKEN", url.token.map(Into::into)),
            ("TICKETING_TLS", url.ca.is_none().then(|| "off".into())),
            ("TICKETING_TLS_CA", url.ca.map(Into::into)),
            ("TICKETING_TLS_SERVER_NAME", url.ca.map(|_| self.ip().to_string())),
        ];
        Ok(variables.into_iter().filter_map(|(name, value)| Some((name, value?))).collect())
    }

    /// The host in the clients' URL.
    fn ip(&self) -> IpAddr {
        self.servers[0].listen[0].ip()
    }

    fn target(&self) -> Result<Url<'_>, String> {
        let ca = self.ca.as_deref().map(|path| {
            path.to_str().ok_or_else(|| {
                let path = visible_path(path);
                format!(
                    "{path}: the path must be valid UTF-8 to be used in a URL; set TMPDIR to \
                     another directory"
                )
            })
        });
        Ok(Url {
            token: self.servers[0].token.as_ref().map(|token| token.reveal()),
            addresses: self.servers.iter().map(|server| server.listen[0].to_string()).collect(),
            fingerprint: self.fingerprint,
            ca: ca.transpose()?,
        })
    }
}
