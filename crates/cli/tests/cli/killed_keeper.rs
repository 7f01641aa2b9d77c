//! What Linux ends when KILL reaches the keeper too, so that none of our code can run any more.

use crate::command::terminal::Session;
use crate::command::{PATIENCE, end, kill, started, stdout, ticketing, until};
use std::fs;
use ticketing_test_models::servers::{Act, Request, Server};
use tokio::time::timeout;

/// Clears the parent-death signal, as a change of user does, but without needing root.
const AS_OTHER_USER: &str = "setpriv --pdeathsig clear";
/// Prints its process id, and runs for longer than a test waits.
const STEP: &str = "sh -c 'trap \"\" TERM HUP IO; echo running $$.; exec sleep 90'";

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

fn only_child(id: &str) -> String {
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).expect("it lives");
    children.trim().to_owned()
}

/// The keeper goes first, or it would notice the end of the front and kill the command itself.
/// The front is stopped meanwhile, so that it doesn't exit by itself.
fn kill_keeper_and_front(front: &str) {
    assert!(kill("STOP", front));
    assert!(kill("KILL", &format!("{} {front}", only_child(front))));
}

/// A zombie doesn't count, because the first process of a container may never reap it.
fn is_running(id: &str) -> bool {
    fs::read_to_string(format!("/proc/{id}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

async fn assert_killed(script: &str) {
    let server = Server::start(grant).await;
    let arguments = ["lock", "k", "--lease", "250s", "--", "sh", "-c", script];
    let front = started(ticketing(server.address, &arguments)).await;
    kill_keeper_and_front(&front.id().to_string());

    // A process that survived would keep the output open.
    let output = timeout(PATIENCE, end(front)).await.expect(script);
    assert_eq!((stdout(&output), &*server.opcodes()), ("", "A"), "{script}");
}

#[tokio::test]
async fn the_step_of_a_script_is_killed() {
    assert_killed(&format!("{STEP} && echo next")).await;
}

#[tokio::test]
async fn a_command_that_has_changed_its_user_is_killed() {
    assert_killed(&format!("exec {AS_OTHER_USER} {STEP}")).await;
}

#[tokio::test]
async fn on_a_terminal_the_command_is_killed_but_not_the_callers_script() {
    // `timeout` makes the command the leader of a group.
    for wrapper in [AS_OTHER_USER, "timeout 90"] {
        let server = Server::start(grant).await;
        let line = format!("\"$T\" lock k --lease 250s -- {wrapper} {STEP}; read; echo alive");
        let mut script = Session::script(server.address, &line);
        script.expect("running ").await;
        let step = script.expect(".").await;

        kill_keeper_and_front(&only_child(&script.leader.id().to_string()));
        until("the step's end", || !is_running(&step)).await;

        script.press("\n");
        script.expect("alive").await;
    }
}
