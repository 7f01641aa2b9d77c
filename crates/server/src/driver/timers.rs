//! Handles the engine's deadlines, and notices when the process has fallen behind them.

use super::engines::either;
use super::{Shared, State};
use crate::limits::{PROCESS_PAUSE_TIME_MIN, SOCKET_DELAY_TIME_MIN, TIMER_SLEEP_MAX};
use std::sync::atomic::Ordering;
use std::time::Duration;
use ticketing_lock_core::Instant;

impl Shared {
    /// Counts the times that the process fell behind. If the count has changed, sockets may have
    /// input or disconnects that the server hasn't seen yet.
    pub(crate) fn delay_count(&self) -> u32 {
        self.delay_count.load(Ordering::Relaxed)
    }

    /// Handles expired deadlines, and returns how long the timer task may sleep.
    pub(crate) fn handle_timeouts(&self) -> Duration {
        let (sleep, wants_disk) = self.change(|state, now| {
            self.handle_due(state, now);
            (now.until(state.due_at), state.engine.wants_disk())
        });
        if wants_disk {
            self.disk.notify_one();
        }
        sleep
    }

    /// Handles expired deadlines, and increments `delay_count` if they are late. Both happen under
    /// the mutex, so a connection sees the new count before it writes any resulting grant.
    #[inline]
    pub(super) fn handle_due(&self, state: &mut State, now: Instant) {
        if state.handle_timeouts(now) >= SOCKET_DELAY_TIME_MIN {
            self.delay_count.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl State {
    /// Handles expired deadlines, and returns how long this call was overdue.
    #[inline]
    fn handle_timeouts(&mut self, now: Instant) -> Duration {
        if now < self.due_at {
            return Duration::ZERO;
        }
        // Both the connections and the timer task call this, so a long delay means that the whole
        // server has stalled, for example because the process was paused.
        let delay = self.due_at.max(self.timeouts_handled_at).until(now);
        if delay >= PROCESS_PAUSE_TIME_MIN {
            either!(&mut self.engine, |engine| engine.restart_deadlines(now));
        }
        self.timeouts_handled_at = now;
        either!(&mut self.engine, |engine| engine.handle_timeouts(now));
        let sleep = Instant::from_nanos(now.as_nanos() + TIMER_SLEEP_MAX.as_nanos() as u64);
        let deadline = either!(&self.engine, |engine| engine.next_deadline());
        self.due_at = deadline.map_or(sleep, |next| next.min(sleep));
        delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::engines::Engines;
    use ticketing_engine::limits::{DUE_COUNT_PER_TURN_MAX, FRAME_TIME_MAX};
    use ticketing_engine::requests::access::logins::Login;
    use ticketing_engine::requests::{Engine, EngineSettings, Persisted};
    use ticketing_lock_core::TableLimits;
    use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
    use ticketing_wire_codec::{RequestId, encode_acquire};

    const START: Instant = Instant::from_nanos(1_000_000_000);

    fn after(milliseconds: u64) -> Instant {
        Instant::from_nanos(START.as_nanos() + milliseconds * 1_000_000)
    }

    fn acquire(number: u64) -> Vec<u8> {
        let id = RequestId::new(number).expect("not zero");
        let key = number.to_string();
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        encode_acquire(&mut buffer, id, 0, 1, key.as_bytes()).expect("valid").to_vec()
    }

    /// A state in which one session has an incomplete frame since `START`.
    fn begun() -> State {
        let engine = Engine::new(&EngineSettings {
            connection_count_max: 2,
            in_flight_count_max: 1,
            table: TableLimits { key_count_max: 100_000, waiters_per_key_max: 1 },
            hash_seed: [7; 16],
            token_floor: 1,
            persisted: Persisted::UNLIMITED,
            active_from: START,
        });
        let engine = Engines::Single(Box::new(engine));
        let mut state = State {
            engine,
            session_wakers: vec![],
            heard_at: vec![],
            due_at: START,
            timeouts_handled_at: START,
        };
        state.handle_timeouts(START);
        turn(&mut state, &acquire(1)[..5]);
        state
    }

    fn turn(state: &mut State, input: &[u8]) {
        either!(&mut state.engine, |engine| {
            let session = engine.reserve(0).expect("room");
            assert_eq!(engine.open_as(session, Login { token: [0; 32], rights: None }), Ok(()));
            let _ = engine.turn(session, input, START, &mut Vec::new());
        });
    }

    fn is_woken_at(state: &mut State, milliseconds: u64) -> bool {
        state.handle_timeouts(after(milliseconds));
        either!(&mut state.engine, |engine| engine.drain_woken()).len() > 0
    }

    #[test]
    fn a_frame_deadline_is_met_when_timers_are_in_time() {
        let mut state = begun();
        let frame = FRAME_TIME_MAX.as_millis() as u64;
        // A delay that is normal on a busy machine.
        let is_late = |milliseconds| milliseconds % 1_000 == 400;
        for milliseconds in (0..frame).filter(|at| is_late(*at)) {
            assert!(!is_woken_at(&mut state, milliseconds));
        }
        assert!(is_woken_at(&mut state, frame));
    }

    #[test]
    fn a_process_pause_restarts_the_frame_deadline() {
        let mut state = begun();
        let frame = FRAME_TIME_MAX.as_millis() as u64;
        assert!(!is_woken_at(&mut state, 10 * frame));
        for milliseconds in (0..frame).step_by(1_000) {
            assert!(!is_woken_at(&mut state, 10 * frame + milliseconds));
        }
        assert!(is_woken_at(&mut state, 11 * frame));
    }

    #[test]
    fn a_backlog_of_timeouts_is_not_a_process_pause() {
        let mut state = begun();
        let frames: Vec<u8> = (2..60 * DUE_COUNT_PER_TURN_MAX as u64).flat_map(acquire).collect();
        turn(&mut state, &frames);
        either!(&mut state.engine, |engine| engine.drain_woken());
        let frame = FRAME_TIME_MAX.as_millis() as u64;
        for milliseconds in (1_200..frame).step_by(400) {
            assert!(!is_woken_at(&mut state, milliseconds));
        }
        assert!(state.due_at < after(1_201), "leases are still due");
        assert!(is_woken_at(&mut state, frame));
    }
}
