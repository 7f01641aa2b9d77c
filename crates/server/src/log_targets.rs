//! The targets of all log statements. Operators filter by them in `TICKETING_LOG`, so a released
//! value never changes. The values look like module paths, but don't follow the code when it moves.
//!
//! `cargo xtask tidy` refuses a statement that doesn't begin with `target: log_targets::NAME`.

pub(crate) const ADMIN: &str = "ticketing_server::net::observe::admin";
pub(crate) const ADMIN_CHANGES: &str = "ticketing_server::net::observe::admin::changes";
pub(crate) const ADMIN_OPERATOR: &str = "ticketing_server::net::observe::admin::operator";
pub(crate) const ADMIN_REMOTE: &str = "ticketing_server::net::observe::admin::remote";
#[cfg(unix)]
pub(crate) const CHILD: &str = "ticketing_server::os::child";
pub(crate) const CLIENT_HANDSHAKE: &str = "ticketing_server::net::clients::handshake";
pub(crate) const CREDENTIAL_FILES: &str = "ticketing_server::net::transport::credentials::files";
pub(crate) const CREDENTIAL_RELOAD: &str = "ticketing_server::net::transport::credentials::reload";
pub(crate) const CUT_OFF: &str = "ticketing_server::net::shared::cut_off";
pub(crate) const DEV: &str = "ticketing_server::commands::dev";
pub(crate) const DEV_PLAN: &str = "ticketing_server::commands::dev::plan";
pub(crate) const DRAINS: &str = "ticketing_server::net::observe::drains";
pub(crate) const DURABLE: &str = "ticketing_server::net::persist::durable";
/// Expired locks. Operators turn this target off to keep their keys out of the log, so messages
/// about busy keys use it too.
pub(crate) const EXPIRIES: &str = "ticketing_server::net::observe::expiries";
pub(crate) const FROZEN: &str = "ticketing_server::net::observe::frozen";
/// The grants of `TICKETING_LOG_GRANTS`. That setting turns this target on.
pub(crate) const GRANTS: &str = "ticketing_server::net::observe::grants";
pub(crate) const HTTP_CONNECTIONS: &str = "ticketing_server::net::observe::http::connections";
pub(crate) const LISTENER: &str = "ticketing_server::net::transport::listener";
pub(crate) const MEMORY: &str = "ticketing_server::os::memory";
pub(crate) const MOST_KEYS: &str = "ticketing_server::net::shared::most_keys";
pub(crate) const NODE_DISK: &str = "ticketing_server::net::persist::node";
/// Changes of a node's state, such as its role, its leader and the members.
pub(crate) const NODE_STATE: &str = "ticketing_server::net::peers";
pub(crate) const OPEN_FILES: &str = "ticketing_server::os::open_files";
pub(crate) const OUTCOMES: &str = "ticketing_server::net::shared::outcomes";
pub(crate) const PEER_ACCEPT: &str = "ticketing_server::net::peers::accept";
pub(crate) const PEER_DIAL: &str = "ticketing_server::net::peers::dial";
pub(crate) const PEER_SNAPSHOT: &str = "ticketing_server::net::peers::snapshot";
pub(crate) const PROGRAM: &str = "ticketing_server::program";
pub(crate) const ROLE: &str = "ticketing_server::net::role";
pub(crate) const SERVER: &str = "ticketing_server::net::server";
#[cfg(unix)]
pub(crate) const SERVICE_MANAGER: &str = "ticketing_server::os::service_manager";
#[cfg(unix)]
pub(crate) const SIGNALS: &str = "ticketing_server::os::signals";
pub(crate) const SINGLE_DISK: &str = "ticketing_server::net::persist::disk";
pub(crate) const SINGLE_START: &str = "ticketing_server::net::persist::single";
pub(crate) const START_DELAY: &str = "ticketing_server::os::start_delay";
pub(crate) const STATE_FILES: &str = "ticketing_server::storage::single";
pub(crate) const STOP: &str = "ticketing_server::net::stop";
#[cfg(windows)]
pub(crate) const WINDOWS_CHILD: &str = "ticketing_server::os::windows::child";
