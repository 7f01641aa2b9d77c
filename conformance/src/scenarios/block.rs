//! Group `block`: a block whose lock was lost never ends as a silent success.

use super::messages::documented;
use super::slot_out_of_turn;
use crate::clock;
use crate::failure::{Check, fail, hex};
use crate::limits::{QUIET_TIME, STEP_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::{Request, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Group, Scenario, TestContext, one_of};
use std::pin::pin;
use std::time::Duration;

/// The clients that have no block form.
pub(crate) const WITHOUT_BLOCKS: &[&str] = &["c", "go"];
const WITHOUT_DISPOSER: &[&str] = &["c", "cpp", "go", "java", "python", "ruby", "rust"];
const TOKEN: u64 = 45_324;
/// A little longer than the lease of [`Fate::SlowRelease`].
const SLOW_RELEASE_TIME: Duration = Duration::from_millis(3_200);
/// A little longer than the work of [`Fate::FreedInOutage`].
const OUTAGE_TIME: Duration = Duration::from_millis(1_500);
const LOG_POLL: Duration = Duration::from_millis(10);

/// The words with which `LeaseEnded` names each cause.
const CAUSES: [(&str, Fate, &[&str]); 4] = [
    ("overrun", Fate::Overrun, &["the lease of 1 s ended", "key \"a\"; ask for a longer lease"]),
    ("hold-overrun", Fate::HoldOverrun, &["the long hold of 4 s ended", "key \"a\"; raise "]),
    (
        "lost-hold",
        Fate::LostHold,
        &[
            "the long hold ended",
            "key \"a\"; a renewal failed or an operator freed it, so look for the key",
        ],
    ),
    (
        "forced-release",
        Fate::Freed("N"),
        &[
            "\"a\" (fencing token 45324)",
            "key; an operator freed it or the server lost it in a restart",
        ],
    ),
];

/// What happens to the lock while the block runs.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    /// The lease lasts, and the attempts of the release get these answers, of which the last one
    /// repeats. `E` is `NotActive`, `L` is `NoLeader`, `x` cuts the connection, and `-` is no
    /// answer. With `M`, the server is a cluster.
    Kept(&'static str),
    /// Likewise, but the answers prove that an operator has freed the key.
    Freed(&'static str),
    /// The release has to wait for a connection, and then gets `N`.
    FreedInOutage,
    /// The release begins in time, but is refused until the lease has ended, and then gets `N`.
    SlowRelease,
    /// The work outlasts the lease, although the server still has the lock at the release.
    Overrun,
    /// The work outlasts `hold_max`.
    HoldOverrun,
    /// A renewal is answered with `N`.
    LostHold,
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
        ("kept", Fate::Kept("R")),
        ("refused-release", Fate::Kept("ER")),
        ("repeated-release", Fate::Kept("xN")),
        ("repeated-and-refused-release", Fate::Kept("xEN")),
        ("repeated-and-redirected-release", Fate::Kept("xMLN")),
        ("interrupted-release", Fate::Kept("IN")),
        ("interrupted-and-refused-release", Fate::Kept("IEN")),
        ("unanswered-release", Fate::Kept("-N")),
        ("slow-release", Fate::SlowRelease),
        ("overrun", Fate::Overrun),
        ("hold-overrun", Fate::HoldOverrun),
        ("lost-hold", Fate::LostHold),
        ("forced-release", Fate::Freed("N")),
        ("forced-and-refused-release", Fate::Freed("EN")),
        ("forced-and-redirected-release", Fate::Freed("MLN")),
        ("forced-release-without-connection", Fate::FreedInOutage),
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
    for (name, fate, details) in CAUSES {
        let run = move |context| explained(context, fate, details);
        let scenario = Scenario::new(Group::Block, format!("message-of-{name}"), run);
        all.push(scenario.except(WITHOUT_BLOCKS).except(&["cpp"]));
    }
    all
}

impl Case {
    fn options(self) -> String {
        let times = match self.fate {
            Fate::Kept(_) | Fate::Freed(_) => "lease=30 work_ms=1",
            Fate::FreedInOutage => "lease=30 work_ms=1000",
            Fate::SlowRelease => "lease=3 work_ms=1",
            Fate::Overrun => "lease=1 work_ms=1300",
            Fate::HoldOverrun => "lease=3 hold_max=4 work_ms=4300",
            Fate::LostHold => "lease=3 hold_max=3600 work_ms=2000",
        };
        let form = if self.is_disposer { " form=dispose" } else { "" };
        let error = if self.has_own_error { " fail=yes" } else { "" };
        format!("wait_ms=5000 {times}{form}{error}")
    }

    /// The table of `clients/BEHAVIOUR.md`: the block's outcome, and whether the loss is logged.
    fn expected(self, language: &str) -> (&'static str, bool) {
        // A disposer can't see the block's own error, and logs every loss that it throws.
        let is_disposer = self.is_disposer || language == "java";
        match (self.fate, self.has_own_error) {
            (Fate::Kept(_) | Fate::SlowRelease, false) => ("ok", false),
            (Fate::Kept(_) | Fate::SlowRelease, true) => ("failed", false),
            (_, false) => ("error LeaseEnded", is_disposer),
            (_, true) if !is_disposer => ("failed", language != "cpp"),
            (_, true) if language == "csharp" => ("error LeaseEnded", true),
            (_, true) => ("failed attached", true),
        }
    }
}

async fn check(context: TestContext, case: Case) -> Check {
    let (mut server, broker) = match case.fate {
        Fate::Kept(answers) | Fate::Freed(answers) if answers.contains('M') => {
            context.cluster(3).await?
        }
        _ => context.single().await?,
    };
    let key = hex(context.own_key().as_bytes());
    let mut block = broker.send("block", &format!("key={key} {}", case.options()));
    let outcome = serve(&mut server, block.outcome(), case.fate).await?.text;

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

async fn explained(context: TestContext, fate: Fate, details: &[&str]) -> Check {
    let mut says = documented("LeaseEnded")?;
    // Rust has the fixed text.
    if &*context.client != "rust" {
        says.extend(details);
    }

    let (mut server, broker) = context.single().await?;
    let options = Case { fate, is_disposer: false, has_own_error: false }.options();
    let mut block = broker.send("block", &format!("key=61 {options} explain=yes"));
    serve(&mut server, block.explains("LeaseEnded", &says), fate).await.map(drop)
}

/// Answers the block's requests until it has ended and has sent its release.
async fn serve<T>(
    server: &mut MockServer,
    block: impl Future<Output = Check<T>>,
    fate: Fate,
) -> Check<T> {
    server.probe_answer = Some('R');
    let (mut block, mut outcome) = (pin!(block), None);
    let mut earlier: Vec<Request> = Vec::new();
    loop {
        let count = |op| earlier.iter().filter(|request| request.op() == op).count();
        if let Some(outcome) = outcome.take_if(|_| count('R') > 0) {
            return Ok(outcome);
        }
        let request = tokio::select! {
            request = server.request() => request?,
            ended = &mut block, if outcome.is_none() => {
                outcome = Some(ended?);
                continue;
            }
        };

        let reply = match (request.op(), fate) {
            ('R', Fate::Kept(answers) | Fate::Freed(answers)) => {
                answers.chars().take(count('R') + 1).last()
            }
            ('R', Fate::SlowRelease) if request.at < earlier[0].at + SLOW_RELEASE_TIME => Some('E'),
            ('R', Fate::SlowRelease | Fate::LostHold | Fate::FreedInOutage) => Some('N'),
            ('G', Fate::LostHold) if count('G') > 0 => Some('N'),
            _ => None,
        };
        match reply {
            None => server.reply_success(&request, TOKEN).await?,
            Some('-') => {}
            Some('x') => server.cut(request.conn, Cut::Close),
            Some('E') => server.reply(request.conn, &answer_byte('E', request.id(), 3)).await?,
            Some('L') => server.reply(request.conn, &answer_byte('E', request.id(), 4)).await?,
            Some('M') => {
                let leader = slot_out_of_turn(&request) as u8;
                server.reply(request.conn, &answer_byte('M', request.id(), leader)).await?;
            }
            Some(op) => server.reply(request.conn, &answer(op, request.id())).await?,
        }

        // New connections get no hello until the loop asks for the next request.
        if (request.op(), fate) == ('A', Fate::FreedInOutage) {
            server.cut_all();
            tokio::time::sleep(OUTAGE_TIME).await;
        }
        earlier.push(request);
    }
}
