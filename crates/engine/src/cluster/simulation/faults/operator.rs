//! An operator who drains, cancels and moves the leadership in the middle of the other faults.
//!
//! The invariant `drain-stays`: once a command has succeeded, no node has an opposite order that
//! outranks it, until the operator asks for one. So a drain does not end by itself, and a cancelled
//! one does not come back, as long as any node remembers the last order.

use crate::cluster::drain::request::DrainOutcome;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::event::Event;
use crate::peer::ids::{GroupId, Incarnation};
use crate::peer::message::DrainOrder;
use std::time::Duration;

const STEP_MICROSECONDS: u64 = 5_000;
/// Average number of steps between two commands.
const PAUSE_STEP_COUNT: u64 = 80;
/// Commands give up sooner than real ones, so that partitions outlast them.
const PATIENCE_MICROSECONDS_MAX: u64 = 1_500_000;

#[derive(Clone, Copy)]
struct Command {
    slot: u8,
    incarnation: Incarnation,
    is_on: bool,
    /// In how many steps the node or the leader is cut off.
    steps_to_cut: Option<u64>,
}

#[derive(Default)]
struct Operator {
    command: Option<Command>,
    /// The last confirmed order and its group, unless an opposite command has ended in doubt since.
    confirmed: Option<(GroupId, DrainOrder)>,
    /// The processes that have been seen to follow it.
    witnesses: Vec<Incarnation>,
}

impl Simulation {
    /// Runs with random faults and commands, and then until no node drains.
    pub(crate) fn run_with_operator(&mut self, first: u64, duration: u64) {
        tell!(self, Run, "random faults begin, and an operator sends random commands");
        let mut operator = Operator::default();
        self.is_faulting = true;
        self.world.after(first, Event::Fault);
        for _ in 0..duration / STEP_MICROSECONDS {
            self.run(STEP_MICROSECONDS);
            operator.watch(self);
            operator.act(self);
        }
        self.end_faults();
        self.settle_with(|simulation| {
            operator.watch(simulation);
            if operator.command.is_none() && simulation.draining_count() > 0 {
                operator.ask(simulation, false, PATIENCE_MICROSECONDS_MAX);
            }
            let is_over = operator.command.is_none() && simulation.draining_count() == 0;
            is_over.then_some(()).ok_or("a drain cannot be cancelled")
        });
    }

    pub(crate) fn draining_count(&self) -> usize {
        self.slots.iter().flatten().filter(|process| process.engine.is_draining()).count()
    }
}

impl Operator {
    fn act(&mut self, simulation: &mut Simulation) {
        let leader = simulation.leader();
        if let Some(command) = &mut self.command {
            if command.steps_to_cut == Some(0) {
                let slot = leader.filter(|_| simulation.world.random.one_in(2));
                let slot = slot.unwrap_or(command.slot);
                for peer in simulation.all_slots().filter(|peer| *peer != slot) {
                    simulation.cut(slot, peer);
                    simulation.cut(peer, slot);
                }
            }
            command.steps_to_cut = command.steps_to_cut.and_then(|count| count.checked_sub(1));
        } else if simulation.world.random.one_in(PAUSE_STEP_COUNT) {
            let is_on = simulation.world.random.below(5) < 2;
            let patience = simulation.world.random.below(PATIENCE_MICROSECONDS_MAX);
            self.ask(simulation, is_on, patience);
        }
        if simulation.world.random.one_in(5 * PAUSE_STEP_COUNT)
            && let Some(slot) = leader
            && let Some(incarnation) = simulation.running(slot).map(|it| it.incarnation)
        {
            tell!(simulation, Operator, "asks slot {slot} to step down");
            simulation.with(slot, incarnation, |process, now| {
                process.engine.step_down(now);
            });
        }
    }

    fn ask(&mut self, simulation: &mut Simulation, is_on: bool, patience: u64) {
        let random = &mut simulation.world.random;
        let slot = random.below(simulation.slots.len() as u64) as u8;
        let steps_to_cut = random.one_in(4).then(|| random.below(8));
        let member = simulation.running(slot).filter(|it| it.engine.member().is_some());
        let Some(incarnation) = member.map(|process| process.incarnation) else { return };
        let verb = if is_on { "start" } else { "cancel" };
        tell!(simulation, Operator, "asks slot {slot} to {verb} a drain");
        simulation.with(slot, incarnation, |process, now| {
            process.engine.request_drain(is_on, Duration::from_micros(patience), now);
        });
        self.command = Some(Command { slot, incarnation, is_on, steps_to_cut });
    }

    fn watch(&mut self, simulation: &mut Simulation) {
        if let Some(command) = self.command {
            self.follow(simulation, command);
        }
        let Some((group, confirmed)) = self.confirmed else { return };
        if self.command.is_some_and(|command| command.is_on != confirmed.is_on) {
            return;
        }
        for process in simulation.slots.iter().flatten().filter(|it| it.view().group == group) {
            let order = process.view().drain_order;
            if order >= confirmed && !self.witnesses.contains(&process.incarnation) {
                self.witnesses.push(process.incarnation);
            }
            if self.witnesses.contains(&process.incarnation) {
                assert!(order.is_on || !confirmed.is_on, "a drain has ended in silence");
                assert!(confirmed.is_on || !order.is_on, "a cancelled drain has come back");
            }
        }
    }

    /// Notes the end of a command.
    fn follow(&mut self, simulation: &mut Simulation, command: Command) {
        let (now, is_on) = (simulation.world.now, command.is_on);
        let process = simulation.process(command.slot, command.incarnation);
        let found = process.map(|it| (it.engine.drain_outcome(is_on, it.local(now)), it.view()));
        let outcome = match found {
            Some((None, _)) => return,
            Some((Some(DrainOutcome::Confirmed), node)) => {
                self.confirmed = Some((node.group, DrainOrder { is_on, ..node.drain_order }));
                self.witnesses = vec![command.incarnation];
                "is confirmed"
            }
            Some((Some(DrainOutcome::Overtaken), _)) => panic!("an earlier order has won"),
            Some((Some(DrainOutcome::Unreached), _)) => "has failed without any effect",
            Some((Some(DrainOutcome::Unconfirmed), _)) | None => {
                self.confirmed = self.confirmed.filter(|(_, order)| order.is_on == is_on);
                "is unconfirmed, but may still take effect"
            }
        };
        tell!(simulation, Operator, "the drain command at slot {} {outcome}", command.slot);
        self.command = None;
    }
}
