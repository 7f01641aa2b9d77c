//! Group `lease`: how long a holder may rely on its lock. The lease counts from the last moment at
//! which the lock was certainly not granted yet.

use super::silence::first_probe;
use super::{Moment, routing, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, same};
use crate::limits::{ANSWER_DELAY, EARLINESS_MAX, LATENESS_MAX, PROBE_PAUSE};
use crate::mock::frame::{Request, answer, answer_byte, granted, leader};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::answer_withdrawal;
use std::time::{Duration, Instant};

const TOKEN: u64 = 0x1ea5e;
const LEASE: Duration = Duration::from_secs(30);
/// Time between two requests. Even with [`ANSWER_DELAY`], it is too short for a probe.
const PAUSE: Duration = Duration::from_millis(600);

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = vec![
        Scenario::new(Group::Lease, "probes-once-a-second", |context| probes(context, Some('R'))),
        Scenario::new(Group::Lease, "probe-answered-N", |context| probes(context, Some('N'))),
        Scenario::new(Group::Lease, "probe-without-answer", |context| probes(context, None)),
        Scenario::new(Group::Lease, "from-probe", slow_probe),
        Scenario::new(Group::Lease, "no-probe-without-need", no_probe),
        Scenario::new(Group::Lease, "end-is-reported", end),
    ];
    for op in ['A', 'S', 'R', 'G', 'N', 'T'] {
        all.push(Scenario::new(Group::Lease, format!("from-later-{op}"), move |context| {
            later_answer(context, op, true, true)
        }));
        all.push(Scenario::new(Group::Lease, format!("before-first-R-{op}"), move |context| {
            later_answer(context, op, false, false)
        }));
    }
    for op in ['B', 'E'] {
        all.push(Scenario::new(Group::Lease, format!("not-from-later-{op}"), move |context| {
            later_answer(context, op, true, false)
        }));
    }
    all
}

/// Starts a client that sends all requests over one connection.
async fn one_connection(context: &TestContext) -> Check<(MockServer, Broker)> {
    let (mut server, broker) = context.cluster(3).await?;
    routing::announce(&mut server, &broker, 1).await?;
    Ok((server, broker))
}

/// Checks that the lease of a call counts from the time at which the client sent a certain request.
/// The mock server sent the grant at `granted`, and the call returned with `left` of its 30 s.
pub(super) fn counts_from(sent: Moment, granted: Instant, left: Duration) -> Check {
    let most = LEASE.saturating_sub(granted - sent.latest) + EARLINESS_MAX;
    let least = LEASE.saturating_sub(clock::now() - sent.earliest + EARLINESS_MAX);
    if !(least..=most).contains(&left) {
        return fail(format!("{least:?} to {most:?} of the lease left"), format!("{left:?}"));
    }
    Ok(())
}

/// Grants a call with a lease of 30 s, and checks that this counts from `sent`.
async fn grant(
    server: &mut MockServer,
    call: &mut Pending,
    acquire: &Request,
    sent: Moment,
) -> Check {
    let granted = clock::now();
    server.reply_success(acquire, TOKEN).await?;
    counts_from(sent, granted, call.granted(TOKEN).await?)
}

/// Grants a call with a lease of 30 s, and checks that this counts from its acquire.
pub(super) async fn grant_counts_from_sending(
    server: &mut MockServer,
    call: &mut Pending,
    acquire: &Request,
) -> Check {
    let sent = Moment { earliest: call.at, latest: acquire.at };
    grant(server, call, acquire, sent).await
}

/// A request that was sent later is answered with `op` before the grant. The answer is slow, and
/// proves nothing about the time that it took.
async fn later_answer(context: TestContext, op: char, is_known: bool, counts: bool) -> Check {
    let (mut server, broker) = one_connection(&context).await?;
    if is_known {
        answer_withdrawal(&mut server, &broker, 'R').await?;
    }
    let held = match op {
        'G' => broker.hold_set(&mut server, "62,63", 5).await?,
        _ => broker.hold(&mut server, "62", 5).await?,
    };
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    let first = Moment { earliest: call.at, latest: acquire.at };
    tokio::time::sleep(PAUSE).await;
    let mut later = match op {
        'R' | 'G' | 'N' => broker.release(&held),
        'S' => broker.acquire_set("64,65", 5_000, 30),
        _ => broker.acquire("64", 5_000, 30),
    };
    let request = server.request().await?;
    same("connection", acquire.conn, request.conn)?;
    let reply = match op {
        'A' | 'S' => granted(op, request.id(), 6),
        'E' => answer_byte('E', request.id(), 1),
        _ => answer(op, request.id()),
    };
    tokio::time::sleep(ANSWER_DELAY).await;
    server.reply(request.conn, &reply).await?;
    later.outcome().await?;
    let second = Moment { earliest: later.at, latest: request.at };
    grant(&mut server, &mut call, &acquire, if counts { second } else { first }).await
}

/// The server may have granted the lock right after it read the probe, however late both answers
/// arrive.
async fn slow_probe(context: TestContext) -> Check {
    let (mut server, broker) = one_connection(&context).await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    let probe = first_probe(&mut server).await?;

    tokio::time::sleep(ANSWER_DELAY).await;
    server.reply(probe.conn, &answer('R', probe.id())).await?;

    let sent = Moment { earliest: call.at + PROBE_PAUSE - EARLINESS_MAX, latest: probe.at };
    grant(&mut server, &mut call, &acquire, sent).await
}

/// While a call waits and nothing else is answered, the client asks once a second. `op` is the
/// answer.
async fn probes(context: TestContext, op: Option<char>) -> Check {
    let (mut server, broker) = one_connection(&context).await?;
    server.probe_answer = op;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    // Without these bytes, an unanswered probe would end the connection.
    for _ in 0..4 {
        server.quiet_for(PROBE_PAUSE).await?;
        server.reply(acquire.conn, &leader(1)).await?;
    }
    let mut sent = Moment { earliest: call.at, latest: acquire.at };
    let mut before = sent;
    for probe in &server.probes {
        // The client may look for something to ask only once a second.
        let lateness_max = PROBE_PAUSE + LATENESS_MAX;
        super::check_timing("a probe", PROBE_PAUSE, before, probe.at, lateness_max)?;
        // A probe that arrives late does not delay the next one.
        before = Moment { earliest: probe.at.min(before.earliest + PROBE_PAUSE), latest: probe.at };
    }
    if op == Some('R') {
        let longest = PROBE_PAUSE * 2 + LATENESS_MAX;
        super::check_timing(
            "a probe before the grant",
            Duration::ZERO,
            before,
            clock::now(),
            longest,
        )?;
        sent = Moment { earliest: before.latest - LATENESS_MAX, latest: before.latest };
    } else {
        same("number of probes", 1, server.probes.len())?;
    }
    grant(&mut server, &mut call, &acquire, sent).await
}

/// The answers that spare a client its probes. On a busy machine they may come too late for that.
struct Proofs {
    /// The last answered request was not sent before this.
    sent: Instant,
    was_late: bool,
}

impl Proofs {
    /// Notes the next answer, and returns whether the probes that were read with it were due. An
    /// answer proves only the time of its request, and a probe may be read one request later.
    fn excuse_a_probe(&mut self, sent: Instant, answered: Instant) -> bool {
        let is_late = answered - self.sent > PROBE_PAUSE * 3 / 4;
        self.sent = sent;
        std::mem::replace(&mut self.was_late, is_late) || is_late
    }
}

/// There is no probe if no call waits, or if other answers prove the same.
async fn no_probe(context: TestContext) -> Check {
    let (mut server, broker) = one_connection(&context).await?;
    answer_withdrawal(&mut server, &broker, 'R').await?;
    server.quiet_for(PROBE_PAUSE * 2).await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    let mut proofs = Proofs { sent: call.at, was_late: false };
    for _ in 0..10 {
        tokio::time::sleep(PROBE_PAUSE / 4).await;
        let sent = clock::now();
        crate::suite::warm_up::probe(&mut server, &broker).await?;
        if proofs.excuse_a_probe(sent, clock::now()) {
            server.probes.clear();
        }
        same("number of probes", 0, server.probes.len())?;
    }
    server.reply_success(&acquire, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

async fn end(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 1);
    let acquire = server.request_of('A').await?;
    let sent = Moment { earliest: call.at, latest: acquire.at };
    server.reply_success(&acquire, TOKEN).await?;
    call.granted(TOKEN).await?;
    let outcome = broker.lease_end(&call).expect("ended").await?;
    timing("the end of the lease", Duration::from_secs(1), sent, outcome.at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_excuses_the_probes_that_it_causes_and_no_later_ones() {
        let start = clock::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut proofs = Proofs { sent: start, was_late: false };
        // The second answer is late, so the client knows only an old time until the third.
        let requests = [(250, 260), (510, 1400), (1650, 1660), (1910, 1920), (2170, 2180)];
        let excused =
            requests.map(|(sent, answered)| proofs.excuse_a_probe(at(sent), at(answered)));
        assert_eq!(excused, [false, true, true, true, false]);
    }
}
