//! Wakes the tasks and the thread for which the engine has work.

use super::engines::either;
use super::{Shared, State};
use std::task::Waker;
use std::thread::Thread;
use ticketing_lock_core::SessionId;

impl Shared {
    pub(crate) fn set_disk_thread(&self, thread: Thread) {
        self.disk_thread.get_or_init(|| thread);
    }

    /// Sets the waker of the session's connection task.
    pub(crate) fn set_waker(&self, session: SessionId, task: &Waker) {
        self.lock().session_wakers[session.index() as usize] = Some(task.clone());
    }

    #[inline]
    pub(super) fn notify_peers(&self, state: &mut State) {
        if let Some(engine) = state.engine.cluster() {
            for (slot, peer) in (0_u8..).zip(&self.peers) {
                if engine.frames_size_bytes(slot) > 0 {
                    peer.notify_one();
                }
            }
            if engine.has_proposals() {
                self.proposals.notify_one();
            }
            if let Some(thread) = self.disk_thread.get()
                && engine.has_job()
            {
                thread.unpark();
            }
            if engine.has_snapshots() {
                self.snapshots_ready.notify_one();
            }
            if engine.has_events() {
                self.events.notify_one();
            }
            if engine.exit().is_some() {
                self.exit.notify_one();
            }
        }
    }
}

impl State {
    pub(super) fn collect(&mut self, wakers: &mut Vec<Waker>) {
        for index in either!(&mut self.engine, |engine| engine.drain_woken()) {
            // A task without a waker hasn't started yet. Its first poll calls the engine anyway.
            wakers.extend(self.session_wakers[index as usize].clone());
        }
    }
}
