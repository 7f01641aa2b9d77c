//! The systems that are compared: how to find and start them.

use std::env;
use std::ffi::OsString;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::ValueEnum;
use serde::Serialize;
use tempfile::TempDir;
use ticketing_test_servers::{Slot, free_address};

use crate::driver::{AnyDriver, Dialect, EtcdDriver, RedisDriver, TicketingDriver};
use crate::process::{Process, Spec};
use crate::stream::Certificate;

/// Argument that makes this program the echo server.
pub(crate) const ECHO_ARGUMENT: &str = "__echo";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum System {
    /// A server that answers requests without handling them: the lower bound of all costs.
    Echo,
    Ticketing,
    /// Redis, locked with `SET NX PX` and released with `DELEX`.
    Redis,
    /// Valkey, locked with `SET NX PX` and released with `DELIFEQ`.
    Valkey,
    /// etcd and its lock service.
    Etcd,
    /// The same program as Ticketing, always as a single server on one core, without TLS and
    /// without held keys. It shows what each of them costs.
    #[value(skip)]
    Plain,
    /// Another build of Ticketing.
    #[value(skip)]
    Baseline,
}

/// Settings of a server that differ from its defaults.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tuning<'a> {
    /// Most keys.
    pub(crate) keys: Option<usize>,
    /// Most connections.
    pub(crate) connections: Option<usize>,
    /// I/O threads. Only for Ticketing.
    pub(crate) io_threads: Option<usize>,
    /// Client token. Only for Ticketing.
    pub(crate) token: Option<&'a str>,
    /// State directory. Only for Ticketing.
    pub(crate) state: Option<&'a Path>,
    /// Whether each change is synced to the working directory before its reply. etcd always does.
    pub(crate) is_durable: bool,
    /// The certificate for TLS. Not for the echo server and etcd.
    pub(crate) certificate: Option<&'a Certificate>,
}

impl System {
    /// The systems that have a column in the tables, in their order.
    pub(crate) const ALL: [Self; 5] =
        [Self::Echo, Self::Ticketing, Self::Redis, Self::Valkey, Self::Etcd];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Echo => "bare echo",
            Self::Ticketing => "Ticketing",
            Self::Redis => "Redis",
            Self::Valkey => "Valkey",
            Self::Etcd => "etcd",
            Self::Plain => "a plain server",
            Self::Baseline => "the baseline",
        }
    }

    /// Whether the program is a build of Ticketing's server.
    pub(crate) const fn is_ticketing(self) -> bool {
        !matches!(self, Self::Echo | Self::Redis | Self::Valkey | Self::Etcd)
    }

    /// Returns the program of another system than Ticketing, if it is installed. What
    /// `benches/install.sh` has put into `tools` comes before `PATH`.
    pub(crate) fn find(self, tools: &Path) -> Option<PathBuf> {
        let (folder, name) = match self {
            Self::Echo => return env::current_exe().ok(),
            Self::Redis => ("redis/bin", "redis-server"),
            Self::Valkey => ("valkey/bin", "valkey-server"),
            Self::Etcd => ("bin", "etcd"),
            _ => return None,
        };
        tools.join(folder).join(name).canonicalize().ok().or_else(|| on_path(name))
    }

    /// Returns the driver for a single server.
    pub(crate) fn driver(self, lease_seconds: u8) -> AnyDriver {
        match self {
            Self::Redis => AnyDriver::Redis(RedisDriver::new(Dialect::Redis, lease_seconds)),
            Self::Valkey => AnyDriver::Redis(RedisDriver::new(Dialect::Valkey, lease_seconds)),
            Self::Etcd => AnyDriver::Etcd(EtcdDriver::new().with_lease(lease_seconds)),
            _ => AnyDriver::Ticketing(TicketingDriver::new().with_lease(lease_seconds)),
        }
    }

    /// Returns the version that the program prints.
    pub(crate) fn version(self, program: &Path) -> Option<String> {
        if self == Self::Echo {
            return None;
        }
        let output = Command::new(program).arg("--version").output().ok()?;
        version_in(&String::from_utf8_lossy(&output.stdout))
    }

    /// Starts a single server on a free loopback port, in a temporary directory.
    pub(crate) fn start(
        self,
        program: &Path,
        cores: &[usize],
        tuning: Tuning<'_>,
    ) -> io::Result<Process> {
        let address = free_address(Ipv4Addr::LOCALHOST)?;
        let mut spec = Spec {
            program: program.to_owned(),
            arguments: Vec::new(),
            variables: Vec::new(),
            address,
            cores: cores.to_owned(),
            home: TempDir::new()?,
        };
        match self {
            Self::Echo => spec.arguments = words(&[ECHO_ARGUMENT, &address.to_string()]),
            Self::Redis | Self::Valkey => spec.arguments = redis_arguments(address, tuning),
            Self::Etcd => {
                let peers = free_address(Ipv4Addr::LOCALHOST)?;
                let member = Slot { clients: address, peers };
                spec.arguments = etcd_arguments(0, &[member]);
            }
            _ => spec.variables = ticketing_variables(address, tuning),
        }
        Process::start(spec)
    }
}

fn ticketing_variables(address: SocketAddr, tuning: Tuning<'_>) -> Vec<(&'static str, String)> {
    let mut variables = vec![("TICKETING_LISTEN", address.to_string())];
    let limits = [
        ("TICKETING_MAX_KEYS", tuning.keys),
        ("TICKETING_MAX_CONNECTIONS", tuning.connections),
        ("TICKETING_THREADS", tuning.io_threads),
    ];
    let set = limits.into_iter().filter_map(|(name, limit)| Some((name, limit?.to_string())));
    variables.extend(set);
    variables.extend(tuning.token.map(|token| ("TICKETING_TOKEN", token.to_owned())));
    variables.extend(tuning.is_durable.then(|| ("TICKETING_DURABLE", "true".to_owned())));
    let state = tuning.state.or(tuning.is_durable.then_some(Path::new("state")));
    // Unlike `init`, this also works with the last release as the baseline.
    variables.extend(state.map(|_| ("TICKETING_ON_MISSING_STATE", "grant".to_owned())));
    let paths = [
        ("TICKETING_STATE_DIR", state.map(Path::to_owned)),
        ("TICKETING_TLS_CERT", tuning.certificate.map(Certificate::chain)),
        ("TICKETING_TLS_KEY", tuning.certificate.map(Certificate::key)),
    ];
    let set =
        paths.into_iter().filter_map(|(name, path)| Some((name, path?.display().to_string())));
    variables.extend(set);
    variables
}

/// Without persistence, unless the other servers have it too.
fn redis_arguments(address: SocketAddr, tuning: Tuning<'_>) -> Vec<OsString> {
    let port = address.port().to_string();
    let mut arguments = words(&["--bind", "127.0.0.1"]);
    if let Some(certificate) = tuning.certificate {
        arguments.extend(words(&["--port", "0", "--tls-port", &port, "--tls-auth-clients", "no"]));
        arguments.extend(["--tls-cert-file".into(), certificate.chain().into()]);
        arguments.extend(["--tls-key-file".into(), certificate.key().into()]);
    } else {
        arguments.extend(words(&["--port", &port]));
    }
    let has_log = if tuning.is_durable { "yes" } else { "no" };
    arguments.extend(words(&["--save", "", "--appendonly", has_log, "--appendfsync", "always"]));
    if let Some(connections) = tuning.connections {
        arguments.extend(words(&["--maxclients", &connections.to_string()]));
    }
    arguments
}

/// Returns the arguments of one node. Persistence cannot be turned off.
pub(crate) fn etcd_arguments(slot: usize, members: &[Slot]) -> Vec<OsString> {
    let Slot { clients, peers } = members[slot];
    let (name, clients, peers) =
        (format!("bench{slot}"), format!("http://{clients}"), format!("http://{peers}"));
    let member = |(slot, member): (usize, &Slot)| format!("bench{slot}=http://{}", member.peers);
    let cluster = members.iter().enumerate().map(member).collect::<Vec<_>>().join(",");
    let arguments = [
        ["--name", &name],
        ["--data-dir", "data"],
        ["--listen-client-urls", &clients],
        ["--advertise-client-urls", &clients],
        ["--listen-peer-urls", &peers],
        ["--initial-advertise-peer-urls", &peers],
        ["--initial-cluster", &cluster],
        ["--logger", "zap"],
        ["--log-level", "error"],
    ];
    words(arguments.as_flattened())
}

fn words(texts: &[&str]) -> Vec<OsString> {
    texts.iter().map(OsString::from).collect()
}

fn on_path(name: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|folder| folder.join(name)).find(|p| p.is_file())
}

/// Returns the first dotted number in the output of `--version`.
fn version_in(text: &str) -> Option<String> {
    let words = text.split(|letter: char| letter.is_whitespace() || letter == '=');
    let mut numbers = words.map(|word| word.trim_start_matches('v').trim_end_matches(','));
    let number = numbers.find(|word| {
        word.contains('.') && word.starts_with(|letter: char| letter.is_ascii_digit())
    });
    number.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_found_in_the_output_of_every_system() {
        let redis = "Redis server v=7.0.15 sha=00000000:0 malloc=jemalloc-5.3.0 bits=64";
        assert_eq!(version_in(redis).as_deref(), Some("7.0.15"));
        assert_eq!(version_in("etcd Version: 3.4.23\nGit SHA: x").as_deref(), Some("3.4.23"));
        assert_eq!(version_in("ticketing-server 0.1.0\n").as_deref(), Some("0.1.0"));
        assert_eq!(version_in("no version at all."), None);
    }

    #[test]
    fn only_durable_servers_get_settings_for_the_disk() {
        let address = ([127, 0, 0, 1], 10).into();
        for (is_durable, log) in [(false, "no"), (true, "yes")] {
            let tuning = Tuning { is_durable, ..Tuning::default() };
            let expected = words(&["--appendonly", log, "--appendfsync", "always"]);
            assert!(redis_arguments(address, tuning).ends_with(&expected));
            let variables = ticketing_variables(address, tuning);
            for name in ["TICKETING_DURABLE", "TICKETING_ON_MISSING_STATE", "TICKETING_STATE_DIR"] {
                assert_eq!(variables.iter().any(|(set, _)| *set == name), is_durable, "{name}");
            }
        }
    }

    #[test]
    fn every_etcd_node_gets_the_addresses_of_all_nodes() {
        let member = |port: u16| Slot {
            clients: ([127, 0, 0, 1], port).into(),
            peers: ([127, 0, 0, 1], port + 1).into(),
        };
        let arguments = etcd_arguments(1, &[member(10), member(20)]);
        for expected in ["bench1", "http://127.0.0.1:20", "http://127.0.0.1:21"] {
            assert!(arguments.contains(&expected.into()), "{arguments:?}");
        }
        let all = "bench0=http://127.0.0.1:11,bench1=http://127.0.0.1:21";
        assert!(arguments.contains(&all.into()), "{arguments:?}");
    }
}
