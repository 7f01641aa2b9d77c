//! The mutants. Each one replaces one expression, and is named after what goes wrong.

/// This file, for messages.
pub(super) const PATH: &str = file!();

pub(super) const LOG: &str = "raft-log";
pub(super) const ENGINE: &str = "engine";
pub(super) const TABLE: &str = "lock-core";

pub(super) struct Mutant {
    pub(super) name: &'static str,
    /// The directory in `crates`.
    pub(super) package: &'static str,
    /// The path in its `src`.
    pub(super) file: &'static str,
    /// An expression that occurs once in the file. If it needs text around it to be unique, `«` and
    /// `»` mark the expression.
    pub(super) right: &'static str,
    /// An expression of the same type.
    pub(super) wrong: &'static str,
}

/// Those of the durable log, the order of waiters, long holds and drains have files of their own.
pub(super) const OF_CLUSTER: &[Mutant] = &[
    // Members
    Mutant {
        name: "joiner-admitted-while-old-process-lives",
        package: ENGINE,
        file: "cluster/leader/admissions.rs",
        right: "own.log.status().members.iter().any(lives)",
        wrong: "false",
    },
    Mutant {
        name: "voter-changes-its-id",
        package: ENGINE,
        file: "cluster/membership/bootstrap.rs",
        right: "«is_learner» && group == own_group",
        wrong: "true",
    },
    Mutant {
        name: "learner-keeps-its-first-id",
        package: ENGINE,
        file: "cluster/membership/bootstrap.rs",
        right: "own < node",
        wrong: "false",
    },
    Mutant {
        name: "learner-promoted-before-it-has-caught-up",
        package: LOG,
        file: "node/drive.rs",
        right: "let Some(new) = «ready»",
        wrong: "self.membership.learners.iter().copied().find(|id| self.is_heard(*id))",
    },
    Mutant {
        name: "group-not-checked",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "|| «group != self.member.epoch.group()»",
        wrong: "false",
    },
    Mutant {
        name: "incarnation-of-member-not-checked",
        package: ENGINE,
        file: "cluster/membership/lineage.rs",
        right: "heard.incarnation == incarnation",
        wrong: "true",
    },
    Mutant {
        name: "incarnation-of-joiner-not-checked",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "if !«self.process.peers[slot].is_linked(incarnation)» {",
        wrong: "true",
    },
    Mutant {
        name: "replacement-never-ends",
        package: LOG,
        file: "node/drive.rs",
        right: "self.leave_joint()",
        wrong: "false",
    },
    // Entries and leadership
    Mutant {
        name: "batches-reordered-after-refused-proposal",
        package: ENGINE,
        file: "cluster/leader/proposals.rs",
        right: "self.pending.push_front(batch)",
        wrong: "self.pending.push_back(batch)",
    },
    Mutant {
        name: "newest-batch-proposed-first",
        package: ENGINE,
        file: "cluster/leader/proposals.rs",
        right: "self.pending.pop_front()",
        wrong: "self.pending.pop_back()",
    },
    Mutant {
        name: "undecided-request-redirected",
        package: ENGINE,
        file: "cluster/leader/unanswered.rs",
        right: "Reply::Indeterminate { request_id }",
        wrong: "Reply::Moved { request_id, leader: None }",
    },
    Mutant {
        name: "ended-grant-taken-for-its-successor",
        package: TABLE,
        file: "store/recent.rs",
        right: "node.number == token",
        wrong: "true",
    },
    Mutant {
        name: "release-unanswered-after-leadership",
        package: ENGINE,
        file: "cluster/leader/unanswered.rs",
        right: "chain(«self.others».owners())",
        wrong: "Tally::default()",
    },
    Mutant {
        name: "waiters-of-last-term-kept",
        package: ENGINE,
        file: "cluster/node/drive.rs",
        right: "self.enqueue(Command::ClearWaiters)",
        wrong: "()",
    },
    Mutant {
        name: "follower-logs-busy-keys",
        package: ENGINE,
        file: "requests/statistics/key_log.rs",
        right: "«self.is_own» {\n            self.log.busy_keys",
        wrong: "true",
    },
    Mutant {
        name: "snapshot-hides-missed-grants",
        package: ENGINE,
        file: "cluster/log/replica.rs",
        right: "«self.key_log.table_replaced()»",
        wrong: "()",
    },
    Mutant {
        name: "replicated-timeout-not-logged",
        package: TABLE,
        file: "table/hand_off.rs",
        right: "self.expire_wait(waiter, events)",
        wrong: "self.time_out_waiter(waiter, events)",
    },
    Mutant {
        name: "lost-expiry-not-repeated",
        package: ENGINE,
        file: "cluster/log/replica.rs",
        right: "self.table.rearm_due()",
        wrong: "()",
    },
    Mutant {
        name: "leader-reads-before-it-is-up-to-date",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "|| «!self.leadership.has_applied_own_entry()»",
        wrong: "false",
    },
    Mutant {
        name: "snapshot-not-installed",
        package: LOG,
        file: "node/drive.rs",
        right: "machine.install(image)",
        wrong: "()",
    },
    // Requests without a client
    Mutant {
        name: "withdrawn-connection-stays-open",
        package: ENGINE,
        file: "cluster/log/replica.rs",
        right: "self.named_sessions.push(target.session)",
        wrong: "()",
    },
    Mutant {
        name: "undelivered-grant-kept",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "self.enqueue(Command::Reclaim { owner, token })",
        wrong: "()",
    },
    Mutant {
        name: "orphans-not-reported",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "self.broadcast(&report);\n        «self.report_orphans()»",
        wrong: "()",
    },
    // Locks
    Mutant {
        name: "lease-without-clock-margin",
        package: TABLE,
        file: "store/timers.rs",
        right: "now.after_lease(node.lease_seconds)",
        wrong: "now.after_seconds(node.lease_seconds)",
    },
    Mutant {
        name: "token-used-twice",
        package: TABLE,
        file: "table/acquire.rs",
        right: "self.token_last += «1»",
        wrong: "u64::from(self.grant_count() == 0)",
    },
    Mutant {
        name: "token-not-compared",
        package: TABLE,
        file: "store/mod.rs",
        right: "self.nodes.get(holder).number == token",
        wrong: "true",
    },
    Mutant {
        name: "set-granted-with-one-free-key",
        package: TABLE,
        file: "table/acquire.rs",
        right: "is_free: «found_count == 0»",
        wrong: "found_count < keys.len()",
    },
    Mutant {
        name: "withdrawal-keeps-the-grant",
        package: TABLE,
        file: "table/hand_off.rs",
        right: "self.store.grant_of(target)",
        wrong: "None",
    },
    Mutant {
        name: "withdrawal-keeps-the-waiter",
        package: TABLE,
        file: "table/hand_off.rs",
        right: "self.store.waiter_of(target)",
        wrong: "None",
    },
    // Restarts
    Mutant {
        name: "successor-does-not-name-earlier-processes",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "self.process.send(slot, PeerMessage::Resumed { group, node, restart_count })",
        wrong: "drop((group, node, restart_count))",
    },
    // Epochs
    Mutant {
        name: "next-epoch-grants-at-once",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "Role::Leader(_) if «member.replica.has_old_leases()»",
        wrong: "false",
    },
    Mutant {
        name: "next-epoch-takes-tokens-from-the-clock",
        package: ENGINE,
        file: "cluster/membership/bootstrap.rs",
        right: "floor.saturating_add(EPOCH_TOKEN_COUNT_MAX)",
        wrong: "0",
    },
    Mutant {
        name: "next-epoch-begins-with-a-minority-of-directories",
        package: ENGINE,
        file: "cluster/membership/bootstrap.rs",
        right: "floors.len() <= all.len() / 2",
        wrong: "false",
    },
    Mutant {
        name: "bootstrap-after-the-window",
        package: ENGINE,
        file: "cluster/membership/bootstrap.rs",
        right: "now < self.settings.bootstrap_until",
        wrong: "true",
    },
    Mutant {
        name: "old-leases-ended-as-an-orphan",
        package: ENGINE,
        file: "cluster/log/orphans.rs",
        right: "orphan.owner != OLD_LEASES_OWNER",
        wrong: "true",
    },
    Mutant {
        name: "learner-names-a-dead-leader",
        package: LOG,
        file: "election.rs",
        right: "node.election_elapsed_ticks() > ELECTION_TICKS_MAX",
        wrong: "false",
    },
    Mutant {
        name: "full-table-waits-for-old-leases",
        package: ENGINE,
        file: "cluster/log/replica.rs",
        right: "OldLeases::of(&self.table, self.now).is_some()",
        wrong: "self.table.refuses(0, &[OLD_LEASES_KEY])",
    },
    // Wrong values
    Mutant {
        name: "wrong-value-ignored",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "self.end(Exit::Diverged(checksum.index))",
        wrong: "()",
    },
    Mutant {
        name: "one-node-outvotes-the-others",
        package: ENGINE,
        file: "cluster/health/divergence.rs",
        right: "same.count() > «voters.len() / 2»",
        wrong: "0",
    },
    // Memory
    Mutant {
        name: "memory-not-checked",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "if «fits» {",
        wrong: "true",
    },
    Mutant {
        name: "memory-of-followers-ignored",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "|peer| «peer.room»",
        wrong: "None",
    },
    Mutant {
        name: "proposed-set-counts-as-one-key",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "expect_keys(«acquire.key_count()»)",
        wrong: "1",
    },
    // Versions
    Mutant {
        name: "version-used-before-all-know-it",
        package: ENGINE,
        file: "cluster/log/versions.rs",
        right: "others.map(version_of).min()",
        wrong: "others.map(version_of).max()",
    },
    Mutant {
        name: "first-entry-lacks-the-version",
        package: ENGINE,
        file: "cluster/node/drive.rs",
        right: "self.member.replica.version() < Version::OLDEST",
        wrong: "false",
    },
    Mutant {
        name: "old-version-admitted",
        package: ENGINE,
        file: "cluster/node/members.rs",
        right: "self.process.peers[slot].knows(incarnation, self.version_in_use())",
        wrong: "true",
    },
    Mutant {
        name: "snapshot-loses-the-version",
        package: ENGINE,
        file: "cluster/log/replica.rs",
        right: "self.version = image.version",
        wrong: "()",
    },
];
