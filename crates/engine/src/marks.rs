//! Marks in the rare branches that matter for safety, so that tests can show that they get there.
//! Outside tests, a mark compiles to nothing.

/// Records that the current thread has reached the branch with this `Mark`.
macro_rules! mark {
    ($name:ident) => {
        #[cfg(test)]
        $crate::marks::reached::add($crate::marks::reached::Mark::$name);
    };
}
pub(crate) use mark;

#[cfg(test)]
pub(crate) mod reached {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    macro_rules! marks {
        (by_seeds: [$($seeded:ident,)*] by_scenarios: [$($directed:ident,)*]) => {
            #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
            pub(crate) enum Mark {
                $($seeded,)*
                $($directed,)*
            }

            /// The marks that the nightly seeds of the cluster's simulation must reach.
            pub(crate) const BY_SEEDS: &[Mark] = &[$(Mark::$seeded,)*];
        };
    }

    marks! {
        by_seeds: [
            AdmissionWithheld,
            CommitInferredFromStatus,
            CopyReports,
            DivergedNodeExits,
            ExportAbandoned,
            FollowerReportsOrphan,
            FrozenWaiterSkipped,
            FullTableInstalled,
            GrantWithoutClient,
            LaterEpochProposed,
            LearnerChangesId,
            LogFileFullAtStart,
            LogFilesMoved,
            ReleaseForced,
            SnapshotClosesSession,
            TableRefuses,
            TransferInterrupted,
            UndecidedAcquireOrphaned,
            UnproposedRequestRedirected,
            WithdrawalClosesSession,
        ]
        // Random faults don't reach these. Each has a scenario that calls `assert_reached`.
        by_scenarios: [
            BootstrapMayBeMissed,
            EntriesMissing,
            OutdatedProcessRefused,
            RemovedLearnerAdmitted,
            RemovedLearnerTold,
            RemovedSenderTold,
            StaleLearnerRemoved,
            SupersededMemberExits,
        ]
    }

    thread_local! {
        static REACHED: RefCell<BTreeSet<Mark>> = const { RefCell::new(BTreeSet::new()) };
    }

    pub(crate) fn add(mark: Mark) {
        REACHED.with_borrow_mut(|reached| reached.insert(mark));
    }

    /// The marks that this thread has reached since the last call.
    pub(crate) fn take() -> BTreeSet<Mark> {
        REACHED.take()
    }

    /// Panics unless this thread has reached the mark.
    #[track_caller]
    pub(crate) fn assert_reached(mark: Mark) {
        let reached = take();
        assert!(reached.contains(&mark), "the scenario has missed {mark:?}, among {reached:?}");
    }
}
