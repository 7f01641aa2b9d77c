//! A copy of a node runs at another address, as in a test of a backup. It reaches the other nodes,
//! but their links never lead to it.

use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{Caller, release};
use crate::limits::KEY_COUNT_ALWAYS;
use crate::peer::ids::Incarnation;
use crate::peer::message::{MemberReport, PeerMessage};
use crate::requests::tests::acquire;
use ticketing_wire_codec::Reply;

const COPY_INCARNATION: Incarnation = Incarnation(u64::MAX - 2);
const REPORT_PAUSE_MICROSECONDS: u64 = 100_000;
/// Enough reports to outlast a replacement.
const REPORT_COUNT: usize = 100;

/// An idle cluster, and a copy of the follower in `slot`.
struct Copied {
    simulation: Simulation,
    slot: u8,
    report: MemberReport,
}

impl Copied {
    fn start() -> Self {
        let simulation = Simulation::idle_with_directories(1, 3);
        let slot = simulation.a_follower();
        let (group, node) = simulation.running(slot).expect("runs").engine.member().expect("is in");
        let report = MemberReport { question: 1, ..MemberReport::empty(group, node) };

        let mut copied = Self { simulation, slot, report };
        copied.send(&PeerMessage::Resumed { group, node, restart_count: 1 });
        copied
    }

    /// The slots and incarnations of the two other nodes.
    fn others(&self) -> [(u8, Incarnation); 2] {
        [1, 2].map(|distance| {
            let slot = (self.slot + distance) % 3;
            (slot, self.simulation.running(slot).expect("runs").incarnation)
        })
    }

    fn send(&mut self, message: &PeerMessage) {
        for other in self.others() {
            self.simulation.deliver(self.slot, COPY_INCARNATION, other, message.clone());
        }
    }

    fn send_report(&mut self) {
        self.send(&PeerMessage::Report(self.report.clone()));
    }

    fn keep_reporting(&mut self) {
        for _ in 0..REPORT_COUNT {
            self.simulation.run(REPORT_PAUSE_MICROSECONDS);
            self.send_report();
        }
    }
}

#[test]
fn a_lost_node_is_missed_and_replaced_although_its_copy_runs() {
    let mut copied = Copied::start();
    let (slot, node) = (copied.slot, copied.report.node);
    let token = copied.simulation.try_key().expect("is free");

    copied.simulation.end(slot);
    copied.keep_reporting();
    for (other, incarnation) in copied.others() {
        copied.simulation.with(other, incarnation, |process, now| {
            assert_eq!(process.engine.status(now).silent, [node], "a copy counts as the member");
        });
    }

    copied.simulation.lose_directory(slot);
    copied.simulation.start(slot);
    copied.keep_reporting();
    let replacement = copied.simulation.log_of(slot).id();
    assert_ne!(replacement, node);
    assert!(copied.simulation.logs().all(|log| log.membership().is_voter(replacement)));
    copied.simulation.confirm(&release(1, token));
}

#[test]
fn a_copy_without_memory_does_not_limit_the_cluster() {
    let mut copied = Copied::start();
    copied.report.room_bytes = Some(0);

    // So many keys are granted without a look at the memory.
    let keys = 1..=KEY_COUNT_ALWAYS as u64;
    let frames: Vec<_> = keys.flat_map(|id| acquire(id, 0, 250, &format!("order-{id}"))).collect();
    let mut caller = Caller::send(&mut copied.simulation, &frames);
    assert!(copied.simulation.run_until(|it| caller.read(it).len() == KEY_COUNT_ALWAYS));

    copied.send_report();
    let reply = copied.simulation.reply_to(&acquire(1, 0, 250, "one-more"));
    assert!(matches!(reply, Reply::Granted { .. }), "a copy's memory counts: {reply:?}");
}

#[test]
fn the_failing_disk_of_a_copy_is_not_blamed_on_the_member() {
    let mut copied = Copied::start();
    copied.report.is_disk_failing = true;

    copied.send_report();
    for (other, incarnation) in copied.others() {
        copied.simulation.with(other, incarnation, |process, now| {
            assert!(process.engine.status(now).failing_disks.is_empty(), "a copy's disk counts");
        });
    }
}
