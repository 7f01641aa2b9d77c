//! The subcommands of `ticketing-server`.

pub(crate) mod admin_client;
mod admin_socket;
mod authority;
pub(crate) mod certificates;
pub(crate) mod check;
pub(crate) mod cluster;
mod cluster_status;
pub(crate) mod dev;
pub(crate) mod drain;
pub(crate) mod locks;
mod new_cluster;
mod new_directory;
mod nodes;
pub(crate) mod output;
mod random;
pub(crate) mod release;
mod remote;
pub(crate) mod status;
mod status_json;
mod status_text;
pub(crate) mod step_down;
mod table;
mod target;
mod url;
