//! Warns operators about clients that can reach this node but not the leader.

use crate::driver::warning_limit::WarningLimit;
use crate::limits::REFUSAL_LOG_PAUSE;
use crate::log_targets;
use ticketing_auth::visible;
use ticketing_engine::cluster::health::redirects::CutOffClient;
use ticketing_engine::cluster::health::status::NodeStatus;
use ticketing_lock_core::Instant;
use tracing::warn;

const REMEDY: &str = "check the leader's firewall, its certificate, its address in the client's \
    URL, and that it accepts the client's token";

/// Formats the warning about a cut-off client for the status and the live page.
pub(crate) fn warning(cut_off: &CutOffClient, shows_names: bool) -> String {
    let CutOffClient { client, leader_slot } = cut_off;
    let mut who = String::from(if shows_names { "the client" } else { "a client" });
    if shows_names {
        who.extend(client.name.as_deref().map(|name| format!(" \"{}\"", visible(name))));
        who.extend(client.application().map(|name| format!(" of the application {name}")));
        who.extend(client.address.map(|address| format!(" at {address}")));
    }
    format!("{who} has reached this node but not the leader (slot {leader_slot}); {REMEDY}")
}

/// Logs clients that can't reach the leader, at a limited rate.
#[derive(Debug, Default)]
pub(crate) struct CutOffLog {
    logged_count: u64,
    limit: WarningLimit,
}

impl CutOffLog {
    pub(crate) fn update(&mut self, status: &NodeStatus, now: Instant) {
        if status.long_redirect_count > self.logged_count
            && let Some(CutOffClient { client, leader_slot }) = &status.cut_off
            && self.limit.allows(now, REFUSAL_LOG_PAUSE)
        {
            self.logged_count = status.long_redirect_count;
            warn!(
                target: log_targets::CUT_OFF,
                name = client.name.as_deref(),
                application = client.application(),
                client = client.address.map(display),
                leader_slot,
                "a client has reached this node but not the leader; {REMEDY}"
            );
        }
    }
}
