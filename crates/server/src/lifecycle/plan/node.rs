//! The plan of a cluster node. A member's locks and tokens come from its cluster, so the plan is
//! mostly about what a bootstrap must wait for.

use crate::storage::directory::StateError;
use crate::storage::foreign::ForeignLocks;
use std::path::PathBuf;
use std::time::Duration;
use ticketing_engine::limits::OLD_LEASES_WAIT_SECONDS;

/// Everything that a node's start depends on, apart from its own log.
#[derive(Default)]
pub(crate) struct Facts {
    pub(crate) directory: Option<PathBuf>,
    /// Whether the directory may have belonged to a member of this cluster.
    pub(crate) was_member: bool,
    /// The newest token of that member, if the directory has its log. It is only read if there is
    /// a `single` to compare it with.
    pub(crate) logged_token: Option<u64>,
    /// What the last single server has left in the directory.
    pub(crate) single: Option<ForeignLocks>,
    /// What other clusters have left there. It isn't read if the node `was_member`.
    pub(crate) cluster: Option<ForeignLocks>,
    /// Whether the nodes would bootstrap the cluster again if they all lost their state now.
    pub(crate) may_bootstrap_again: bool,
    /// Whether an earlier process has left its
    /// [`GrantFile`](crate::storage::grant_file::GrantFile).
    pub(crate) has_granted: bool,
    /// The error that creating that file would give a node without a directory.
    pub(crate) grant_file_error: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Plan {
    /// How long a cluster that this process helps to bootstrap grants nothing, counted from now.
    pub(crate) foreign_time_left: Duration,
    /// Whether such a cluster must wait for the longest lease, whenever it is bootstrapped.
    pub(crate) assumes_old_leases: bool,
    /// Whether the node creates its grant file at the cluster's first grant.
    pub(crate) leaves_file: bool,
    /// The token that the node records to show that it used the directory after the last single
    /// server. Its cluster's tokens cannot show that. They count up from the time of the last
    /// election, so they can be below those of a single server that ran before the node moved
    /// there.
    pub(crate) token_floor_min: u64,
    pub(crate) warnings: Vec<String>,
}

/// # Errors
/// If the node must not start.
pub(crate) fn decide(facts: Facts) -> Result<Plan, StateError> {
    let Facts { directory, was_member, single, cluster, may_bootstrap_again, .. } = facts;
    let single_token = single.as_ref().map_or(0, |single| single.token);

    // A member would resume at once. Its token is above that of any single server before its run.
    let has_leases = single.as_ref().is_some_and(|single| !single.time_left.is_zero());
    let is_newer = facts.logged_token.is_some_and(|logged| single_token >= logged);
    if let Some(path) = directory.as_ref().filter(|_| has_leases && is_newer) {
        return Err(StateError::NewerSingle(path.clone()));
    }

    // Otherwise a member's cluster has waited for these leases at its first start.
    let foreign = single.into_iter().chain(cluster).filter(|_| !was_member);
    let foreign = foreign.max_by_key(|foreign| foreign.time_left);
    let mut warnings = Vec::from_iter(foreign.as_ref().and_then(ForeignLocks::warning));

    // A node with a directory only needs the file if its path is wrong, and may have no place for
    // it.
    let needs_file = may_bootstrap_again && directory.is_none();
    let missed_file = facts.grant_file_error.filter(|_| needs_file);
    warnings.extend(missed_file.as_ref().map(|error| {
        format!(
            "{error}. This node therefore can't tell a first start from a restart, so a cluster \
             that it helps to bootstrap will grant nothing for {OLD_LEASES_WAIT_SECONDS} s"
        )
    }));

    Ok(Plan {
        foreign_time_left: foreign.map(|foreign| foreign.time_left).unwrap_or_default(),
        assumes_old_leases: facts.has_granted || missed_file.is_some(),
        leaves_file: may_bootstrap_again,
        token_floor_min: if single_token == 0 { 0 } else { single_token.saturating_add(1) },
        warnings,
    })
}
