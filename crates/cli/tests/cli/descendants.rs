//! What becomes of the command's descendants, whatever their group or session.

use crate::command::refusal::{without_keeper, without_kill};
use crate::command::{
    PATIENCE, code, end, is_gone, output, signal, started, stderr, stdout, ticketing,
};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output};
use tempfile::TempDir;
use ticketing_test_models::servers::{Act, Request, Server};
use ticketing_wire_codec::Reply;
use tokio::time::timeout;

/// Writes its process id into the file `step`, prints a line, and runs until it is ended.
const STEP: &str = "sh -c 'echo $$ >step; echo; exec sleep 90'";

/// The key is the path of the file `step`. A release is refused while that process lives.
fn confirm_after_the_step(request: &Request) -> Act {
    match fs::read_to_string(&request.keys[0]) {
        Ok(id) if !is_gone(&id) => Act::Reply(Reply::NotHeld { request_id: request.id }),
        _ => Act::Grant(41),
    }
}

struct Job {
    server: Server,
    directory: TempDir,
}

impl Job {
    async fn new() -> Self {
        let server = Server::start(confirm_after_the_step).await;
        Self { server, directory: tempfile::tempdir().expect("a directory") }
    }

    fn command(&self, flags: &[&str], script: &str) -> Command {
        let mut command = ticketing(self.server.address, &["lock"]);
        command.arg(self.directory.path().join("step")).args(flags);
        command.args(["--", "bash", "-c", script]).current_dir(&self.directory);
        command
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.directory.path().join(name)).expect(name)
    }

    fn assert_step_ended_before_the_release(&self, output: &Output) {
        assert!(is_gone(&self.read("step")), "{output:?}");
        assert_eq!(self.server.opcodes(), "AR", "{output:?}");
        assert!(!stderr(output).contains("no longer held"), "{output:?}");
    }
}

/// Scripts whose step leaves the command's group, its session, or its parent.
fn escapes() -> [String; 4] {
    [
        format!("timeout 90 {STEP}; echo next"),
        format!("setsid --wait {STEP}; echo next"),
        format!("(setsid {STEP} &); sleep 90; echo next"),
        format!("(trap '' TERM INT HUP; setsid {STEP} &); sleep 90; echo next"),
    ]
}

#[tokio::test]
async fn a_signal_ends_every_descendant() {
    for (name, expected) in [("TERM", 128 + 15), ("HUP", 128 + 1)] {
        for script in escapes() {
            let job = Job::new().await;
            let child = started(job.command(&["--grace", "100ms"], &script)).await;
            signal(&child, name);
            let output = timeout(PATIENCE, end(child)).await.expect(&script);
            assert_eq!((code(&output), stdout(&output)), (expected, ""), "{script}: {output:?}");
            job.assert_step_ended_before_the_release(&output);
        }
    }
}

#[tokio::test]
async fn the_end_of_the_lease_ends_every_descendant() {
    let runs = escapes().map(|script| {
        tokio::spawn(async move {
            let job = Job::new().await;
            let output = output(job.command(&["--lease", "3s"], &script)).await;
            assert_eq!((code(&output), stdout(&output)), (128 + 15, "\n"), "{script}: {output:?}");
            job.assert_step_ended_before_the_release(&output);
        })
    });
    for run in runs {
        timeout(PATIENCE, run).await.expect("in time").expect("it passes");
    }
}

#[tokio::test]
async fn killing_ticketing_ends_every_descendant_and_releases_the_lock() {
    for script in escapes() {
        let job = Job::new().await;
        let child = started(job.command(&["--lease", "250s"], &script)).await;
        signal(&child, "KILL");
        let output = timeout(PATIENCE, end(child)).await.expect(&script);
        job.assert_step_ended_before_the_release(&output);
    }
}

#[tokio::test]
async fn the_lease_is_watched_while_ticketing_is_stopped() {
    let job = Job::new().await;
    let child = started(job.command(&["--lease", "3s"], &format!("{STEP}; :"))).await;
    signal(&child, "STOP");
    crate::command::until("the release", || job.server.opcodes() == "AR").await;
    signal(&child, "CONT");
    job.assert_step_ended_before_the_release(&end(child).await);
}

#[tokio::test]
async fn processes_left_behind_get_the_grace_time_to_finish() {
    let job = Job::new().await;
    let script = "seq 3000 | tee >(sleep 0.3; wc -l >count) >/dev/null";
    let output = output(job.command(&["--lease", "250s", "--grace", "60s"], script)).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
    assert_eq!(job.read("count"), "3000\n");
}

#[tokio::test]
async fn the_last_of_many_scripts_that_each_start_the_next_is_waited_for() {
    // Each process ends sooner than a search of `/proc` does.
    let chain = "perl -e 'fork and exit for 1 .. 300; exec qw(sh -c), @ARGV' \
                  'echo $$ >step; sleep 0.2; echo done' &";
    // Until the last process replaces it, the keeper's id in `step` makes a release fail.
    let script = format!("echo $PPID >step; {chain}");

    let job = Job::new().await;
    let output = output(job.command(&["--lease", "250s", "--grace", "100s"], &script)).await;
    assert_eq!((code(&output), stdout(&output), stderr(&output)), (0, "done\n", ""));
    job.assert_step_ended_before_the_release(&output);
}

#[tokio::test]
async fn a_process_left_behind_in_another_group_is_ended_after_the_grace_time() {
    let job = Job::new().await;
    let script = format!("timeout 90 {STEP} & until [ -s step ]; do sleep 0.02; done");
    let ended = timeout(PATIENCE, output(job.command(&["--grace", "100ms"], &script))).await;
    let output = ended.expect("in time");
    assert!(code(&output) == 124 && stderr(&output).contains("--wait-all"), "{output:?}");
    job.assert_step_ended_before_the_release(&output);
}

#[tokio::test]
async fn without_a_keeper_the_commands_group_ends_before_the_release() {
    let run = async |flags: &[&str], last: &str, expected: i32| {
        let job = Job::new().await;
        let script = format!(
            "cat /proc/$PPID/comm; (trap '' TERM; exec {STEP}) & \
             until [ -s step ]; do sleep 0.02; done; {last}"
        );
        let output = output(without_keeper(job.command(flags, &script))).await;
        assert_eq!((code(&output), stdout(&output)), (expected, "ticketing\n\n"), "{output:?}");
        job.assert_step_ended_before_the_release(&output);
    };
    tokio::join!(
        run(&["--grace", "100ms"], "exit 0", 124),
        run(&["--grace", "100ms"], "kill $PPID; wait", 128 + 15),
        run(&["--lease", "3s"], "wait", 128 + 15)
    );
}

#[tokio::test]
async fn the_lock_is_not_released_while_a_process_cannot_be_killed() {
    let job = Job::new().await;
    let script = format!("trap '' TERM; {STEP} & until [ -s step ]; do sleep 0.02; done");
    let output = output(without_kill(job.command(&["--grace", "0s"], &script))).await;
    assert!(code(&output) == 124 && stderr(&output).contains("cannot be killed"), "{output:?}");
    assert_eq!(job.server.opcodes(), "A");
}

#[tokio::test]
async fn up_to_three_programs_that_were_left_behind_are_named() {
    for (names, list) in
        [("a b a c", "(a, b, c)"), ("a a a a", "(a)"), ("a b c d", "(a, b, c, and others)")]
    {
        let script = format!(
            "for name in {names}; do ln -sf /bin/sleep $name; ./$name 90 & \
             until grep -qx $name /proc/$!/comm; do :; done; done"
        );
        let output = output(Job::new().await.command(&["--grace", "0s"], &script)).await;
        let said = stderr(&output);
        assert!(said.contains(list) && said.contains("add --stop-leftovers"), "{output:?}");
        assert_eq!(code(&output), 124);
    }
}

#[tokio::test]
async fn idle_helpers_are_stopped_without_changing_the_exit_code() {
    // In the last case, the lease ends before the helper's grace does.
    for (flags, exit_code) in
        [("--grace 100ms", 0), ("--grace 100ms", 3), ("--lease 60s --grace 55s", 0)]
    {
        let job = Job::new().await;
        let flags = Vec::from_iter(flags.split(' ').chain(["--stop-leftovers"]));
        let script = format!("{STEP} & until [ -s step ]; do sleep 0.02; done; exit {exit_code}");
        let output = output(job.command(&flags, &script)).await;
        assert_eq!((code(&output), stderr(&output)), (exit_code, ""));
        job.assert_step_ended_before_the_release(&output);
    }

    let job = Job::new().await;
    let both = job.command(&["--stop-leftovers", "--wait-all"], "true");
    assert_eq!(code(&output(both).await), 64);
}

#[tokio::test]
async fn a_daemon_is_left_alone_unless_all_are_waited_for() {
    let script = "setsid sh -c 'for i in $(seq 1200); do [ -e go ] && break; sleep 0.05; done; \
                  echo done >daemon' >/dev/null 2>&1 &";
    let flags = ["--lease", "250s", "--grace", "100s"];
    let job = Job::new().await;
    let left = output(job.command(&flags, script)).await;
    assert_eq!((code(&left), stderr(&left)), (0, ""));
    let result = job.directory.path().join("daemon");
    assert!(!result.exists());
    fs::write(job.directory.path().join("go"), "").expect("written");
    crate::command::until("the daemon's work", || result.exists()).await;

    let job = Job::new().await;
    let script = "setsid sh -c 'echo $$ >step; sleep 0.5; echo done >daemon' >/dev/null 2>&1 &";
    let waited = output(job.command(&["--wait-all", "--grace", "0s"], script)).await;
    assert_eq!((code(&waited), stderr(&waited), &*job.read("daemon")), (0, "", "done\n"));
    job.assert_step_ended_before_the_release(&waited);
}

#[tokio::test]
async fn work_that_the_lease_cuts_off_is_no_success() {
    let trapping = format!("trap 'exit 0' TERM; {STEP} & wait");
    let detaching = format!("setsid {STEP} &");
    let run = async |flags: &[&str], script: &str| {
        let job = Job::new().await;
        let output = output(job.command(flags, script)).await;
        assert_eq!(code(&output), 124, "{output:?}");
        assert!(stderr(&output).contains("a longer --lease"), "{output:?}");
        job.assert_step_ended_before_the_release(&output);
    };
    tokio::join!(
        run(&["--lease", "3s", "--grace", "1s"], &trapping),
        run(&["--lease", "3s", "--grace", "1s", "--stop-leftovers"], &trapping),
        run(&["--lease", "3s", "--wait-all"], &detaching)
    );
}

#[tokio::test]
async fn a_command_that_answers_a_forwarded_signal_with_0_keeps_that_code() {
    let job = Job::new().await;
    let child = started(job.command(&[], &format!("trap 'exit 0' TERM; {STEP} & wait"))).await;
    signal(&child, "TERM");
    let output = end(child).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
}

#[tokio::test]
async fn a_daemon_that_is_ended_after_a_signal_is_no_failure() {
    let job = Job::new().await;
    let script = format!("trap 'exit 0' HUP; setsid {STEP} & wait");
    let child = started(job.command(&["--grace", "100ms"], &script)).await;
    signal(&child, "HUP");
    let output = end(child).await;
    assert_eq!(code(&output), 0, "{output:?}");
    job.assert_step_ended_before_the_release(&output);
}

#[tokio::test]
async fn the_longest_lease_gets_advice_that_can_be_followed() {
    let job = Job::new().await;
    let output = output(job.command(&["--lease", "250s", "--grace", "247s"], "sleep 90")).await;
    assert!(stderr(&output).ends_with("or split the job into steps\n"), "{output:?}");
}

#[tokio::test]
async fn an_orphan_that_has_ended_disappears_while_the_command_runs() {
    let job = Job::new().await;
    let script = "id=$(true & echo $!); while kill -0 $id 2>/dev/null; do sleep 0.02; done";
    let output = output(job.command(&[], script)).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
}

#[tokio::test]
async fn children_that_the_caller_had_before_are_not_the_commands() {
    let job = Job::new().await;
    let script =
        "exec \"$0\" lock k --grace 0s -- sh -c 'echo; exec sleep 90' 2> >(cat; echo whole)";
    let arguments = ["-c", script, env!("CARGO_BIN_EXE_ticketing")];
    let child = started(crate::command::program("bash", job.server.address, &arguments)).await;
    signal(&child, "TERM");
    let output = end(child).await;
    assert_eq!((code(&output), stdout(&output)), (128 + 15, "whole\n"), "{output:?}");
}

#[tokio::test]
async fn a_script_without_a_first_line_runs_in_the_shell() {
    let job = Job::new().await;
    let path = job.directory.path().join("plain");
    // Another thread's child could inherit a file that this process has open for writing.
    let written = output(job.command(&[], "echo 'echo \"$1\"' >plain")).await;
    assert_eq!(code(&written), 0);
    fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).expect("set");
    let path = path.to_str().expect("text");
    let output = output(ticketing(job.server.address, &["lock", "k", "--", path, "a b"])).await;
    assert_eq!((code(&output), stdout(&output)), (0, "a b\n"), "{output:?}");
}
