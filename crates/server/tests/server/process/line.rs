//! Queue position hints: waiters that return keep their places in line.

use super::rig::Server;
use crate::support::{Client, acquire, id, release};
use ticketing_wire_codec::{ErrorCode, QueueHint, Reply, Token};

/// Far more than the delay of a hint on a busy machine.
const GAP_MICROSECONDS: u64 = 60_000_000;

/// Queues for `k` with request id 2, after a hint with these times if there are any.
fn queue(server: &Server, times: Option<(u64, u64)>) -> Client {
    let mut client = Client::open(server.address());
    if let Some((first, now_microseconds)) = times {
        let first_microseconds = first.try_into().expect("not 0");
        client
            .send(&QueueHint { request_id: id(1), first_microseconds, now_microseconds }.encode());
        assert_eq!(client.receive(), Reply::Refused { request_id: id(1), code: ErrorCode::BadKey });
    }
    // The answer to the second request shows that the first one waits.
    client.send(&[acquire(2, 250, 60, "k"), acquire(3, 0, 60, "k")].concat());
    assert_eq!(client.receive(), Reply::TimedOut { request_id: id(3) });
    client
}

/// Releases `k`, and checks that the clients get it in this order.
fn serve(server: &Server, mut token: Token, clients: impl IntoIterator<Item = Client>) {
    let mut releasing = Client::open(server.address());
    for (request, mut client) in (1..).zip(clients) {
        releasing.send(&release(request, token, "k"));
        assert_eq!(releasing.receive(), Reply::Released { request_id: id(request) });
        let Reply::Granted { token: next, .. } = client.receive() else { panic!("a grant") };
        token = next;
    }
}

#[test]
fn waiters_that_return_in_any_order_after_a_restart_are_served_as_before() {
    const COUNT: u64 = 50;
    let directory = tempfile::tempdir().expect("a directory");
    let arguments = ["--state-dir", directory.path().to_str().expect("text")];
    let server = Server::start(&arguments);
    let token = Client::open(server.address()).take(1, "k", 250);
    let waiters: Vec<_> = (0..COUNT).map(|_| queue(&server, None)).collect();
    server.stop();
    for mut waiter in waiters {
        assert_eq!(
            waiter.receive(),
            Reply::Refused { request_id: id(2), code: ErrorCode::NotActive }
        );
    }

    let server = Server::start(&arguments);
    let newcomer = queue(&server, None);
    let come_back = |place: u64| {
        // Each client's clock has its own origin.
        let first = 1 << place;
        (place, queue(&server, Some((first, first + (COUNT - place) * GAP_MICROSECONDS))))
    };
    let mut waiters: Vec<_> = (0..COUNT).map(|number| come_back(number * 31 % COUNT)).collect();
    waiters.sort_by_key(|(place, _)| *place);
    serve(&server, token, waiters.into_iter().map(|(_, client)| client).chain([newcomer]));
}

#[test]
fn hints_with_extreme_values_end_no_connection_and_displace_no_holder() {
    let server = Server::start(&[]);
    let token = Client::open(server.address()).take(1, "k", 250);
    let [plain, future, latest, earliest, oldest] =
        [None, Some((u64::MAX, 0)), Some((u64::MAX, u64::MAX)), Some((1, 1)), Some((1, u64::MAX))]
            .map(|times| queue(&server, times));
    serve(&server, token, [oldest, plain, future, latest, earliest]);
}
