//! Long holds.

use super::*;
use crate::lease::Lease;
use crate::lease::hold::Hold;
use crate::time::clock::Moment;
use std::sync::Arc;
use ticketing_wire_codec::ErrorCode;
use tokio::time::{sleep, timeout};

fn long(hold_max: u64) -> AcquireOptions {
    options(5, 30).hold_max(seconds(hold_max))
}

fn refused(request: &servers::Request) -> Reply {
    Reply::Refused { request_id: request.id, code: ErrorCode::BadKey }
}

fn not_held(request: &servers::Request) -> Reply {
    Reply::NotHeld { request_id: request.id }
}

async fn renew(peer: &mut MemoryPeer) -> servers::Request {
    let request = peer.request().await;
    assert!(request.is_renewal() && request.keys[1] == "k", "{request:?}");
    assert_eq!(request.token, Some(7));
    request
}

/// Grants a call, and returns its first renewal.
async fn grant(peer: &mut MemoryPeer) -> servers::Request {
    let acquire = peer.request().await;
    peer.reply(acquire.granted(7)).await;
    renew(peer).await
}

/// A confirmed hold with a lease of 30 s, on the only connection.
async fn held(hold_max: u64) -> (Broker, MemoryPeer, Ticket) {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let call = acquiring(&broker, "k", long(hold_max));
    let first = grant(&mut peer).await;
    peer.reply(first.released()).await;
    (broker, peer, granted(call).await)
}

async fn confirm_release(peer: &mut MemoryPeer) {
    let release = peer.request().await;
    assert_eq!((&*release.keys[0], release.token), ("k", Some(7)));
    peer.reply(release.released()).await;
}

async fn assert_quiet(peer: &mut MemoryPeer) {
    assert_eq!(timeout(seconds(100), peer.next()).await.ok().flatten(), None);
}

#[tokio::test(start_paused = true)]
async fn the_lease_is_renewed_after_each_third_until_the_bound() {
    let (_broker, mut peer, ticket) = held(65).await;
    let (begin, end) = (Instant::now(), tokio::spawn(ticket.lease_end()));
    for (at, valid_before) in [(10, 40), (20, 50), (30, 60), (40, 65)] {
        let request = renew(&mut peer).await;
        assert_eq!(begin.elapsed(), seconds(at));
        sleep(seconds(1)).await;
        peer.reply(request.released()).await;
        settle().await;
        assert_eq!(ticket.valid_before(), (begin + seconds(valid_before)).into_std());
    }
    ended(end).await;
    assert_eq!(begin.elapsed(), seconds(65));
    assert_quiet(&mut peer).await;
}

#[tokio::test(start_paused = true)]
async fn the_lease_counts_from_sending_the_first_renewal_and_not_from_its_answer() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let call = acquiring(&broker, "k", long(600));
    let first = grant(&mut peer).await;

    sleep(seconds(1)).await;
    peer.reply(first.released()).await;

    assert_eq!(granted(call).await.remaining(), seconds(29));
}

#[tokio::test(start_paused = true)]
async fn a_grant_whose_hold_is_not_confirmed_is_released() {
    type Answer = fn(&servers::Request) -> Reply;
    let cases: [(Answer, Error); 2] =
        [(refused, Error::HoldRefused), (not_held, Error::InsufficientLease)];
    for (answer, expected) in cases {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        let call = acquiring(&broker, "k", long(600));
        let first = grant(&mut peer).await;
        peer.reply(answer(&first)).await;
        assert_eq!(failed(call).await, expected);
        confirm_release(&mut peer).await;
        assert_quiet(&mut peer).await;
    }
}

#[tokio::test(start_paused = true)]
async fn cancelling_or_closing_during_the_first_renewal_releases_the_grant() {
    for is_closed in [false, true] {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        let call = acquiring(&broker, "k", long(600));
        let first = grant(&mut peer).await;
        if is_closed {
            let broker = broker.clone();
            tokio::spawn(async move { broker.close().await });
            assert_eq!(failed(call).await, Error::Indeterminate);
        } else {
            call.abort();
        }
        settle().await;
        peer.reply(first.released()).await;
        confirm_release(&mut peer).await;
        assert_quiet(&mut peer).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_refusal_is_repeated_and_a_loss_is_told_at_once() {
    let (_broker, mut peer, ticket) = held(600).await;
    let end = tokio::spawn(ticket.lease_end());
    for answer in [refused, servers::Request::released, not_held] {
        let request = renew(&mut peer).await;
        assert!(!end.is_finished() && ticket.remaining() > seconds(19));
        peer.reply(answer(&request)).await;
    }
    settle().await;
    assert!(end.is_finished() && ticket.remaining().is_zero());
    assert_quiet(&mut peer).await;
}

/// The renewal thread finds such a loss while the hold's renewal task is blocked.
#[tokio::test(start_paused = true)]
async fn a_loss_is_told_at_once_without_the_renewal_task() {
    let hold = Arc::new(Hold::new(Moment::now(), seconds(30), seconds(600)));
    let end = tokio::spawn(Lease::Long(Arc::clone(&hold)).end());
    settle().await;
    assert!(!end.is_finished());

    hold.lose();
    settle().await;
    assert!(end.is_finished());
}

#[tokio::test(start_paused = true)]
async fn a_late_answer_does_not_bring_an_ended_hold_back() {
    let (_broker, mut peer, ticket) = held(600).await;
    let request = renew(&mut peer).await;
    WALL_LEAD.set(seconds(21));
    assert!(ticket.remaining().is_zero());
    WALL_LEAD.set(Duration::ZERO);
    peer.reply(request.released()).await;
    settle().await;
    assert!(ticket.remaining().is_zero());
    assert_quiet(&mut peer).await;
}

#[tokio::test(start_paused = true)]
async fn a_suspension_counts_against_the_bound_but_not_against_the_next_lease() {
    let (_broker, mut peer, ticket) = held(55).await;
    WALL_LEAD.set(seconds(7));
    assert_eq!(ticket.remaining(), seconds(23));
    for remaining in [30, 28] {
        let request = renew(&mut peer).await;
        peer.reply(request.released()).await;
        settle().await;
        assert_eq!(ticket.remaining(), seconds(remaining));
    }
    assert_quiet(&mut peer).await;
}

#[tokio::test(start_paused = true)]
async fn release_drop_and_close_stop_the_renewals() {
    let (_broker, mut peer, ticket) = held(600).await;
    let request = renew(&mut peer).await;
    let release = tokio::spawn(ticket.release());
    confirm_release(&mut peer).await;
    peer.reply(request.released()).await;
    assert!(ended(release).await.is_ok());
    assert_eq!(ticket.remaining(), seconds(20));
    assert_quiet(&mut peer).await;

    let (_broker, mut peer, ticket) = held(600).await;
    drop(ticket);
    confirm_release(&mut peer).await;
    assert_quiet(&mut peer).await;

    let (broker, mut peer, ticket) = held(600).await;
    renew(&mut peer).await;
    broker.close().await;
    assert_eq!(ticket.remaining(), seconds(20));
    assert_quiet(&mut peer).await;
}

#[tokio::test(start_paused = true)]
async fn closing_tells_the_work_when_the_last_confirmed_lease_ends() {
    let (broker, _peer, ticket) = held(600).await;
    let (begin, asked_before) = (Instant::now(), tokio::spawn(ticket.lease_end()));
    sleep(seconds(5)).await;
    broker.close().await;
    for end in [asked_before, tokio::spawn(ticket.lease_end())] {
        ended(end).await;
        assert_eq!(begin.elapsed(), seconds(30));
    }
    let work = ticket.hold_while(async { Ok::<(), Error>(()) });
    assert_eq!(work.await, Err(Error::LeaseEnded));
}
