//! Group `back-off`: delays between attempts to connect. The tests use slot 0 of a cluster, because
//! two connections to one address cannot be told apart.

use super::{Moment, check_timing, pause, timing};
use crate::clock;
use crate::failure::{Check, fail};
use crate::limits::{BACK_OFF_MS, BACK_OFF_RESET, HINTED_PAUSE_MIN, LATENESS_MAX, STEP_LIMIT};
use crate::mock::conn::{Conn, Cut};
use crate::mock::frame::{Identity, answer, answer_byte, leader};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use std::time::Duration;
use tokio::task::JoinSet;

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(Group::BackOff, "doubles-up-to-3.2s", doubles),
        Scenario::new(Group::BackOff, "after-wrong-hello", after_wrong_hello),
        Scenario::new(Group::BackOff, "reset-by-session-of-1s", reset),
        Scenario::new(Group::BackOff, "not-reset-by-short-session", not_reset),
        Scenario::new(Group::BackOff, "others-undisturbed", others_undisturbed),
        Scenario::new(Group::BackOff, "random", random),
        Scenario::new(Group::BackOff, "ended-by-M", |context| ended_by_leader(context, 'M')),
        Scenario::new(Group::BackOff, "ended-by-L", |context| ended_by_leader(context, 'L')),
        Scenario::new(Group::BackOff, "not-ended-at-once", not_ended_at_once),
    ]
}

/// Ends each connection to slot 0 and measures the delay before the next one.
struct Failing {
    server: MockServer,
    broker: Broker,
    /// When the last connection ended.
    ended: Moment,
}

impl Failing {
    /// Starts a broker whose first connection to slot 0 has just failed.
    async fn start(context: &TestContext) -> Check<Self> {
        let mut server = MockServer::listen(Identity::cluster(3)).await?;
        server.pause(0, true);
        let broker = context.open_on(&server, "").await?;
        server.connected(2).await?;
        let ended = cut(server.accept(0).await?);
        Ok(Self { server, broker, ended })
    }

    /// Accepts the next connection, which must come after a pause of at most `longest`.
    async fn next(&mut self, longest: Duration) -> Check<Conn> {
        let conn = self.server.accept_within(0, longest + STEP_LIMIT).await?;
        pause(longest, self.ended, clock::now())?;
        Ok(conn)
    }

    async fn fail_next(&mut self, pause_ms: u64) -> Check {
        self.ended = cut(self.next(Duration::from_millis(pause_ms)).await?);
        Ok(())
    }

    async fn session(&mut self, pause_ms: u64, time: Duration) -> Check {
        let mut conn = self.next(Duration::from_millis(pause_ms)).await?;
        if !conn.handshake(&self.server.identity, Duration::ZERO).await? {
            return fail("a connection that waits for the hello", "closed before it");
        }
        tokio::time::sleep(time).await;
        self.ended = cut(conn);
        Ok(())
    }
}

fn cut(mut conn: Conn) -> Moment {
    let earliest = clock::now();
    conn.cut(Cut::Close);
    Moment { earliest, latest: clock::now() }
}

async fn doubles(context: TestContext) -> Check {
    let mut failing = Failing::start(&context).await?;
    for pause in BACK_OFF_MS {
        failing.fail_next(pause).await?;
    }
    Ok(())
}

async fn after_wrong_hello(context: TestContext) -> Check {
    let mut failing = Failing::start(&context).await?;
    for pause in &BACK_OFF_MS[..4] {
        let mut conn = failing.next(Duration::from_millis(*pause)).await?;
        let earliest = clock::now();
        // A cluster of three has no slot 3.
        conn.write(&failing.server.identity.hello(3, &[1; 16])).await?;
        conn.closed_by_client(STEP_LIMIT).await?;
        failing.ended = Moment { earliest, latest: clock::now() };
    }
    Ok(())
}

async fn reset(context: TestContext) -> Check {
    let mut failing = Failing::start(&context).await?;
    for pause in &BACK_OFF_MS[..3] {
        failing.fail_next(*pause).await?;
    }
    failing.session(BACK_OFF_MS[3], BACK_OFF_RESET + Duration::from_secs(1)).await?;
    failing.fail_next(BACK_OFF_MS[0]).await?;
    failing.fail_next(BACK_OFF_MS[1]).await
}

async fn not_reset(context: TestContext) -> Check {
    let mut failing = Failing::start(&context).await?;
    failing.fail_next(BACK_OFF_MS[0]).await?;
    failing.fail_next(BACK_OFF_MS[1]).await?;
    failing.session(BACK_OFF_MS[2], Duration::from_millis(200)).await?;
    failing.fail_next(BACK_OFF_MS[3]).await
}

/// Requests are served while one slot fails.
async fn others_undisturbed(context: TestContext) -> Check {
    let mut failing = Failing::start(&context).await?;
    for pause in &BACK_OFF_MS[..3] {
        failing.broker.acquire_and_release(&mut failing.server).await?;
        failing.server.accept_within(0, Duration::from_millis(*pause) + STEP_LIMIT).await?;
    }
    failing.broker.acquire_and_release(&mut failing.server).await
}

/// Clients that lost their connections together do not come back together.
async fn random(context: TestContext) -> Check {
    const COUNT: usize = 12;
    let mut clients = JoinSet::new();
    for _ in 0..COUNT {
        let context = context.clone();
        clients.spawn(async move {
            let mut failing = Failing::start(&context).await?;
            for pause in &BACK_OFF_MS[..4] {
                failing.fail_next(*pause).await?;
            }
            let ended = failing.ended.latest;
            failing.next(Duration::from_millis(BACK_OFF_MS[4])).await?;
            Check::Ok(clock::now() - ended)
        });
    }
    let mut pauses = Vec::new();
    while let Some(pause) = clients.join_next().await {
        pauses.push(pause.unwrap_or_else(|_| fail("a pause", "the scenario panicked"))?);
    }
    pauses.sort_unstable();
    // They are spread over 0.8 s. All 12 are within a quarter of that in one of 10^5 runs.
    if pauses[COUNT - 1] - pauses[0] < Duration::from_millis(BACK_OFF_MS[4] / 8) {
        return fail("pauses of random length", format!("{pauses:?}"));
    }
    Ok(())
}

/// Names slot 0 as the leader in the answer to a request.
async fn name_leader(failing: &mut Failing, op: char) -> Check {
    let mut call = failing.broker.acquire("61", 9_000, 30);
    let request = failing.server.request_of('A').await?;
    if op == 'M' {
        failing.server.reply(request.conn, &answer_byte('M', request.id(), 0)).await?;
        let again = failing.server.request_of('A').await?;
        failing.server.reply(again.conn, &answer('T', again.id())).await?;
    } else {
        let replies = [leader(0), answer('T', request.id())].concat();
        failing.server.reply(request.conn, &replies).await?;
    }
    call.expect("error Timeout").await.map(drop)
}

/// The client connects to the new leader at once. The next pause is as long as without that.
async fn ended_by_leader(context: TestContext, op: char) -> Check {
    let mut failing = Failing::start(&context).await?;
    for pause in &BACK_OFF_MS[..5] {
        failing.fail_next(*pause).await?;
    }
    tokio::time::sleep(HINTED_PAUSE_MIN).await;
    let begun = clock::now();
    name_leader(&mut failing, op).await?;
    let conn = failing.server.accept_within(0, STEP_LIMIT).await?;
    timing("connection to the new leader", Duration::ZERO, begun, clock::now())?;
    failing.ended = cut(conn);
    failing.fail_next(BACK_OFF_MS[6]).await
}

/// Servers that name a dead node again and again cause no endless attempts.
async fn not_ended_at_once(context: TestContext) -> Check {
    let mut failing = Failing::start(&context).await?;
    for pause in &BACK_OFF_MS[..5] {
        name_leader(&mut failing, 'L').await?;
        // The client may read `L` before it notices the cut. Then it rightly makes the whole pause.
        let longest = Duration::from_millis(*pause);
        let conn = failing.server.accept_within(0, longest + STEP_LIMIT).await?;
        // The first pause may be shorter without that.
        let shortest = HINTED_PAUSE_MIN / 2;
        let (what, late) = ("a pause although a leader is named", LATENESS_MAX);
        check_timing(what, shortest, failing.ended, clock::now(), longest + late)?;
        failing.ended = cut(conn);
    }
    Ok(())
}
