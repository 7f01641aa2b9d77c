//! Tests of the lock table through its interface. One program builds faster than many.

mod bounds;
mod holds;
mod inspect;
mod model;
mod room;
mod save;
mod since;
mod snapshot;

use ticketing_lock_core::{Command, Event, Instant, LockTable};

/// The table is compiled again for each type of sink. So the tests share this one, and `drop`.
fn collect(events: &mut Vec<Event>) -> impl FnMut(Event) {
    |event| events.push(event)
}

fn events_of(table: &mut LockTable, command: Command<'_>, now: Instant) -> Vec<Event> {
    let mut events = Vec::new();
    table.apply(command, now, &mut collect(&mut events));
    events
}
