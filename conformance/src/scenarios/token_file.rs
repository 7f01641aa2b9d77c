//! Group `token-file`: after a refusal, a client reads its token file again.

use super::handshake::{ask_for_proof, recovers, refuse_token};
use crate::failure::{Check, fail};
use crate::limits::STEP_LIMIT;
use crate::mock::frame::Identity;
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use tempfile::TempDir;
use tokio::process::Command;

const OLD: &str = "the-token-before-the-rotation";
const NEW: &str = "the-token-after-the-rotation";

/// What happens to the token file before the server refuses its token.
#[derive(Clone, Copy)]
enum Change {
    None,
    Deleted,
    Text(&'static str),
    /// Opening a pipe would wait for a writer.
    Pipe,
}

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = vec![
        Scenario::new(Group::TokenFile, "new-token", |context| rotation(context, false)),
        Scenario::new(Group::TokenFile, "new-link", |context| rotation(context, true)),
        Scenario::new(Group::TokenFile, "pipe-is-read-once", pipe),
    ];
    for (name, change) in [
        ("unchanged", Change::None),
        ("deleted", Change::Deleted),
        ("emptied", Change::Text("")),
        ("cut-off", Change::Text("the-token")),
        ("replaced-by-a-pipe", Change::Pipe),
    ] {
        all.push(Scenario::new(Group::TokenFile, name, move |context| kept(context, change)));
    }
    all
}

async fn open(context: &TestContext, path: &Path) -> Check<(MockServer, Broker)> {
    let server = MockServer::listen(Identity::single().with_token(OLD.as_bytes())).await?;
    let url = format!("url=ticketing://{}?token_file={}", server.addresses(), path.display());
    Ok((server, context.open(&url).await?))
}

async fn make_pipe(path: &Path) -> Check {
    let status = Command::new("mkfifo").arg(path).status().await?;
    if status.success() { Ok(()) } else { fail("a pipe", status.to_string()) }
}

/// Both connections are refused at once, and neither refusal counts. Mounted secrets change by
/// getting a new link.
async fn rotation(context: TestContext, is_link: bool) -> Check {
    let home = TempDir::new()?;
    let path = home.path().join("token");
    let publish = |token: &str| {
        let (file, link) = (home.path().join(token), home.path().join("link"));
        fs::write(&file, format!("# the newest comes first\n{token}\n{OLD}\n"))?;
        symlink(&file, &link)?;
        fs::rename(&link, &path)?;
        if is_link { Ok(()) } else { fs::rename(&file, &path) }
    };
    publish(OLD)?;

    let (mut server, broker) = open(&context, &path).await?;
    let mut conns = [server.accept(0).await?, server.accept(0).await?];
    for conn in &mut conns {
        ask_for_proof(conn, &server).await?;
    }
    publish(NEW)?;
    for conn in &mut conns {
        conn.write(&[0]).await?;
    }
    for conn in &mut conns {
        conn.closed_by_client(STEP_LIMIT).await?;
    }

    broker.send("ready", "timeout_ms=300").expect("error NotConnected").await?;
    server.identity.token = NEW.into();
    recovers(&mut server, &broker).await
}

/// The client keeps its token and reports the refusal, until the file has another one.
async fn kept(context: TestContext, change: Change) -> Check {
    let home = TempDir::new()?;
    let path = home.path().join("token");
    fs::write(&path, OLD)?;
    let (mut server, broker) = open(&context, &path).await?;

    match change {
        Change::None => {}
        Change::Deleted => fs::remove_file(&path)?,
        Change::Text(text) => fs::write(&path, text)?,
        Change::Pipe => fs::remove_file(&path).map(|()| make_pipe(&path))?.await?,
    }
    is_refused(&mut server, &broker).await?;

    let mut conns = [server.accept(0).await?, server.accept(0).await?];
    fs::write(path.with_extension("new"), NEW)?;
    for conn in &mut conns {
        ask_for_proof(conn, &server).await?;
    }
    fs::rename(path.with_extension("new"), &path)?;
    for conn in &mut conns {
        conn.write(&[0]).await?;
    }
    server.identity.token = NEW.into();
    recovers(&mut server, &broker).await
}

/// As with `--token-file <(command)`.
async fn pipe(context: TestContext) -> Check {
    let home = TempDir::new()?;
    let path = home.path().join("token");
    make_pipe(&path).await?;
    let mut writer = Command::new("sh");
    writer.args(["-c", "echo $0 >\"$1\"", OLD]).arg(&path).kill_on_drop(true);
    let _writer = writer.spawn()?;

    let (mut server, broker) = open(&context, &path).await?;
    is_refused(&mut server, &broker).await?;
    recovers(&mut server, &broker).await
}

/// Refuses two handshakes with the server's own token.
async fn is_refused(server: &mut MockServer, broker: &Broker) -> Check {
    for _ in 0..2 {
        refuse_token(&mut server.accept(0).await?, server).await?;
    }
    broker.send("ready", "timeout_ms=300").expect("error Unauthorized").await.map(drop)
}
