//! `ticketing lock` in a pseudo-terminal, called by scripts and by an interactive shell.

use crate::command::terminal::Session;
use crate::command::{is_gone, until};
use ticketing_test_models::servers::{Act, Request, Server};

const CTRL_C: &str = "\x03";
const CTRL_Z: &str = "\x1a";
/// Longer than any test waits.
const LOCK: &str = "\"$T\" lock k --lease 250s --";
const ASK: &str = "sh -c 'echo name?; read name; echo hello $name'";
const SLEEP: &str = "sh -c 'echo running $$.; exec sleep 90'";

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

async fn running(session: &mut Session) -> String {
    session.expect("running ").await;
    session.expect(".").await
}

fn is_stopped(id: &str) -> bool {
    std::fs::read_to_string(format!("/proc/{id}/stat")).is_ok_and(|stat| stat.contains(") T "))
}

#[tokio::test]
async fn a_prompt_works_wherever_input_and_output_lead() {
    let server = Server::start(grant).await;
    let mut shell = Session::shell(server.address).await;
    for line in [
        format!("{LOCK} {ASK}"),
        format!("{LOCK} {ASK} | tee /dev/null"),
        format!("echo \"$({LOCK} {ASK} >&2)\""),
        format!("true | {LOCK} sh -c 'echo name?; read name </dev/tty; echo hello $name'"),
        format!("{LOCK} \"$T\" lock inner -- {ASK} | cat"),
        // The rest of the pipeline reads while the command runs, as a pager does.
        format!("{LOCK} yes | (read first; {ASK} </dev/tty)"),
    ] {
        shell.press(&format!("{line}\n"));
        shell.expect("name?").await;
        shell.press("Ada\n");
        shell.expect("hello Ada").await;
        shell.expect("prompt>").await;
    }
}

#[tokio::test]
async fn ctrl_c_ends_a_loop_in_a_shell_and_in_a_script() {
    let trapping = "sh -c 'trap \"exit 130\" INT; echo running $$.; while :; do sleep 0.05; done'";
    for command in [SLEEP, trapping, &format!("timeout 90 {SLEEP}")] {
        let server = Server::start(grant).await;
        let line = format!("for i in 1 2 3; do {LOCK} {command}; done");
        let mut shell = Session::shell(server.address).await;
        shell.press(&format!("{line}\n"));
        running(&mut shell).await;
        shell.press(CTRL_C);
        shell.expect("prompt>").await;
        shell.press("echo code $?.\n");
        shell.expect("code 130.").await;
        assert_eq!(server.opcodes(), "AR", "{command}");

        let mut script = Session::script(server.address, &line);
        running(&mut script).await;
        script.press(CTRL_C);
        until("the script's end", || script.leader.try_wait().expect("a child").is_some()).await;
        assert_eq!(server.opcodes(), "ARAR", "{command}");
    }
}

#[tokio::test]
async fn ctrl_c_during_the_wait_ends_a_loop() {
    let server = Server::start(|_| Act::Nothing).await;
    let mut script =
        Session::script(server.address, "for i in 1 2; do \"$T\" lock k -- true; done");
    script.expect("waiting for k").await;
    script.press(CTRL_C);
    until("the script's end", || script.leader.try_wait().expect("a child").is_some()).await;
    assert_eq!(server.opcodes(), "A");
}

#[tokio::test]
async fn a_command_that_handles_ctrl_c_gets_it_once_and_goes_on() {
    let server = Server::start(grant).await;
    // USR1 takes the same way as a forwarded INT, so it arrives after that.
    let command = "sh -c 'trap \"echo caught\" INT; trap \"echo last; exit 3\" USR1; \
                   echo running $$.; while :; do sleep 0.02; done'";
    let mut script = Session::script(server.address, &format!("exec {LOCK} {command}"));
    running(&mut script).await;
    // While `ticketing` is stopped, its INT cannot merge with that of the terminal.
    crate::command::signal(&script.leader, "STOP");
    script.press(CTRL_C);
    script.expect("caught").await;
    crate::command::signal(&script.leader, "CONT");
    crate::command::signal(&script.leader, "USR1");
    assert!(!script.expect("last").await.contains("caught"));
    until("the end", || script.leader.try_wait().expect("a child").is_some()).await;
    assert_eq!(script.leader.wait().expect("it has ended").code(), Some(3));
}

#[tokio::test]
async fn a_job_can_be_stopped_and_continued() {
    let server = Server::start(grant).await;
    let mut shell = Session::shell(server.address).await;
    let command = "sh -c 'echo running $$.; read name; echo hello $name; exit 7'";
    shell.press(&format!("set -b; {LOCK} {command}\n"));
    let id = running(&mut shell).await;
    shell.press(CTRL_Z);
    shell.expect("Stopped").await;
    until("the command's stop", || is_stopped(&id)).await;
    // In the background, its reading stops the job again.
    shell.press("bg\n");
    shell.expect("Stopped").await;
    shell.press("fg; echo code $?.\nAda\n");
    shell.expect("hello Ada").await;
    shell.expect("code 7.").await;
    assert_eq!(server.opcodes(), "AR");
}

#[tokio::test]
async fn a_stopped_job_does_not_outlive_its_lease() {
    let server = Server::start(grant).await;
    let mut shell = Session::shell(server.address).await;
    shell.press(&format!("stty tostop; \"$T\" lock k --lease 4s -- {SLEEP}\n"));
    let id = running(&mut shell).await;
    shell.press(CTRL_Z);
    shell.expect("Stopped").await;
    shell.expect("the lease is about to expire").await;
    until("the release", || server.opcodes() == "AR").await;
    assert!(is_gone(&id));
    shell.press("fg; echo code $?.\n");
    shell.expect("code 143.").await;
}

#[tokio::test]
async fn a_killed_job_gives_its_lock_back() {
    let server = Server::start(grant).await;
    let mut shell = Session::shell(server.address).await;
    shell.press(&format!("{LOCK} setsid --fork --wait {SLEEP} &\n"));
    let id = running(&mut shell).await;
    shell.press("kill -KILL %1\n");
    until("the release", || server.opcodes() == "AR").await;
    assert!(is_gone(&id));
}

#[tokio::test]
async fn a_hangup_ends_the_command_and_releases_the_lock() {
    for line in [format!("exec {LOCK} {SLEEP}"), format!("{LOCK} {SLEEP}; :")] {
        let server = Server::start(grant).await;
        let mut script = Session::script(server.address, &line);
        let id = running(&mut script).await;
        script.hang_up();
        until("the release", || server.opcodes() == "AR").await;
        assert!(is_gone(&id), "{line}");
    }
}

#[tokio::test]
async fn a_script_has_its_terminal_back_after_a_locked_shell_was_killed() {
    let server = Server::start(grant).await;
    let line = format!("{LOCK} bash --norc -ic 'kill -KILL $$'; {ASK}");
    let mut script = Session::script(server.address, &line);
    script.expect("name?").await;
    script.press("Ada\n");
    script.expect("hello Ada").await;
}
