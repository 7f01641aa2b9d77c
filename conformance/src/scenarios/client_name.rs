//! Group `client-name`: the first frame of each connection tells the server who the client is.

use super::{routing, timing};
use crate::clock;
use crate::failure::{Check, fail, hex, same};
use crate::limits::{ANSWER_GRACE, QUIET_TIME, STEP_LIMIT, SUSPICION};
use crate::mock::conn::Cut;
use crate::mock::frame::{Answer, Identity, NAME_REQUEST_ID, answer, answer_byte, granted, leader};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::{probe, warm_up};
use crate::vectors::Vectors;
use crate::vectors::client_names::{Expect, NameCase};
use std::time::Duration;

const NAME: &str = "billing-7";
/// Answers that are valid for an `R` in a cluster.
const ANSWERS: [(&str, Answer); 7] = [
    ("R", |id| answer('R', id)),
    ("N", |id| answer('N', id)),
    ("I", |id| answer('I', id)),
    ("M", |id| answer_byte('M', id, 2)),
    ("E1", |id| answer_byte('E', id, 1)),
    ("E3", |id| answer_byte('E', id, 3)),
    ("E4", |id| answer_byte('E', id, 4)),
];

pub(super) fn scenarios(vectors: &Vectors) -> Vec<Scenario> {
    let group = Group::ClientName;
    let mut all = vec![
        Scenario::new(group, "default", default),
        Scenario::new(group, "each-connection-single", |context| {
            each_connection(context, Identity::single())
        }),
        Scenario::new(group, "each-connection-cluster", |context| {
            each_connection(context, Identity::cluster(3))
        }),
        Scenario::new(group, "before-a-queued-call", before_queued_call),
        Scenario::new(group, "answer-of-the-wrong-kind", |context| {
            invalid(context, |id| answer('T', id))
        }),
        Scenario::new(group, "answer-is-a-grant", |context| {
            invalid(context, |id| granted('A', id, 7))
        }),
        Scenario::new(group, "answered-twice", |context| {
            invalid(context, |id| answer('R', id).repeat(2))
        }),
        Scenario::new(group, "no-answer-delays-nothing", delays_nothing),
        Scenario::new(group, "no-answer-closes-nothing", closes_nothing),
    ];
    for (name, reply) in ANSWERS {
        let name = format!("answer-{name}-is-ignored");
        all.push(Scenario::new(group, name, move |context| ignored(context, reply)));
    }
    for case in &vectors.name_cases {
        let given = case.clone();
        all.push(Scenario::new(group, &case.id, move |context| replay(context, given.clone())));
    }
    all
}

/// Returns the option of `open` that gives this name.
fn option(name: &str) -> String {
    if name.is_empty() { "name=-".into() } else { format!("name={}", hex(name.as_bytes())) }
}

fn all_named(server: &MockServer, name: Option<&str>) -> Check {
    match server.conns.iter().find(|conn| conn.client_name.as_deref() != name) {
        Some(conn) => {
            fail(format!("{name:?} on each connection"), format!("{:?}", conn.client_name))
        }
        None => Ok(()),
    }
}

/// Waits until all connections are open and have sent a name, although no call needs them.
async fn names_arrive(server: &mut MockServer) -> Check {
    server.connected(server.identity.connection_count()).await?;
    let end = clock::now() + STEP_LIMIT;
    while server.conns.iter().any(|conn| conn.client_name.is_none()) {
        if clock::now() > end {
            return fail("a name on each connection", format!("none within {STEP_LIMIT:?}"));
        }
        server.quiet_for(QUIET_TIME / 10).await?;
    }
    Ok(())
}

async fn default(context: TestContext) -> Check {
    let (server, _broker) = context.single().await?;
    let name = server.conns[0].client_name.as_deref().unwrap_or_default();
    let [host, pid, program] = name.split('/').collect::<Vec<_>>()[..] else {
        return fail("host/pid/program", format!("{name:?}"));
    };
    if matches!(program, "" | "-") || program.contains(' ') {
        return fail("the driver's program without its arguments", name);
    }
    if cfg!(target_os = "linux") {
        same("host", std::fs::read_to_string("/proc/sys/kernel/hostname")?.trim_end(), host)?;
        if !pid.parse().is_ok_and(|pid| context.has_process(pid)) {
            return fail("the id of the driver's process", name);
        }
    }
    all_named(&server, Some(name))
}

async fn replay(context: TestContext, case: NameCase) -> Check {
    let name = match &case.expect {
        Expect::Ok { name } => Some(name.as_str()),
        Expect::Off => None,
        Expect::Invalid => return refused(context, &case.value).await,
    };
    let (server, _broker) = context.connected(Identity::single(), &option(&case.value)).await?;
    all_named(&server, name)
}

async fn refused(context: TestContext, value: &str) -> Check {
    let server = MockServer::listen(Identity::single()).await?;
    let options = format!("addrs={} mode=single {} explain=yes", server.addresses(), option(value));
    let message = context.send_open(&options).explains("InvalidInput", &["off"]).await?;
    let is_quoted = !value.trim().is_empty() && message.contains(value);
    if is_quoted || !message.to_lowercase().contains("name") {
        return fail("a message that names the option and does not quote its value", message);
    }
    Ok(())
}

async fn each_connection(context: TestContext, identity: Identity) -> Check {
    let mut server = MockServer::listen(identity).await?;
    let broker = context.open_on(&server, &option(NAME)).await?;
    names_arrive(&mut server).await?;
    server.cut(0, Cut::Reset);
    names_arrive(&mut server).await?;
    server.cut_all();
    names_arrive(&mut server).await?;
    all_named(&server, Some(NAME))?;
    broker.acquire_and_release(&mut server).await
}

/// A call that has waited for a connection does not overtake the name, or wait for its answer.
async fn before_queued_call(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.name_answer = None;
    let broker = context.open_on(&server, "").await?;
    let _call = broker.acquire("61", 20_000, 30);
    tokio::time::sleep(QUIET_TIME).await;
    let request = server.request_of('A').await?;
    same("a name before the acquire", true, server.conns[request.conn].client_name.is_some())
}

/// Starts a cluster that is led by slot 1, and has answered no name.
async fn unanswered(context: &TestContext) -> Check<(MockServer, Broker)> {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    server.name_answer = None;
    let broker = context.open_on(&server, "").await?;
    names_arrive(&mut server).await?;
    warm_up(&mut server, &broker).await?;
    routing::announce(&mut server, &broker, 1).await?;
    Ok((server, broker))
}

/// The client does not repeat its name, close the connection or look for another leader.
async fn ignored(context: TestContext, reply: Answer) -> Check {
    let (mut server, broker) = unanswered(&context).await?;
    server.reply(server.conn_of(1)?, &reply(NAME_REQUEST_ID)).await?;
    server.quiet().await?;
    same("slot of the next request", 1, probe(&mut server, &broker).await?.slot)?;
    server.none_closed()
}

async fn invalid(context: TestContext, reply: Answer) -> Check {
    let (mut server, _broker) = unanswered(&context).await?;
    server.reply(0, &reply(NAME_REQUEST_ID)).await?;
    server.closed(0).await
}

async fn delays_nothing(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.name_answer = None;
    let broker = context.open_on(&server, "").await?;
    names_arrive(&mut server).await?;
    let begun = clock::now();
    broker.ready().await?;
    broker.acquire_and_release(&mut server).await?;
    timing("an acquire and a release", Duration::ZERO, begun, clock::now())?;
    let mut close = broker.close();
    server.closed(0).await?;
    server.closed(1).await?;
    timing("close", Duration::ZERO, close.at, close.expect("ok").await?.at)
}

/// A connection that has sent only its name is idle. It gets no probe, also if another node says
/// that it leads.
async fn closes_nothing(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    server.name_answer = None;
    let _broker = context.open_on(&server, "").await?;
    names_arrive(&mut server).await?;
    server.reply(server.conn_of(2)?, &leader(2)).await?;
    server.quiet_for(ANSWER_GRACE + SUSPICION * 2).await?;
    same("number of probes", 0, server.probes.len())?;
    server.none_closed()
}
