//! The mutants of the search for clients that are cut off from the leader.

use super::list::{ENGINE, Mutant};

pub(super) const OF_REDIRECTS: &[Mutant] = &[
    Mutant {
        name: "cut-off-unnoticed",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "streak.is_long()",
        wrong: "false",
    },
    Mutant {
        name: "cut-off-too-soon",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "self.first_at.until(self.last_at) >= REDIRECT_TIME_MAX",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-after-two-bursts",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "self.round_at.until(now) >= REDIRECT_ROUND_TIME",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-across-a-pause",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "self.last_at.until(now) < REDIRECT_PAUSE_MAX",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-across-connections",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "self.session == session",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-across-leaders",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "self.streaks.clear()",
        wrong: "()",
    },
    Mutant {
        name: "cut-off-named-for-ever",
        package: ENGINE,
        file: "cluster/health/redirects.rs",
        right: "now < *until",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-by-a-drain",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "!self.process.drain.is_on()",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-by-old-leases",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "!has_old_leases",
        wrong: "true",
    },
    Mutant {
        name: "cut-off-by-releases",
        package: ENGINE,
        file: "requests/intake.rs",
        right: "releases += 1;\n            «current.reply(refusal)»",
        wrong: "self.locks.record_refusal(&self.sessions, current.session, refusal, now); \
                current.reply(refusal)",
    },
    Mutant {
        name: "cut-off-by-probes",
        package: ENGINE,
        file: "requests/intake.rs",
        right: "replaced.is_some()",
        wrong: "true",
    },
];
