//! Thousands of short-lived connections.

use super::rig::Rig;
use crate::support::{Client, acquire, id, release};
use ticketing_wire_codec::Reply;

/// Other systems have fewer ports for outgoing connections, and wine is slow to open one.
const ROUND_COUNT: usize = if cfg!(target_os = "linux") { 20_000 } else { 400 };
const THREAD_COUNT: usize = 4;

#[test]
fn connection_churn_leaves_no_waiters_behind() {
    let rig = Rig::start(&[]);
    let (mut holder, mut first) = (Client::open(rig.address), Client::open(rig.address));
    let token = holder.take(1, "k", 250);
    first.send(&acquire(1, 255, 250, "k"));
    first.expect_silence();
    std::thread::scope(|scope| {
        for thread in 0..THREAD_COUNT {
            let address = rig.address;
            scope.spawn(move || {
                for round in 0..ROUND_COUNT / THREAD_COUNT {
                    let mut client = Client::open(address);
                    let waiting = acquire(1, 255, 250, "k");
                    let own = acquire(2, 0, 1, &format!("own-{thread}-{round}"));
                    client.send(&[waiting, own].concat());
                    // Disconnect while replies are unread or in flight.
                    if round % 2 == 0 {
                        client.reset();
                    } else {
                        // The drop alone may reach the server late: see `DISCONNECTS`.
                        client.half_close();
                    }
                }
            });
        }
    });
    holder.send(&[acquire(2, 0, 30, "k"), release(3, token, "k")].concat());
    assert_eq!(holder.receive(), Reply::TimedOut { request_id: id(2) });
    assert_eq!(holder.receive(), Reply::Released { request_id: id(3) });
    let Reply::Granted { token, .. } = first.receive() else { panic!("a grant") };
    first.send(&release(2, token, "k"));
    assert_eq!(first.receive(), Reply::Released { request_id: id(2) });
    drop(first);
    // No waiter of the closed connections is left. A reset may still be in flight, so the key is
    // free soon, if not at once.
    let token = holder.take(4, "k", 30);
    holder.send(&release(5, token, "k"));
    assert_eq!(holder.receive(), Reply::Released { request_id: id(5) });
    drop(holder);
    rig.expect_empty();
}
