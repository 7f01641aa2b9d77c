//! Checks whether a server would start, without changing any state or disturbing a running server.
//!
//! It finds every reason for which `Server::bind` would fail, except too little memory for the
//! previous run's locks, and problems that only show up when the log is read.

use super::plan::node;
use super::plan::single::{self, Remark};
use super::start_error::StartError;
use super::state_choice::StateChoice;
use super::survey::{self, SavedLocks};
use crate::admin::server as admin;
use crate::clock::unix_milliseconds;
use crate::config::{ClusterConfig, ClusterError, ConfigError, Settings};
use crate::credentials::{CredentialFiles, client_tls, peer_tls};
use crate::monitoring::http;
use crate::network::transport::listener;
use crate::network::transport::occupant::Occupant;
use crate::os::admin_socket;
use crate::os::calendar::date_and_time;
use crate::os::open_files::ConnectionLimits;
use crate::raise_file_limit;
use crate::storage::default_place;
use crate::storage::directory::{StateError, check_state_dir};
use crate::storage::foreign::other_slot_warning;
use crate::storage::lock::is_in_use;
use crate::storage::node_files::Names;
use std::ffi::OsString;
use std::fmt::Display;
use std::path::Path;

const DURABLE_OFF_WARNING: &str = "TICKETING_DURABLE: the running server is durable, but these \
     settings are not; stop that server gracefully first, or the new one will not start";

/// What a check has found.
#[derive(Default)]
pub(crate) struct Findings {
    /// Errors that would prevent the start, or make other nodes reject this one. Each message says
    /// what to do.
    pub(crate) faults: Vec<String>,
    /// Settings and state that are accepted, but are probably mistakes.
    pub(crate) warnings: Vec<String>,
    /// What else the operator should know.
    pub(crate) notes: Vec<String>,
}

/// Checks the settings, files and addresses that [`Server::bind`](crate::Server::bind) uses,
/// and collects all errors. `dropped` names the settings that were left out for being invalid.
pub(crate) fn check(
    settings: &Settings,
    config_faults: &[ConfigError],
    dropped: &[OsString],
) -> Findings {
    let mut findings = Findings { warnings: settings.warnings(), ..Findings::default() };
    findings.faults.extend(config_faults.iter().map(ToString::to_string));
    findings.check(settings.check_openness());
    let choice = choose_state(settings);
    findings.check_cluster(settings, dropped);
    findings.check_credentials(settings);

    let state_dir = choice.directory.as_deref();
    let is_usable = state_dir.is_some_and(|path| findings.check(check_state_dir(path)).is_some());
    let is_state_used = is_usable && state_dir.is_some_and(is_in_use);
    let is_running = findings.check_addresses(settings, is_state_used);
    if let Some(path) = state_dir
        && is_state_used
        && !is_running
    {
        findings.faults.push(StateError::InUse(path.to_owned()).describe(choice.origin));
    }

    if settings.cluster_id.is_none() && (is_usable || state_dir.is_none()) {
        findings.check_single(&choice, is_state_used);
    }

    findings.check_file_limit(settings);
    findings
}

/// The choice that a start would make, which gives up a default directory that it can't use.
fn choose_state(settings: &Settings) -> StateChoice {
    let choice = survey::choose(settings);
    let Some(path) = choice.default_directory() else { return choice };
    match (default_place::check_usable(path), check_state_dir(path)) {
        (Err(error), _) | (_, Err(StateError::Io(_, error))) => choice.without_directory(&error),
        _ => choice,
    }
}

impl Findings {
    fn check<T>(&mut self, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.faults.push(error.to_string())).ok()
    }

    /// Makes a single server's plan. If a server is running, its directory `is_used`.
    fn check_single(&mut self, choice: &StateChoice, is_used: bool) {
        let facts = survey::of_single(choice, SavedLocks::Skip).map_err(StartError::State);
        match facts.and_then(single::decide) {
            Ok(plan) => plan.remarks.into_iter().for_each(|remark| match remark {
                Remark::Warning(text) => self.warnings.push(text),
                Remark::NoRecord(text) | Remark::Note(text) => self.notes.push(text),
            }),
            Err(StartError::State(StateError::InLog(_))) if is_used => {
                self.warnings.push(DURABLE_OFF_WARNING.into());
            }
            Err(StartError::State(error)) => self.faults.push(error.describe(choice.origin)),
            Err(error) => self.faults.push(error.to_string()),
        }
    }

    fn check_cluster(&mut self, settings: &Settings, dropped: &[OsString]) {
        let missing: Vec<_> = settings.missing_for_cluster().collect();
        if missing.is_empty()
            && let Some(Some(config)) = self.check(settings.cluster())
        {
            self.check_window(settings, &config);
            self.warnings.extend(settings.slot_warnings());
            self.check_node(settings, &config);
        }

        for name in missing {
            // An invalid setting was dropped during parsing, so don't also report it as missing.
            if !dropped.iter().any(|invalid| invalid == name) {
                self.faults.push(ClusterError::Missing(name).to_string());
            }
        }
    }

    fn check_node(&mut self, settings: &Settings, config: &ClusterConfig) {
        if let Some(path) = &settings.state_dir {
            // Check the state files' types first, because opening a named pipe would block.
            if check_state_dir(path).is_err() {
                return;
            }
            self.check(Names::new(path, &config.fingerprint()).check_version());
            self.warnings.extend(other_slot_warning(path, config));
        }
        let plan = self.check(survey::of_node(settings, config).and_then(node::decide));
        self.warnings.extend(plan.into_iter().flat_map(|plan| plan.warnings));
    }

    /// Adds a note if the bootstrap window has ended and this node has no record of being a member.
    /// It can then only join a running cluster, which is fine unless the other nodes are new too.
    fn check_window(&mut self, settings: &Settings, config: &ClusterConfig) {
        let is_over = !config.id.may_bootstrap(unix_milliseconds() / 1_000);
        let directory = settings.state_dir.as_deref();
        let was_member =
            directory.is_some_and(|path| Names::new(path, &config.fingerprint()).has_marker());
        if is_over && !was_member {
            self.notes.push(format!(
                "TICKETING_CLUSTER_ID: the window for the first start ended at {}; if the cluster \
                 has never run, create a new identity with `ticketing-server cluster new`",
                date_and_time(config.window_end_unix_seconds())
            ));
        }
    }

    fn check_credentials(&mut self, settings: &Settings) {
        let mut files = CredentialFiles::new(settings);
        self.faults.extend(files.token_faults().iter().map(ToString::to_string));
        self.check(client_tls(settings, &mut files));
        self.check(peer_tls(settings, &mut files));

        let facts = files.facts(unix_milliseconds() / 1_000);
        self.notes.extend(facts.lines);
        self.notes.extend(files.tokens().get().describe_rights());
        self.faults.extend(files.flaws());
        // Other faults, such as an expired certificate, don't prevent the start.
        let others = facts.faults.into_iter().filter(|fault| !self.faults.contains(fault));
        self.notes.extend(others.map(|fault| format!("fault {fault}")));
        self.warnings.extend(facts.warnings);
    }

    /// Checks the admin socket and the listen addresses. Returns whether a server appears to be
    /// running with these settings already.
    fn check_addresses(&mut self, settings: &Settings, is_state_used: bool) -> bool {
        let admin =
            if admin_socket::REFUSAL.is_none() { settings.admin_socket.as_deref() } else { None };
        let admin = admin.map(admin::check);
        let mut is_running = admin.and_then(|result| self.check(result)).unwrap_or_default();

        let listen = settings.listen.iter().map(|address| (*address, "TICKETING_LISTEN"));
        let peers = settings.cluster().ok().flatten();
        let peers = peers.map(|config| (config.peer_listen, "TICKETING_PEER_LISTEN"));
        let http = settings.http_listen.map(|address| (address, http::SETTING));
        let addresses: Vec<_> = listen.chain(peers).chain(http).collect();

        for (at, (address, setting)) in addresses.iter().copied().enumerate() {
            let mut earlier = addresses[..at].iter().map(|(earlier, _)| *earlier);
            if let Some(other) = earlier.find(|earlier| listener::overlap(*earlier, address)) {
                self.faults.push(format!(
                    "{setting}: {address}: conflicts with {other}, which the server also listens \
                     on; remove one of them, or use a different port"
                ));
                continue;
            }

            let Err(error) = listener::check(address) else { continue };
            let is_ticketing = || matches!(Occupant::of(address), Occupant::Server(_));
            is_running |= error.is_in_use() && (is_state_used || is_ticketing());
            if error.is_in_use() && is_running {
                self.notes.push(format!("{setting}: {address}: in use by a running server"));
            } else if error.is_in_use() && settings.tls_cert.is_some() {
                // `is_ticketing` can't detect a TLS server, which waits for the client to speak.
                self.notes.push(format!(
                    "{setting}: {address}: in use; unless this server is already running there, \
                     stop the process that is using it before you start the server"
                ));
            } else {
                self.faults.push(error.for_setting(setting).to_string());
            }
        }
        is_running
    }

    fn check_file_limit(&mut self, settings: &Settings) {
        raise_file_limit(settings.max_connections);
        let count = ConnectionLimits::new(settings.max_connections).authenticated;
        if count < settings.max_connections {
            self.notes.push(format!(
                "TICKETING_MAX_CONNECTIONS: the open file limit allows only {count} connections; \
                 raise it (ulimit -Hn, LimitNOFILE=), or lower the setting"
            ));
        }
    }
}

/// Checks that a server could bind its admin socket at this path.
///
/// # Errors
/// If the path can't be used.
pub(crate) fn check_admin_socket(path: &Path) -> Result<(), admin::AdminError> {
    admin::check(path).map(drop)
}
