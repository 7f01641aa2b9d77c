//! The mutants of the orders to drain.

use super::list::{ENGINE, Mutant};

pub(super) const OF_DRAINS: &[Mutant] = &[
    Mutant {
        name: "drain-ordered-without-a-majority",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "!drain.is_majority(lead.slot, agrees)",
        wrong: "false",
    },
    Mutant {
        name: "drain-trusts-an-earlier-answer",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "asked >= self.since",
        wrong: "true",
    },
    Mutant {
        name: "drain-ordered-by-any-node",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "term.map_or(Answer::Old, Answer::Term)",
        wrong: "term.map_or(Answer::Old, |_| Answer::Old)",
    },
    Mutant {
        name: "drain-confirmed-alone",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "drain.is_shared_by(slot)",
        wrong: "true",
    },
    Mutant {
        name: "drain-confirmed-without-the-leader",
        package: ENGINE,
        file: "cluster/health/drain.rs",
        right: "counts(&leader)",
        wrong: "true",
    },
    Mutant {
        name: "drain-number-lacks-the-term",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "term.saturating_mul(NUMBERS_PER_TERM)",
        wrong: "0",
    },
    Mutant {
        name: "drain-request-takes-a-stale-order",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "term_of(order) >= term",
        wrong: "true",
    },
    Mutant {
        name: "late-drain-request-is-fulfilled",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "report.order == own",
        wrong: "true",
    },
    Mutant {
        name: "drain-request-of-another-term-is-fulfilled",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "report.term == Some(term)",
        wrong: "true",
    },
    Mutant {
        name: "drain-request-outlives-its-command",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "&& «now < self.until»",
        wrong: "true",
    },
    Mutant {
        name: "deposed-leader-orders-a-drain",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "term_of(own) > term",
        wrong: "false",
    },
    Mutant {
        name: "drain-waits-for-an-old-leader",
        package: ENGINE,
        file: "cluster/health/drain_request.rs",
        right: "self.answers.contains(&Answer::Old)",
        wrong: "false",
    },
    Mutant {
        name: "drain-learnt-only-from-the-leader",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "report.drain.filter(|_| «is_own_group»)",
        wrong: "is_own_group && self.leader_slot == Some(slot)",
    },
];
