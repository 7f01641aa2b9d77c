//! Waits for a program's output with a deadline, so that a program that hangs fails its test.

use crate::wait::wait_until;
use std::io::{self, BufRead, BufReader, Read};
use std::process::{Child, Output};
use std::sync::mpsc::{self, Receiver};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Much longer than any test waits for a program, even on a busy machine.
const OUTPUT_TIME_MAX: Duration = Duration::from_secs(180);

/// Like [`Child::wait_with_output`], but with a deadline.
///
/// # Panics
/// If the program or one of its output pipes outlasts the deadline. The program is killed, and the
/// message shows what it has printed.
pub fn output_of(child: Child) -> Output {
    output_within(child, OUTPUT_TIME_MAX).unwrap_or_else(|error| panic!("{error}"))
}

fn output_within(mut child: Child, time_max: Duration) -> Result<Output, String> {
    drop(child.stdin.take());
    let pipes = [child.stdout.take().map(Pipe::read), child.stderr.take().map(Pipe::read)];
    let has_ended = wait_until(time_max, || {
        let are_closed = pipes.iter().flatten().all(|pipe| pipe.reader.is_finished());
        are_closed && !matches!(child.try_wait(), Ok(None))
    });

    // This does nothing if the program has already exited.
    let _ = child.kill();
    let status = child.wait().map_err(|error| error.to_string())?;
    let [stdout, stderr] = pipes.map(|pipe| pipe.map(Pipe::into_bytes).unwrap_or_default());
    let output = Output { status, stdout, stderr };
    if has_ended { Ok(output) } else { Err(format!("no end after {time_max:?}: {output:?}")) }
}

/// Reads the next line of a program's standard output, which must be a pipe. The line is empty if
/// the output has ended. If no line arrives before the deadline, the program is killed.
pub fn next_line_of(child: &mut Child) -> Result<String, String> {
    let mut stdout = child.stdout.take().ok_or("the output is not a pipe")?;
    let (sender, result) = mpsc::channel();
    thread::spawn(move || {
        let mut line = String::new();
        // A larger buffer would also consume what follows the line.
        let read = BufReader::with_capacity(1, &mut stdout).read_line(&mut line);
        let _ = sender.send((stdout, read.map(|_| line)));
    });

    let Ok((stdout, line)) = result.recv_timeout(OUTPUT_TIME_MAX) else {
        let _ = child.kill();
        return Err(format!("no line of output after {OUTPUT_TIME_MAX:?}"));
    };
    child.stdout = Some(stdout);
    line.map_err(|error| error.to_string())
}

/// A pipe that a thread is reading. Its bytes are available before the pipe closes, because a
/// descendant of the killed program may keep it open.
struct Pipe {
    reader: JoinHandle<()>,
    pieces: Receiver<Vec<u8>>,
}

impl Pipe {
    fn read(mut pipe: impl Read + Send + 'static) -> Self {
        let (sender, pieces) = mpsc::channel();
        let reader = thread::spawn(move || {
            let mut bytes = [0; 4_096];
            loop {
                match pipe.read(&mut bytes) {
                    Ok(size @ 1..) => drop(sender.send(bytes[..size].to_vec())),
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    _ => return,
                }
            }
        });
        Self { reader, pieces }
    }

    fn into_bytes(self) -> Vec<u8> {
        self.pieces.try_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::{Command, Stdio};

    #[test]
    fn a_program_that_does_not_end_is_killed_and_its_output_shown() {
        // On a busy machine, the deadline may pass before the output has been read.
        assert!(wait_until(OUTPUT_TIME_MAX, || {
            let mut shell = Command::new("sh");
            shell.args(["-c", "echo still here >&2; exec sleep 600"]).stderr(Stdio::piped());
            let ended =
                output_within(shell.spawn().expect("it starts"), Duration::from_millis(200));
            ended.expect_err("it doesn't end").contains("still here")
        }));
    }
}
