//! The subcommands of `ticketing-server`.

mod authority;
pub(crate) mod certificates;
pub(crate) mod check;
pub(crate) mod cluster;
mod cluster_status;
pub(crate) mod dev;
pub(crate) mod drain;
pub(crate) mod history;
pub(crate) mod init;
pub(crate) mod locks;
mod new_cluster;
mod new_directory;
pub(crate) mod output;
mod random;
pub(crate) mod release;
pub(crate) mod status;
mod status_json;
pub(crate) mod step_down;
mod table;
mod target;
mod url;
