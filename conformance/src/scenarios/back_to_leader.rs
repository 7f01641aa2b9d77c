//! Part of the group `silence`: a request that the leader has left unanswered for 2 s must find its
//! way back to that leader, because followers only ever redirect it.

use super::hold::Hold;
use super::routing;
use crate::clock;
use crate::failure::{Check, fail, same, same_bytes};
use crate::limits::{QUIET_TIME, RELEASE_ATTEMPT};
use crate::mock::conn::Cut;
use crate::mock::frame::{Answer, Request, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext, one_of};
use std::time::Duration;

const LEADER_SLOT: u8 = 1;
const TOKEN: u64 = 0xbac4;
/// Long enough that a renewal is confirmed before the next one is due.
const LEASE_SECONDS: u32 = 21;
/// Enough time to replace a silent connection and to make a few background retries.
const DETOUR_MAX: Duration = Duration::from_secs(9);
/// A client that is still retrying sends another attempt within this time.
const RETRY_GAP_MAX: Duration = RELEASE_ATTEMPT.saturating_add(QUIET_TIME);

/// What the leader does with the first attempt. It confirms the next one that reaches it.
#[derive(Clone, Copy)]
enum Leader {
    /// Gives this indefinite answer after the client has turned to a follower.
    AnswersLate(Answer),
    /// Sends nothing more on that connection.
    GoesSilent,
    /// Answers one other request, and then sends nothing more on that connection.
    GoesSilentAfterReply,
}

const LEADERS: [(&str, Leader); 5] = [
    ("late-I", Leader::AnswersLate(|id| answer('I', id))),
    ("late-M", Leader::AnswersLate(|id| answer_byte('M', id, LEADER_SLOT + 1))),
    ("late-E4", Leader::AnswersLate(|id| answer_byte('E', id, 4))),
    ("silence", Leader::GoesSilent),
    ("reply-then-silence", Leader::GoesSilentAfterReply),
];

pub(super) fn scenarios() -> Vec<Scenario> {
    let row = |(case, leader): (&str, Leader)| {
        let group = Group::Silence;
        let name = |request| format!("back-to-leader-{request}-{case}");
        [
            Scenario::new(group, name("release"), move |context| release(context, leader)),
            Scenario::new(group, name("renewal"), move |context| renewal(context, leader)),
            Scenario::new(group, name("withdrawal"), move |context| withdrawal(context, leader)),
        ]
    };
    LEADERS.into_iter().flat_map(row).collect()
}

async fn release(context: TestContext, leader: Leader) -> Check {
    let (mut server, broker) = routing::led_by(&context, LEADER_SLOT).await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let first = server.request_of('R').await?;

    confirm_retry(&mut server, &broker, &first, leader).await?;

    let outcomes: &[&str] = match leader {
        // After a reply, the client tolerates silence for a little longer than the call waits.
        Leader::GoesSilentAfterReply => &["released", "error ReleaseUnconfirmed"],
        _ => &["released"],
    };
    one_of("the release", outcomes, &release.outcome().await?.text)?;
    server.quiet_for(RETRY_GAP_MAX).await
}

async fn renewal(context: TestContext, leader: Leader) -> Check {
    let parts = routing::led_by(&context, LEADER_SLOT).await?;
    let mut hold = Hold::start(parts, LEASE_SECONDS).await?;
    let first = hold.next().await?;

    confirm_retry(&mut hold.server, &hold.broker, &first, leader).await?;

    hold.is_renewed().await?;
    // A further retry would arrive before the next renewal is due.
    hold.next().await.map(drop)
}

async fn withdrawal(context: TestContext, leader: Leader) -> Check {
    let (mut server, broker) = routing::led_by(&context, LEADER_SLOT).await?;
    let mut call = broker.acquire("61", 30_000, 30);
    let acquire = server.request_of('A').await?;
    server.cut(acquire.conn, Cut::Close);
    let first = redirect_to_leader(&mut server).await?;
    let named = Some((acquire.id(), server.conns[acquire.conn].nonce));
    same("a withdrawal of the lost acquire", true, first.withdraws() == named)?;

    confirm_retry(&mut server, &broker, &first, leader).await?;

    let again = redirect_to_leader(&mut server).await?;
    same("the request after the withdrawal", 'A', again.op())?;
    server.reply_success(&again, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet_for(RETRY_GAP_MAX).await
}

/// Treats the first attempt as `leader` says, and confirms the next attempt at the leader.
async fn confirm_retry(
    server: &mut MockServer,
    broker: &Broker,
    first: &Request,
    leader: Leader,
) -> Check {
    same("slot of the first attempt", usize::from(LEADER_SLOT), first.slot)?;

    match leader {
        Leader::AnswersLate(late) => {
            let second = server.request().await?;
            same("the second attempt goes to a follower", true, second.slot != first.slot)?;
            server.reply(first.conn, &late(first.id())).await?;
            redirect(server, &second).await;
        }
        Leader::GoesSilent => {}
        Leader::GoesSilentAfterReply => {
            let mut call = broker.acquire("62", 0, 30);
            let other = server.request_of('A').await?;
            same("connection of the other request", first.conn, other.conn)?;
            server.reply(other.conn, &answer('T', other.id())).await?;
            call.expect("error Timeout").await?;
        }
    }

    let retry = redirect_to_leader(server).await?;
    same_bytes("the retry", &first.without_id(), &retry.without_id())?;
    // Followers also name a frozen leader, so a redirect is no reason to use a silent connection.
    let has_answered = matches!(leader, Leader::AnswersLate(_));
    same("the retry uses the first connection", has_answered, retry.conn == first.conn)?;
    server.reply_success(&retry, TOKEN).await
}

/// Answers for the followers, and returns the next request that reaches the leader.
async fn redirect_to_leader(server: &mut MockServer) -> Check<Request> {
    let end = clock::now() + DETOUR_MAX;
    while clock::now() < end {
        let request = server.request().await?;
        if request.slot == usize::from(LEADER_SLOT) {
            return Ok(request);
        }
        redirect(server, &request).await;
    }
    fail("a request at the leader", format!("only followers were asked for {DETOUR_MAX:?}"))
}

async fn redirect(server: &mut MockServer, request: &Request) {
    // The client may have just closed this connection along with the silent one.
    let _ = server.reply(request.conn, &answer_byte('M', request.id(), LEADER_SLOT)).await;
}
