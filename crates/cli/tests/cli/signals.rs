//! A stop reaches each process once, and `--signal` says to whom it is forwarded.

use crate::command::terminal::Session;
use crate::command::{PATIENCE, code, end, is_gone, kill, output, program, stdout, until};
use std::fs;
use std::process::{Child, Output};
use tempfile::TempDir;
use ticketing_test_models::servers::{Act, Request, Server};
use tokio::time::timeout;

/// Runs of each case in which processes race.
const ROUND_COUNT: usize = 2;
/// Writes a line into `got` for each signal, until there is a file `finish`. It starts no process,
/// so it is the only one that counts. Perl is a part of every Debian.
const COUNTER: &str = r#"
    sub note { open(my $file, '>>', $_[0]); print $file "$_[1]\n" }
    $SIG{$_} = sub { note('got', $_[0]) } for qw(TERM INT HUP QUIT USR1 USR2);
    note('counter', $$);
    select(undef, undef, undef, 0.005) until -e 'finish' or time - $^T > 90;
    note('finished', '');"#;
/// A script whose step has the EXIT trap `$1`, which must start the counter. After TERM, the script
/// waits for the counter, so that `ticketing` is sure to find it. Then it leaves a worker behind.
const JOB: &str = r#"
    await() { until [ -s "$1" ] || ((SECONDS > 90)); do sleep 0.02; done; }
    work() { sh -c 'echo $$ >$0; exec sleep 90' "$1"; }
    export -f await work
    trap 'await counter; work worker & await worker; exit 1' TERM
    bash -c 'trap "$0" EXIT; work step; echo next' "$1" &
    wait"#;
/// Time for a signal in excess to arrive. On a busy machine, one can be missed, but none made up.
const AFTERMATH: std::time::Duration = std::time::Duration::from_millis(200);
/// Much longer than a test takes.
const LOCK: &str = "\"$T\" lock k --lease 250s --grace 100s";

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

/// A shell line in which `$T` is the command line and `perl count` the counter.
struct Run {
    front: Child,
    directory: TempDir,
    _server: Server,
}

fn directory() -> TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("count"), COUNTER).expect("written");
    fs::write(directory.path().join("job"), JOB).expect("written");
    directory
}

fn read(directory: &TempDir, name: &str) -> String {
    fs::read_to_string(directory.path().join(name)).unwrap_or_default()
}

/// Waits for the first signal, lets the counter finish, and returns all that it has got.
async fn signals(directory: &TempDir) -> String {
    until("a signal", || !read(directory, "got").is_empty()).await;
    finish(directory).await
}

async fn finish(directory: &TempDir) -> String {
    tokio::time::sleep(AFTERMATH).await;
    fs::write(directory.path().join("finish"), "").expect("written");
    until("the counter's end", || is_gone(&read(directory, "counter"))).await;
    assert_eq!(read(directory, "finished"), "\n", "the counter was killed");
    read(directory, "got")
}

/// The process and its descendants, each after its parent.
fn tree(id: &str) -> Vec<String> {
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).expect("it lives");
    [id.to_owned()].into_iter().chain(children.split_whitespace().flat_map(tree)).collect()
}

impl Run {
    async fn start(line: &str) -> Self {
        Self::start_until(line, "counter").await
    }

    /// Starts [`JOB`] with an EXIT trap, stops it, and waits until TERM has ended its late worker.
    async fn stop_job(trap: &str) -> Self {
        let run = Self::start_until(&format!("{LOCK} -- bash job '{trap}'"), "step").await;
        run.signal("TERM", 1);

        until("the worker", || !read(&run.directory, "worker").is_empty()).await;
        until("the worker's end", || is_gone(&read(&run.directory, "worker"))).await;
        run
    }

    /// Starts the line, and waits until it has written the file.
    async fn start_until(line: &str, file: &str) -> Self {
        let (server, directory) = (Server::start(grant).await, directory());
        let mut command = program("sh", server.address, &["-c", &format!("exec {line}")]);
        command.env("T", env!("CARGO_BIN_EXE_ticketing")).current_dir(&directory);
        let mut front = command.spawn().expect("it runs");
        until(file, || {
            assert_eq!(front.try_wait().expect("a child"), None, "{line}");
            !read(&directory, file).is_empty()
        })
        .await;
        Self { front, directory, _server: server }
    }

    /// Signals the first processes of the tree, of which front and keeper are the first two.
    fn signal(&self, name: &str, count: usize) {
        let mut processes = tree(&self.front.id().to_string());
        processes.truncate(count);
        // It fails if a process has ended of its parent's signal.
        kill(name, &processes.join(" "));
    }

    async fn end(self) -> Output {
        timeout(PATIENCE, end(self.front)).await.expect("it ends")
    }
}

/// Checks that the counter gets a signal once, if that many processes of the tree are sent it.
async fn assert_once(line: &str, name: &str, count: usize) {
    for _ in 0..ROUND_COUNT {
        let run = Run::start(line).await;
        run.signal(name, count);
        assert_eq!(signals(&run.directory).await, format!("{name}\n"), "{line}");
        run.end().await;
    }
}

#[tokio::test]
async fn a_signal_to_front_and_keeper_is_forwarded_once() {
    for name in ["TERM", "INT", "HUP", "QUIT", "USR1", "USR2"] {
        let run = Run::start(&format!("{LOCK} -- perl count")).await;
        // The pause keeps two forwarded signals from merging.
        let processes = tree(&run.front.id().to_string());
        assert!(kill(name, &processes[1]));
        until("a signal", || !read(&run.directory, "got").is_empty()).await;
        assert!(kill(name, &processes[0]));
        assert_eq!(finish(&run.directory).await, format!("{name}\n"));
        assert_eq!(code(&run.end().await), 0);
    }
    assert_once(&format!("{LOCK} -- perl count"), "TERM", 2).await;
}

#[tokio::test]
async fn a_second_stop_is_forwarded_too() {
    let run = Run::start(&format!("{LOCK} -- perl count")).await;
    for expected in ["TERM\n", "TERM\nTERM\n"] {
        run.signal("TERM", 1);
        until(expected, || read(&run.directory, "got") == expected).await;
    }
    assert_eq!(finish(&run.directory).await, "TERM\nTERM\n");
    run.end().await;
}

#[tokio::test]
async fn a_step_whose_script_dies_of_the_stop_gets_no_second_term() {
    assert_once(&format!("{LOCK} -- sh -c 'perl count; echo next'"), "TERM", 1).await;
}

#[tokio::test]
async fn a_stop_spares_the_commands_of_an_exit_trap() {
    // In the second trap, the counter is a grandchild of the stopped step.
    for trap in ["perl count; echo clean", "(perl count; echo clean); :"] {
        let run = Run::stop_job(trap).await;
        assert_eq!(finish(&run.directory).await, "", "{trap}");
        assert_eq!(stdout(&run.end().await), "clean\n", "{trap}");
    }
}

#[tokio::test]
async fn a_worker_that_an_exit_trap_leaves_behind_gets_term_once() {
    let run = Run::stop_job("perl count & await leave").await;
    tokio::time::sleep(AFTERMATH).await;
    assert_eq!(read(&run.directory, "got"), "", "the trap is still running");

    fs::write(run.directory.path().join("leave"), "\n").expect("written");
    assert_eq!(signals(&run.directory).await, "TERM\n");
    run.end().await;
}

#[tokio::test]
async fn a_helper_that_an_exit_trap_starts_later_has_the_grace_to_finish() {
    let run = Run::stop_job("perl count; (sleep 0.5; echo notified) &").await;
    assert_eq!(finish(&run.directory).await, "");
    assert_eq!(stdout(&run.end().await), "notified\n");
}

#[tokio::test]
async fn with_none_a_signal_to_every_process_arrives_once() {
    for command in ["perl count", "sh -c 'perl count; echo next'"] {
        for name in ["TERM", "HUP"] {
            assert_once(&format!("{LOCK} --signal none -- {command}"), name, usize::MAX).await;
        }
    }
}

#[tokio::test]
async fn nested_locks_forward_a_stop_once() {
    assert_once(&format!("{LOCK} -- {LOCK} --signal none -- perl count"), "TERM", 1).await;
    assert_once(&format!("{LOCK} --signal command -- {LOCK} -- perl count"), "TERM", 1).await;
}

#[tokio::test]
async fn with_command_the_child_of_an_entry_script_gets_only_its_term() {
    // The first `wait` ends with the signal.
    for waits in ["wait", "wait; wait"] {
        let script = format!("trap \"kill \\$!\" TERM; perl count & {waits}");
        assert_once(&format!("{LOCK} --signal command -- sh -c '{script}'"), "TERM", 1).await;
    }
}

#[tokio::test]
async fn with_command_a_worker_finishes_its_step() {
    for _ in 0..ROUND_COUNT {
        let worker = "trap \"echo >told\" TERM; perl count & wait; wait";
        let run = Run::start(&format!("{LOCK} --signal command -- sh -c '{worker}'")).await;
        run.signal("TERM", 1);
        until("the worker's TERM", || !read(&run.directory, "told").is_empty()).await;
        assert_eq!(finish(&run.directory).await, "");
        assert_eq!(code(&run.end().await), 0);
    }
}

#[tokio::test]
async fn with_command_what_is_left_gets_term_after_the_grace_time() {
    let step = "sh -c \"echo \\$\\$ >counter; exec sleep 90\"";
    let line = format!("\"$T\" lock k --grace 100ms --signal command -- sh -c '{step}; :'");
    let run = Run::start(&line).await;
    let step = read(&run.directory, "counter");
    run.signal("TERM", 1);
    assert_eq!(code(&run.end().await), 128 + 15);
    assert!(is_gone(&step));
}

#[tokio::test]
async fn the_end_of_the_lease_and_kill_reach_every_descendant_whatever_the_flag() {
    let check = async |whom: &str| {
        let server = Server::start(grant).await;
        let script = "trap 'wait; exit 3' TERM; setsid sleep 90 & echo $!; wait";
        let flags = ["lock", "k", "--lease", "4s", "--grace", "2s", "--signal", whom, "--"];
        let mut command = crate::command::ticketing(server.address, &flags);
        command.args(["sh", "-c", script]);
        let ended = output(command).await;
        assert!(code(&ended) == 3 && is_gone(stdout(&ended)), "{ended:?}");

        let run = Run::start(&format!("{LOCK} --signal {whom} -- sh -c 'perl count; :'")).await;
        run.signal("KILL", 1);
        until("the counter's end", || is_gone(&read(&run.directory, "counter"))).await;
        run.end().await;
    };
    tokio::join!(check("command"), check("none"));
}

#[tokio::test]
async fn on_a_terminal_a_signal_to_the_job_arrives_once() {
    for (whom, end, keys, expected) in
        [("none", "&", "kill %1\n", "TERM\n"), ("command", "", "\x03", "INT\n")]
    {
        let (server, directory) = (Server::start(grant).await, directory());
        let mut shell = Session::shell(server.address).await;
        let path = directory.path().display();
        shell.press(&format!("cd {path}; {LOCK} --signal {whom} -- perl count {end}\n"));
        until("the counter", || !read(&directory, "counter").is_empty()).await;
        // The keeper is in the job until it has started the command.
        let keeper = &tree(&shell.leader.id().to_string())[2];
        let stat = || fs::read_to_string(format!("/proc/{keeper}/stat")).expect("it lives");
        until("its own session", || stat().contains(&format!(" {keeper} {keeper} "))).await;
        shell.press(keys);
        assert_eq!(signals(&directory).await, expected);
    }
}
