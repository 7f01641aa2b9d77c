//! Handles `drain` and `step-down`, the requests with which operators prepare for maintenance.

use super::operator::Operator;
use crate::admin::change_lines::{DrainLine, LeaderLine};
use crate::driver::Shared;
use crate::limits::{ADMIN_POLL_PAUSE, HAND_OVER_TIME_MAX, STEP_DOWN_TIME_MAX};
use crate::log_targets;
use std::io::ErrorKind;
use ticketing_engine::cluster::drain::DrainWait;
use ticketing_engine::cluster::drain::request::DrainOutcome;
use ticketing_engine::limits::DRAIN_REQUEST_TIME_MAX;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_lock_core::{Instant, lease_time};
use tokio::time::{sleep, timeout};
use tracing::info;

/// Begins or cancels a drain. In a cluster, waits until a majority has confirmed the change.
pub(super) async fn set_draining(
    operator: &mut Operator<'_>,
    shared: &Shared,
    is_on: bool,
) -> Result<(), String> {
    if shared.cluster(|engine, _| engine.member().is_none()) == Some(true) {
        return Err(
            "this node has not joined the cluster yet, so nothing has changed; try another node"
                .into(),
        );
    }

    shared.set_draining(is_on);
    let mut is_awaited = true;
    // Keep polling even if the operator disconnects, because the request may still take effect and
    // then has to be logged.
    while !is_confirmed(shared, is_on)? {
        if is_awaited && !keep_waiting(operator).await {
            is_awaited = false;
            if shared.cluster(|engine, _| engine.abandon_drain_request(is_on)) == Some(true) {
                info!(
                    target: log_targets::ADMIN_CHANGES,
                    "an operator interrupted `drain` before the drain started"
                );
            }
        }
        sleep(ADMIN_POLL_PAUSE).await;
    }

    match is_on {
        true => info!(
            target: log_targets::ADMIN_CHANGES,
            "an operator has begun a drain: nothing new is granted"
        ),
        false => info!(target: log_targets::ADMIN_CHANGES, "an operator has cancelled the drain"),
    }
    Ok(())
}

/// Sends an empty line as a keep-alive to the operator's command. Returns `false` if the command
/// has disconnected. A write timeout doesn't count, since it only means that the command is
/// suspended.
async fn keep_waiting(operator: &mut Operator<'_>) -> bool {
    operator.write(b"\n").await.err().is_none_or(|error| error.kind() == ErrorKind::TimedOut)
}

fn is_confirmed(shared: &Shared, is_on: bool) -> Result<bool, String> {
    let outcome = shared.cluster(|engine, now| engine.drain_outcome(is_on, now));
    let seconds = DRAIN_REQUEST_TIME_MAX.as_secs();
    match outcome.unwrap_or(Some(DrainOutcome::Confirmed)) {
        None => Ok(false),
        Some(DrainOutcome::Confirmed) => Ok(true),
        Some(DrainOutcome::Overtaken) => Err(
            "another operator started or cancelled a drain at the same time; `ticketing-server \
                 status` shows whether the cluster is draining"
                .into(),
        ),
        Some(DrainOutcome::Unconfirmed) => Err(format!(
            "a majority of the nodes has not confirmed the request within {seconds} s, but it may \
             still take effect; run `drain` or `drain --cancel` on a node that is ready"
        )),
        Some(DrainOutcome::Unreached) => Err(format!(
            "this node could not reach a leader and a majority within {seconds} s, so nothing has \
             changed; try another node, or see `ticketing-server status` for the cause"
        )),
    }
}

pub(super) fn drain_progress(shared: &Shared) -> DrainLine {
    let logged = shared.cluster(|engine, now| (engine.is_draining(), engine.drain_wait(now)));
    if let Some((is_draining, wait)) = logged {
        let locks = if let Some(DrainWait::Locks(count)) = wait { count } else { 0 };
        return DrainLine { is_draining, waiting_for: wait.map(|wait| wait.to_string()), locks };
    }

    // Read the drain flag first. If it is set, nothing can be granted between the following reads.
    let is_draining = shared.is_draining();
    let recorded_leases_left = shared.time_to_active();
    let locks = shared.read_locks(|table, _, _| table.grant_count());
    let possible_leases_left =
        shared.now().until(Instant::from_nanos(0).after(lease_time(LEASE_SECONDS_MAX)));

    let waiting_for = if locks > 0 {
        Some(DrainWait::Locks(locks).to_string())
    } else if !recorded_leases_left.is_zero() {
        Some(format!(
            "the predecessor's leases, {:.0} s",
            recorded_leases_left.as_secs_f64().ceil()
        ))
    } else if !possible_leases_left.is_zero() && !shared.records_leases() {
        Some(format!(
            "the leases that a previous run may have granted, {:.0} s; without \
             TICKETING_STATE_DIR, this server knows nothing about them",
            possible_leases_left.as_secs_f64().ceil()
        ))
    } else {
        None
    };
    DrainLine { is_draining, waiting_for, locks }
}

/// Hands the leadership over if this node has it, and waits until another node leads.
pub(super) async fn step_down(shared: &Shared) -> Result<LeaderLine, String> {
    let begun = shared.cluster(|engine, now| (!engine.is_single()).then(|| engine.step_down(now)));
    let has_led = begun
        .flatten()
        .ok_or("this is a single server, so there is no other node to take over as leader")?;
    if has_led {
        info!(target: log_targets::ADMIN_CHANGES, "an operator has asked this node to step down");
    }

    let leader = async {
        loop {
            let settled = shared.cluster(|engine, now| {
                let status = engine.status(now);
                let leader = status.leader_slot()?;
                if engine.is_stepping_down() { None } else { Some((leader, status.slot)) }
            });
            match settled.flatten() {
                Some(slots) => return slots,
                None => sleep(ADMIN_POLL_PAUSE).await,
            }
        }
    };

    match timeout(STEP_DOWN_TIME_MAX, leader).await {
        Ok((leader_slot, own)) if leader_slot != own => Ok(LeaderLine { leader_slot, has_led }),
        Ok(_) => Err(format!(
            "no other node took over within {} s, so this one is still the leader; check that \
             `status` is healthy, and try again",
            HAND_OVER_TIME_MAX.as_secs()
        )),
        Err(_) => Err("this node has no leader; run `ticketing-server status` to see why".into()),
    }
}
