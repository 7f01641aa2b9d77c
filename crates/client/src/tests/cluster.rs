//! The choice of a node in a cluster, and how `M`, `L`, `NoLeader` and `NotActive` change it.

use super::*;
use ticketing_wire_codec::{ErrorCode, Slot};

fn moved(request: &servers::Request, leader: u8) -> Reply {
    Reply::Moved { request_id: request.id, leader: Slot::new(leader) }
}

#[tokio::test(start_paused = true)]
async fn requests_go_to_the_leader_named_by_m() {
    let (broker, mut network) = cluster();
    let [mut first, second, third] = network.accept_cluster().await;
    let server = tokio::spawn(async move {
        let request = first.request().await;
        assert_eq!(request.terms, Some((5, 30)));
        first.reply(moved(&request, 2)).await;
        let requests = third.serve(1).await;
        drop((first, second));
        requests
    });
    for token in [1, 2, 3] {
        let ticket = broker.acquire("k", options(5, 30)).await.expect("granted by the leader");
        assert_eq!(ticket.domain(), crate::Domain::Cluster(FINGERPRINT.into()));
        assert_eq!(ticket.token(), 2 * token - 1);
        ticket.release().await.expect("released by the leader");
    }
    broker.close().await;
    assert_eq!(server.await.expect("as scripted").len(), 6);
}

#[tokio::test(start_paused = true)]
async fn an_acquire_is_retried_for_the_whole_wait_if_there_is_no_leader() {
    let (broker, mut network) = cluster();
    let peers = network.accept_cluster().await;
    for mut peer in peers {
        tokio::spawn(async move {
            while let Some(request) = peer.next().await {
                let code = ErrorCode::NoLeader;
                peer.reply(Reply::Refused { request_id: request.id, code }).await;
            }
        });
    }
    let begin = Instant::now();
    let result = broker.acquire("k", options(3, 30)).await;
    assert_eq!(result.err(), Some(Error::NoLeader));
    assert_eq!(begin.elapsed(), seconds(3));
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn an_l_reply_sets_or_clears_the_leader() {
    let (broker, mut network) = cluster();
    let mut peers = network.accept_cluster().await;
    let asked = async |broker: &Broker, peers: &mut [MemoryPeer; 3]| {
        let call = acquiring(broker, "k", options(0, 30));
        settle().await;
        for (slot, peer) in peers.iter_mut().enumerate() {
            let next = tokio::time::timeout(Duration::ZERO, peer.next()).await;
            if let Ok(Some(request)) = next {
                peer.reply(Reply::TimedOut { request_id: request.id }).await;
                assert_eq!(failed(call).await, Error::Timeout);
                return slot;
            }
        }
        panic!("no node got the request");
    };
    assert_eq!(asked(&broker, &mut peers).await, 0);
    assert_eq!(asked(&broker, &mut peers).await, 0);
    peers[2].reply(Reply::Leader { leader: Slot::new(1) }).await;
    settle().await;
    for _ in 0..3 {
        assert_eq!(asked(&broker, &mut peers).await, 1);
    }
    peers[0].reply(Reply::Leader { leader: None }).await;
    settle().await;
    assert_eq!(asked(&broker, &mut peers).await, 1, "it took the last request");
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_has_lost_leadership_is_forgotten() {
    for code in [ErrorCode::NoLeader, ErrorCode::NotActive] {
        let (broker, mut network) = cluster();
        let [mut first, mut second, _third] = network.accept_cluster().await;
        first.reply(Reply::Leader { leader: Slot::new(0) }).await;
        settle().await;
        let begin = Instant::now();
        let call = acquiring(&broker, "k", options(5, 30));
        let request = first.request().await;
        first.reply(Reply::Refused { request_id: request.id, code }).await;
        let request = second.request().await;
        assert_eq!(begin.elapsed(), Duration::from_millis(10));
        second.reply(request.granted(1)).await;
        drop(granted(call).await);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_leader_is_skipped() {
    let (broker, mut network) = cluster();
    let [first, mut second, mut third] = network.accept_cluster().await;
    second.reply(Reply::Leader { leader: Slot::new(0) }).await;
    settle().await;
    drop(first);
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = second.request().await;
    // This node does not know yet that slot 0 is down.
    second.reply(moved(&request, 0)).await;
    let request = third.request().await;
    third.reply(request.granted(1)).await;
    drop(granted(call).await);
}

#[tokio::test(start_paused = true)]
async fn an_acquire_answered_with_i_is_withdrawn_at_the_new_leader() {
    let (broker, mut network) = cluster();
    let [mut first, mut second, mut third] = network.accept_cluster().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = first.request().await;
    first.reply(Reply::Indeterminate { request_id: request.id }).await;
    assert_eq!(first.next().await, None, "the client closes the connection");
    let request = withdrawal(&mut second, 1, first.nonce).await;
    second.reply(moved(&request, 2)).await;
    let request = withdrawal(&mut third, 1, first.nonce).await;
    third.reply(request.released()).await;
    let request = third.request().await;
    third.reply(request.granted(8)).await;
    assert_eq!(granted(call).await.token(), 8);
}

#[tokio::test(start_paused = true)]
async fn a_slot_outside_the_cluster_ends_the_session() {
    let (_broker, mut network) = cluster();
    let [mut first, ..] = network.accept_cluster().await;
    first.reply(Reply::Leader { leader: Slot::new(3) }).await;
    assert_eq!(first.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn the_pause_between_attempts_doubles_up_to_the_maximum() {
    let (broker, mut network) = cluster();
    let [mut first, ..] = network.accept_cluster().await;
    let begin = Instant::now();
    let _call = acquiring(&broker, "k", options(5, 30));
    let mut times = Vec::new();
    for _ in 0..8 {
        let request = first.request().await;
        times.push(begin.elapsed().as_millis());
        first.reply(moved(&request, 0)).await;
    }
    let pauses: Vec<u128> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(pauses, [10, 20, 40, 80, 100, 100, 100]);
}

#[tokio::test(start_paused = true)]
async fn a_lost_leader_stays_forgotten_after_it_reconnects() {
    let (broker, mut network) = cluster();
    let [first, mut second, _third] = network.accept_cluster().await;
    second.reply(Reply::Leader { leader: Slot::new(0) }).await;
    let call = acquiring(&broker, "k", options(5, 30));
    settle().await;
    let lost = first.nonce;
    drop(first);
    not_withdrawn(&mut second, 1, lost).await;
    assert_eq!(failed(call).await, Error::Indeterminate);
    let (slot, _first) = network.accept_slot().await;
    assert_eq!(slot, 0);
    settle().await;
    let _call = acquiring(&broker, "k", options(5, 30));
    assert_eq!(second.request().await.keys, ["k"]);
}

#[tokio::test(start_paused = true)]
async fn a_release_goes_to_another_node_if_the_leader_does_not_answer() {
    let (broker, mut network) = cluster();
    let [mut first, mut second, _third] = network.accept_cluster().await;
    first.reply(Reply::Leader { leader: Slot::new(0) }).await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = first.request().await;
    first.reply(request.granted(8)).await;
    let begin = Instant::now();
    let ticket = granted(call).await;
    let release = tokio::spawn(async move { ticket.release().await });
    assert_eq!(first.request().await.token, Some(8));
    let request = second.request().await;
    assert_eq!(begin.elapsed(), seconds(2));
    second.reply(request.released()).await;
    assert!(ended(release).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_release_forgets_its_oldest_unanswered_attempt_first() {
    const KEPT_COUNT: usize = crate::limits::SILENT_ATTEMPT_COUNT_MAX;
    let (broker, mut network) = cluster();
    let (_, mut peer) = network.accept_slot().await;
    let call = acquiring(&broker, "k", options(5, 250));
    let request = peer.request().await;
    peer.reply(request.granted(8)).await;
    drop(granted(call).await);

    // The first attempt ends while the list is full, and two more attempts then overflow the list.
    let mut attempts = Vec::new();
    for index in 0..KEPT_COUNT + 3 {
        attempts.push(peer.request().await);
        peer.reply(Reply::Leader { leader: None }).await;
        if index == KEPT_COUNT {
            peer.reply(Reply::Indeterminate { request_id: attempts[0].id }).await;
        }
    }

    peer.reply(attempts[KEPT_COUNT - 1].released()).await;
    assert_eq!(peer.next().await, None, "the late answer ends the retries");
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_pauses_is_connected_at_once_when_it_is_named() {
    for is_named in [false, true] {
        let (_broker, mut network) = cluster();
        let [first, mut second, third] = network.accept_cluster().await;
        drop(first);
        // The pauses before the next attempts are at least 50, 100, 200, 400 and 800 ms.
        for _ in 0..4 {
            assert_eq!(network.dialed().await.0, 1);
        }
        let begin = Instant::now();
        if is_named {
            second.reply(Reply::Leader { leader: Slot::new(0) }).await;
        }
        assert_eq!(network.dialed().await.0, 1);
        let pause = begin.elapsed().as_millis();
        assert!(if is_named { (100..=101).contains(&pause) } else { pause >= 800 }, "{pause} ms");
        // The next pause is as long as it would have been.
        let begin = Instant::now();
        assert_eq!(network.dialed().await.0, 1);
        assert!(begin.elapsed().as_millis() >= 1600);
        drop(third);
    }
}
