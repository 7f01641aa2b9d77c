//! The mutants of the choice of the leader, and of its entries in flight.

use super::list::{ENGINE, Mutant};

pub(super) const OF_LEADERS: &[Mutant] = &[
    Mutant {
        name: "unreachable-leader-leads-on",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "self.unreachable_elapsed >= UNREACHABLE_TIME_MAX",
        wrong: "false",
    },
    Mutant {
        name: "reached-leader-steps-down",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "self.traffic.observe(sessions)",
        wrong: "self.traffic.observe(sessions) && self.is_unreachable",
    },
    Mutant {
        name: "stray-client-moves-the-leader",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "follower.is_redirecting && «has_more»",
        wrong: "true",
    },
    Mutant {
        name: "slow-leader-steps-down-at-once",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "self.slow_elapsed >= SLOW_TIME_MAX",
        wrong: "true",
    },
    Mutant {
        name: "slow-leaders-do-not-pause",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "self.is_pausing(own.peers, now)",
        wrong: "false",
    },
    Mutant {
        name: "step-down-of-an-operator-undone",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "!follower.declines",
        wrong: "true",
    },
    Mutant {
        name: "unreachable-node-leads-again",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "!fitness.is_unreachable",
        wrong: "true",
    },
    Mutant {
        name: "busy-leader-seems-far",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "self.traffic.is_busy()",
        wrong: "false",
    },
    Mutant {
        name: "successor-has-other-settings",
        package: ENGINE,
        file: "cluster/node/reports.rs",
        right: "self.differs_for_clients(&report.settings)",
        wrong: "false",
    },
    Mutant {
        name: "best-successor-not-awaited",
        package: ENGINE,
        file: "cluster/node/drive.rs",
        right: "log.is_best_successor_behind()",
        wrong: "false",
    },
    Mutant {
        name: "old-syncs-count",
        package: ENGINE,
        file: "cluster/disk/sync_times.rs",
        right: "end.until(now) < RECENT_SYNC_AGE_MAX",
        wrong: "true",
    },
    Mutant {
        name: "entries-leave-in-a-bunch",
        package: ENGINE,
        file: "cluster/leader/proposals.rs",
        right: "now >= due",
        wrong: "true",
    },
    Mutant {
        name: "bytes-in-flight-unbounded",
        package: ENGINE,
        file: "cluster/leader/proposals.rs",
        right: "self.in_flight_size_bytes() + size_bytes",
        wrong: "0",
    },
    Mutant {
        name: "connections-break-no-tie",
        package: ENGINE,
        file: "cluster/leader/policy.rs",
        right: "u64::from(tie_break)",
        wrong: "0",
    },
];
