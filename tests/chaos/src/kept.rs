//! Locks that a client has kept through a fault.

use super::client::{Answer, Request};
use super::cluster::{Cluster, until_served};

/// The longest lease, so that none ends during a round.
pub(crate) const LEASE_SECONDS: u8 = 250;
/// Requests sent before their replies are read.
const BATCH_COUNT: usize = 500;

pub(crate) struct Kept {
    pub(crate) key: String,
    pub(crate) token: u64,
}

/// Checks that no other client gets these keys, and that their tokens release them.
pub(crate) fn check_and_release(cluster: &Cluster, locks: &[Kept]) -> Result<(), String> {
    if locks.is_empty() {
        return Err("no lock was kept, so none can be checked".into());
    }
    for locks in locks.chunks(BATCH_COUNT) {
        let acquires =
            locks.iter().map(|lock| Request::Acquire { key: &lock.key, wait: 0, lease: 1 });
        expect(cluster, acquires.collect(), Answer::TimedOut)?;
        let releases =
            locks.iter().map(|lock| Request::Release { key: &lock.key, token: lock.token });
        expect(cluster, releases.collect(), Answer::Released)?;
    }
    Ok(())
}

/// Sends the requests until a leader has decided all of them.
fn expect(cluster: &Cluster, mut open: Vec<Request<'_>>, expected: Answer) -> Result<(), String> {
    let (mut may_be_repeated, mut wrong) = (false, Vec::new());
    until_served(|| {
        let mut leader = cluster.connect()?;
        let is_repeated = std::mem::replace(&mut may_be_repeated, true);
        let answers = leader.call_all(&open).map_err(|error| error.to_string())?;
        for (request, answer) in std::mem::take(&mut open).into_iter().zip(answers) {
            match answer {
                Answer::Indeterminate | Answer::Moved(_) => open.push(request),
                Answer::NotHeld if is_repeated => {}
                answer if answer == expected => {}
                answer => wrong.push(format!("{request:?} was answered {answer:?}")),
            }
        }
        if open.is_empty() { Ok(()) } else { Err(format!("{} requests are open", open.len())) }
    })?;
    wrong.first().map_or(Ok(()), |first| Err(format!("{} locks were lost: {first}", wrong.len())))
}
