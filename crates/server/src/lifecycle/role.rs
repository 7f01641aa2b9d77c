//! Builds the kind of server that the settings ask for: a single server, a durable single server or
//! a cluster node.

use super::durable::{DurableDisk, durable_server};
use super::node::{ClusterNode, cluster_node};
use super::single::{SingleServer, single_server};
use super::start_error::StartError;
use super::state_choice::StateChoice;
use crate::clock::Clock;
use crate::config::Settings;
use crate::credentials::CredentialFiles;
use crate::driver::Shared;
use crate::driver::disk::single::Disk;
use crate::driver::node::SharedNode;
use crate::network::transport::reserved::ReservedPorts;
use std::sync::Arc;
use ticketing_auth::SINGLE_FINGERPRINT;
use ticketing_wire_codec::{Mode, Slot};

/// The kind of server, with the parts that only this kind has.
pub(super) enum Role {
    /// A single server that isn't durable. See [`SingleServer`] for the fields.
    Single {
        disk: Option<Disk>,
        forgets_locks: bool,
    },
    Durable(SharedNode, DurableDisk),
    Node(Box<ClusterNode>),
}

impl Role {
    /// Builds the role and engine that the settings ask for, restoring the engine from the state
    /// directory if there is one.
    pub(super) fn build(
        settings: &Settings,
        choice: &StateChoice,
        files: &mut CredentialFiles,
        ports: &mut ReservedPorts,
        clock: Clock,
    ) -> Result<(Arc<Shared>, Self), StartError> {
        let config = settings.cluster().map_err(|error| StartError::Config(error.into()))?;
        let log_directory = if settings.durable { settings.state_dir.as_deref() } else { None };
        match (config, log_directory) {
            (None, None) => {
                let SingleServer { shared, disk, forgets_locks } =
                    single_server(settings, choice, clock)?;
                Ok((shared, Self::Single { disk, forgets_locks }))
            }
            (None, Some(path)) => {
                let (shared, disk) = durable_server(settings, choice, path, clock)?;
                Ok((shared.to_shared(), Self::Durable(shared, disk)))
            }
            (Some(config), _) => {
                let node = cluster_node(settings, config, files, ports, clock)?;
                Ok((node.shared.to_shared(), Self::Node(Box::new(node))))
            }
        }
    }

    /// The token above which this run begins. Must be called before the first grant.
    pub(super) fn token_floor(&self, shared: &Shared) -> u64 {
        match self {
            Self::Durable(_, disk) => disk.token_floor,
            _ => shared.read_locks(|table, _, _| table.token_last()),
        }
    }

    /// The mode that the server announces in its hello, and the fingerprint that a client's proof
    /// must cover.
    pub(super) fn identity(&self) -> (Mode, [u8; 32]) {
        match self {
            Self::Single { .. } | Self::Durable(..) => (Mode::Single, SINGLE_FINGERPRINT),
            Self::Node(node) => {
                let self_slot = Slot::new(node.config.slot).expect("checked against the slots");
                (Mode::Cluster { self_slot }, node.config.fingerprint())
            }
        }
    }
}
