//! The mutants of the rule for frozen waiters.

use super::list::{ENGINE, Mutant};

pub(super) const OF_FROZEN: &[Mutant] = &[
    Mutant {
        name: "frozen-waiter-granted",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "self.skips(sessions, owner, lease_seconds, now)",
        wrong: "false",
    },
    Mutant {
        name: "skipped-grant-kept",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "self.abandon(grant)",
        wrong: "()",
    },
    Mutant {
        name: "skipped-grant-sent",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "self.skip(sessions, Orphan { owner, token })",
        wrong: "{ self.answer(sessions, Answered::Waiter, cause, event, now); \
                self.skip(sessions, Orphan { owner, token }) }",
    },
    Mutant {
        name: "skip-without-the-leader",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "«self.refuse_waiter(sessions, owner)»;",
        wrong: "sessions.post(owner.session, refused(owner, ErrorCode::NotActive))",
    },
    Mutant {
        name: "single-server-names-a-leader",
        package: ENGINE,
        file: "cluster/node/process.rs",
        right: "self.single.is_none()",
        wrong: "true",
    },
    Mutant {
        name: "skip-during-a-hand-over",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "bool {\n        «self.process.hand_over.stage() == Stage::Inactive»",
        wrong: "true",
    },
    Mutant {
        name: "skip-while-an-answer-is-owed",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "!self.leadership.unanswered().is_undecided(owner.session)",
        wrong: "true",
    },
    Mutant {
        name: "silence-counted-before-the-answer",
        package: ENGINE,
        file: "cluster/node/apply.rs",
        right: "sessions.get(owner.session).silence.restart(now)",
        wrong: "()",
    },
    Mutant {
        name: "silence-counted-across-a-stall",
        package: ENGINE,
        file: "requests/sessions/frozen.rs",
        right: "self.since.max(server.runs_since(now))",
        wrong: "self.since",
    },
    Mutant {
        name: "skip-within-the-lease",
        package: ENGINE,
        file: "requests/sessions/frozen.rs",
        right: "silence > lease",
        wrong: "true",
    },
    Mutant {
        name: "skip-for-a-name-alone",
        package: ENGINE,
        file: "requests/sessions/frozen.rs",
        right: "self.expired_grant_at >= Some(self.since)",
        wrong: "true",
    },
];
