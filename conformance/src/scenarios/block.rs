//! Group `block`: a block whose lock was lost never ends as a silent success.

use super::messages::documented;
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, hex};
use crate::limits::{QUIET_TIME, STEP_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::answer;
use crate::mock::server::MockServer;
use crate::suite::scenario::{Group, Scenario, TestContext, one_of};
use std::time::Duration;

/// The clients that have no block form.
pub(crate) const WITHOUT_BLOCKS: &[&str] = &["c", "go"];
const WITHOUT_DISPOSER: &[&str] = &["c", "cpp", "go", "java", "python", "ruby", "rust"];
const TOKEN: u64 = 0xb10c;
const LOG_POLL: Duration = Duration::from_millis(10);

/// What happens to the lock while the block runs.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Kept,
    /// The first release is lost with its connection, so the `N` of the second proves nothing.
    RepeatedRelease,
    /// The work outlasts the lease, although the server still has the lock at the release.
    Overrun,
    /// A renewal is answered with `N`.
    LostHold,
    /// Only the release shows that an operator has freed the key.
    ForcedRelease,
}

#[derive(Clone, Copy)]
struct Case {
    fate: Fate,
    is_disposer: bool,
    has_own_error: bool,
}

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = Vec::new();
    for (name, fate) in [
        ("kept", Fate::Kept),
        ("repeated-release", Fate::RepeatedRelease),
        ("overrun", Fate::Overrun),
        ("lost-hold", Fate::LostHold),
        ("forced-release", Fate::ForcedRelease),
    ] {
        for (form, is_disposer) in [("", false), ("-in-disposer", true)] {
            for (error, has_own_error) in [("", false), ("-with-own-error", true)] {
                let case = Case { fate, is_disposer, has_own_error };
                let run = move |context| check(context, case);
                let scenario = Scenario::new(Group::Block, format!("{name}{form}{error}"), run);
                all.push(scenario.except(if is_disposer {
                    WITHOUT_DISPOSER
                } else {
                    WITHOUT_BLOCKS
                }));
            }
        }
    }
    all
}

impl Case {
    fn options(self) -> String {
        let times = match self.fate {
            Fate::Overrun => "lease=1 work_ms=1300",
            Fate::LostHold => "lease=3 hold_max=3600 work_ms=2000",
            Fate::Kept | Fate::RepeatedRelease | Fate::ForcedRelease => "lease=30 work_ms=1",
        };
        let form = if self.is_disposer { " form=dispose" } else { "" };
        let error = if self.has_own_error { " fail=yes" } else { "" };
        format!("wait_ms=5000 {times}{form}{error}")
    }

    /// The table of `clients/BEHAVIOUR.md`: the block's outcome, and whether the loss is logged.
    fn expected(self, language: &str) -> (&'static str, bool) {
        let unnoticed = if self.has_own_error { "failed" } else { "ok" };
        match (language, self.fate) {
            (_, Fate::Kept | Fate::RepeatedRelease) | ("cpp", Fate::ForcedRelease) => {
                (unnoticed, false)
            }
            ("csharp", _) if self.is_disposer => (unnoticed, true),
            _ if !self.has_own_error => ("error LeaseEnded", false),
            _ if self.is_disposer || language == "java" => ("failed attached", false),
            _ => ("failed", language != "cpp"),
        }
    }
}

async fn check(context: TestContext, case: Case) -> Check {
    let (mut server, broker) = context.single().await?;
    let key = hex(context.own_key().as_bytes());
    let mut block = broker.send("block", &format!("key={key} {}", case.options()));
    let outcome = serve(&mut server, &mut block, case.fate).await?;

    let (expected, is_logged) = case.expected(&context.client);
    one_of("the block's outcome", &[expected], &outcome)?;

    // The log comes through another pipe than the outcome.
    let end = clock::now() + if is_logged { STEP_LIMIT } else { QUIET_TIME };
    while context.losses().is_empty() && clock::now() < end {
        tokio::time::sleep(LOG_POLL).await;
    }
    let token = format!("(fencing token {TOKEN})");
    let words = [documented("LeaseEnded")?, vec![&token]].concat();
    let lines = Vec::from_iter(context.losses().into_iter().map(|line| line.text));
    match &lines[..] {
        [] if !is_logged => Ok(()),
        [line] if is_logged && words.iter().all(|part| line.contains(part)) => Ok(()),
        _ => fail(format!("{} lines about the loss", u8::from(is_logged)), format!("{lines:?}")),
    }
}

/// Answers the block's requests, and returns its outcome.
async fn serve(server: &mut MockServer, block: &mut Pending, fate: Fate) -> Check<String> {
    server.probe_answer = Some('R');
    let mut earlier = Vec::new();
    loop {
        let request = tokio::select! {
            request = server.request() => request?,
            outcome = block.outcome() => return Ok(outcome?.text),
        };

        let is_first = !earlier.contains(&request.op());
        earlier.push(request.op());
        match (request.op(), fate) {
            ('R', Fate::RepeatedRelease) if is_first => server.cut(request.conn, Cut::Close),
            ('A', _) | (_, Fate::Kept | Fate::Overrun) => {
                server.reply_success(&request, TOKEN).await?;
            }
            ('G', _) if is_first => server.reply_success(&request, TOKEN).await?,
            _ => server.reply(request.conn, &answer('N', request.id())).await?,
        }
    }
}
