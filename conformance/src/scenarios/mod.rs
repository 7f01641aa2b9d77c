//! The scenarios, one file per group.

mod back_off;
mod back_to_leader;
pub(crate) mod block;
mod client_name;
mod close;
mod correlation;
mod cut;
mod events;
mod handshake;
mod hold;
mod inputs;
mod lease;
mod limits;
mod line;
mod messages;
mod names;
mod outage;
mod paused;
mod reach;
mod release;
mod reply;
mod request;
mod retry;
mod routing;
mod silence;
mod tls;
mod token_file;
mod unwanted;
mod wait;
mod withdraw;

use crate::failure::{Check, fail, same_bytes};
use crate::limits::{EARLINESS_MAX, LATENESS_MAX, RETRY_PAUSE_MAX};
use crate::mock::frame::Request;
use crate::suite::scenario::Scenario;
use crate::vectors::Vectors;
use std::time::{Duration, Instant};

/// The drivers whose calls can't be cancelled.
pub(crate) const CANNOT_CANCEL: &[&str] = &["c-blocking"];
/// How the ids of the scenarios that cancel a call begin. Some only do so to get a withdrawal
/// answered.
const CANCELLING: &[&str] = &[
    "hold/G-proves-time",
    "hold/N-proves-time",
    "hold/first-cancelled",
    "lease/from-later-",
    "lease/no-probe-without-need",
    "lease/not-from-later-",
    "limits/pending-limit-after-N",
    "limits/pending-limit-frees-cancelled",
    "line/N-to-note-proves-no-time",
    "line/R-to-note-proves-no-time",
    "outage/withdrawal-after-cancel",
    "silence/after-N-to-withdrawal",
    "silence/after-withdrawal",
    "silence/stale-L-after-N",
    "wait/cancel",
    "withdraw/cancelled-",
    "withdraw/granted-",
];

/// Returns all scenarios, in the order of the report's groups.
pub(crate) fn all(vectors: &Vectors) -> Vec<Scenario> {
    [
        handshake::scenarios(vectors),
        token_file::scenarios(),
        client_name::scenarios(vectors),
        request::scenarios(vectors),
        reply::scenarios(vectors),
        correlation::scenarios(vectors),
        cut::scenarios(),
        retry::scenarios(),
        routing::scenarios(),
        back_off::scenarios(),
        release::scenarios(),
        unwanted::scenarios(),
        withdraw::scenarios(),
        line::scenarios(),
        outage::scenarios(),
        paused::scenarios(),
        silence::scenarios(),
        back_to_leader::scenarios(),
        reach::scenarios(),
        messages::scenarios(),
        names::scenarios(),
        inputs::scenarios(vectors),
        lease::scenarios(),
        hold::scenarios(),
        block::scenarios(),
        wait::scenarios(),
        events::scenarios(),
        limits::scenarios(vectors),
        tls::scenarios(vectors),
        close::scenarios(),
    ]
    .into_iter()
    .flatten()
    .map(|scenario| {
        let cancels = CANCELLING.iter().any(|start| scenario.id.starts_with(start));
        if cancels { scenario.except(CANNOT_CANCEL) } else { scenario }
    })
    .collect()
}

/// The time at which a client started a timer, which is only known to be between two readings of
/// this process's clock.
#[derive(Clone, Copy, Debug)]
struct Moment {
    earliest: Instant,
    latest: Instant,
}

impl From<Instant> for Moment {
    fn from(at: Instant) -> Self {
        Self { earliest: at, latest: at }
    }
}

/// Checks that a client's timer ended at the right time.
fn timing(what: &str, due: Duration, begun: impl Into<Moment>, seen: Instant) -> Check {
    check_timing(what, due, begun.into(), seen, LATENESS_MAX)
}

/// Checks a time that is promised to callers.
fn at_most(what: &str, limit: Duration, begun: Instant, seen: Instant) -> Check {
    check_timing(what, Duration::ZERO, begun.into(), seen, limit)
}

/// Like [`timing`], for a pause of random length: between half of `longest` and the whole.
fn pause(longest: Duration, begun: impl Into<Moment>, seen: Instant) -> Check {
    let begun = begun.into();
    let lateness_max = longest / 2 + LATENESS_MAX;
    check_timing("a pause, and at least", longest / 2, begun, seen, lateness_max)
}

fn check_timing(
    what: &str,
    due: Duration,
    begun: Moment,
    seen: Instant,
    lateness_max: Duration,
) -> Check {
    let longest = seen.saturating_duration_since(begun.earliest);
    let shortest = seen.saturating_duration_since(begun.latest);
    if longest + EARLINESS_MAX < due || shortest > due + lateness_max {
        let expected = format!("{what}: {due:?}, at most {lateness_max:?} late");
        return fail(expected, format!("between {shortest:?} and {longest:?}"));
    }
    Ok(())
}

/// Checks that a call ended after its wait. It may end earlier if there was no time for another
/// attempt.
fn wait_over(due: Duration, begun: Instant, seen: Instant) -> Check {
    let early = if seen < begun + due { RETRY_PAUSE_MAX } else { Duration::ZERO };
    timing("the call ends after its wait", due, begun, seen + early)
}

/// Checks that an attempt sends the remaining wait of a call, rounded up, and at most `most`
/// seconds.
fn remaining_wait(wait: Duration, begun: Instant, attempt: &Request, most: u8) -> Check {
    let left = wait.saturating_sub(attempt.at - begun);
    let least = left.as_secs() as u8 + u8::from(left.subsec_nanos() > 0);
    if !(least..=most).contains(&attempt.wait()) {
        let seen = format!("{} s sent with {left:?} left", attempt.wait());
        return fail("the remaining wait, rounded up", seen);
    }
    Ok(())
}

/// Checks that an acquire is sent again as it was. On a slow machine, its wait may have shrunk by
/// the whole seconds since its call began.
fn same_acquire(begun: Instant, first: &Request, again: &Request) -> Check {
    remaining_wait(Duration::from_secs(first.wait().into()), begun, again, first.wait())?;
    same_bytes("sent again", &first.without_id_and_wait(), &again.without_id_and_wait())
}

/// Returns the slot of a cluster of three that a client only tries next if a reply names it. A
/// client that ignores the reply moves on to the slot after the request's.
const fn slot_out_of_turn(request: &Request) -> usize {
    (request.slot + 2) % 3
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;
    use std::collections::HashSet;
    use std::path::Path;

    fn vectors() -> Vectors {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../vectors");
        Vectors::load(&root).expect("golden vectors")
    }

    #[test]
    fn every_vector_is_replayed_or_has_a_skip_reason() {
        let vectors = vectors();
        let scenarios = all(&vectors);
        for case in &vectors.cases {
            // The name may continue with the use of the case.
            let replayed = scenarios.iter().any(|scenario| {
                let name = scenario.id.split_once('/').map_or("", |(_, name)| name);
                name.strip_prefix(&case.id).is_some_and(|rest| !rest.starts_with(char::is_numeric))
            });
            assert_ne!(replayed, case.skip_reason().is_some(), "{}", case.id);
        }
    }

    #[test]
    fn scenario_ids_are_unique() {
        let scenarios = all(&vectors());
        let ids: HashSet<_> = scenarios.iter().map(|scenario| &scenario.id).collect();
        assert_eq!(ids.len(), scenarios.len());
    }

    #[test]
    fn times_that_are_too_early_or_too_late_fail() {
        let (second, tenth) = (Duration::from_secs(1), Duration::from_millis(100));
        let earliest = clock::now();
        let begun = Moment { earliest, latest: earliest + tenth };
        let check = |after| check_timing("t", second, begun, earliest + after, tenth);
        assert!(check(second).is_ok());
        assert!(check(second - EARLINESS_MAX * 2).is_err());
        assert!(check(second + tenth * 2).is_ok(), "late, but counted from the latest start");
        assert!(check(second + tenth * 3).is_err());
        assert!(wait_over(second, earliest, earliest + second - RETRY_PAUSE_MAX).is_ok());
        assert!(wait_over(second, earliest, earliest + second - RETRY_PAUSE_MAX * 2).is_err());
    }
}
