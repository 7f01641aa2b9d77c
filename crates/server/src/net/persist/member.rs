//! A member across processes: its state is saved at an orderly stop and taken up at the next start.

use super::disk::NO_ANSWER;
use crate::limits::{OTHER_MACHINE_TIME, SAVE_TIME_MAX};
use crate::net::peers::Peers;
use crate::storage::epoch_file::LastLife;
use crate::storage::member_file::Past;
use std::sync::Arc;
use ticketing_engine::cluster::membership::bootstrap::{NEVER, later};
use ticketing_engine::cluster::node::replicated::{NodeSettings, Replicated};
use ticketing_lock_core::Instant;
use tracing::{error, info, warn};

/// Creates the locks of a node that goes on as the stopped member, or joins as a new one.
pub(crate) fn locks(mut settings: NodeSettings, past: Past, now: Instant) -> Replicated {
    let resumed = match past {
        Past::Fresh | Past::Crashed => return Replicated::new(settings, now),
        Past::Stopped(saved) => Replicated::resume(settings, *saved, now),
        Past::Unusable(unusable) => Err(unusable),
    };
    match resumed {
        Ok(locks) if settings.bootstrap.record.is_some() => {
            info!("going on as the member that was stopped");
            return locks;
        }
        // The original may have gone on since, with peers that have crashed and cannot tell.
        Ok(_) => warn!(
            "the state of the stopped member is not used, because the directory may be a copy; \
             joining as a new one"
        ),
        Err(unusable) => {
            warn!("the state of the stopped member is not used: {unusable}; joining as a new one");
            // The locks are still there, for a process with the right version and settings.
            settings.bootstrap.again_from = NEVER;
        }
    }
    Replicated::new(settings, now)
}

/// From when on a process may begin the next life of its identity.
pub(crate) fn again_from(last_life: Option<LastLife>, now: Instant) -> Instant {
    match last_life {
        Some(LastLife { is_same_boot: false, .. }) => later(now, OTHER_MACHINE_TIME),
        _ => now,
    }
}

impl Peers {
    /// Saves the state of this member in the state directory, if there is one. All tasks that send
    /// messages must have ended.
    pub(crate) async fn save_member(self: Arc<Self>) {
        let write = move || {
            let file = self.file.as_ref()?;
            let saved = self.shared.cluster(|engine, now| engine.save(now))??;
            Some(file.save(&saved))
        };
        // The write may still complete. That is safe: the file appears whole or not at all, and the
        // directory stays locked until then.
        let written = tokio::time::timeout(SAVE_TIME_MAX, tokio::task::spawn_blocking(write));
        let reason = match written.await {
            Ok(Ok(None)) => return,
            Ok(Ok(Some(Ok(())))) => return info!("state saved; the next start goes on from here"),
            Ok(Ok(Some(Err(error)))) => error.to_string(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => NO_ANSWER.to_owned(),
        };
        error!(reason, "state not saved; the next start joins as a new member");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketing_engine::peer::message::LifeRecord;

    #[test]
    fn a_directory_from_another_run_of_a_machine_delays_the_next_life() {
        let now = Instant::from_nanos(5);
        let last = |is_same_boot| Some(LastLife { record: LifeRecord::default(), is_same_boot });
        assert_eq!(again_from(last(true), now), now);
        let later = later(now, OTHER_MACHINE_TIME);
        assert_eq!(again_from(last(false), now), later);
    }
}
