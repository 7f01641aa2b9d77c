//! Timelines of planted logs. `tests/handbook/grant_log.py` checks those of real servers.

mod seeded;

use super::*;
use crate::log_targets;
use serde_json::json;
use std::fmt::Write as _;

const KEY: &str = "billing/close";

fn time(minute: &str) -> Time {
    Time::parse(&format!("2027-01-04 12:{minute:0>2} UTC")).expect(minute)
}

/// Writes a log in short form. `a5+1#7` means that at 12:05, line 7 of the run `a` grants token 1.
/// A `-` is the lock's release, and a `*` is a line about another key. A final `L` marks a late
/// line, and the run `_` is a process of release 0.1.12.
fn log(lines: &str) -> String {
    let mut log = String::new();
    for line in lines.split_whitespace() {
        let (run, rest) = line.split_at(1);
        let [minute, token, number] = rest.split(['+', '-', '*', '#']).collect::<Vec<_>>()[..]
        else {
            panic!("{line}");
        };
        let is_end = line.contains('-');
        let object = json!({
            "timestamp": time(minute).to_string(),
            "message": if is_end { "a lock has ended" } else { "a lock was granted" },
            "key": if line.contains('*') { "other" } else { KEY },
            "token": token,
            "how": is_end.then_some("released"),
            "number": number.trim_end_matches('L').parse::<u64>().expect(line),
            "late": line.ends_with('L'),
            "run": (run != "_").then_some(run),
            "target": log_targets::GRANTS,
        });
        writeln!(log, "{object}").expect("a string takes any text");
    }
    log
}

fn record_of(logs: &[&str], key: &str, at: Time, limit: usize) -> Record {
    let mut record = Record::new(at, limit);
    for log in logs {
        read(log.as_bytes(), key, &mut record).expect("a slice can be read");
    }
    record
}

fn objects(record: &Record) -> Vec<serde_json::Value> {
    let lines = json_lines(&timeline::rows(record)).expect("JSON");
    lines.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// A timeline in short form: `1:05-<10` is token 1, from 12:05 until before 12:10. `[10-20]` is a
/// gap, and `…` stands for more locks. `~` marks a disputed time, and `?` an uncertain holder.
fn summary(record: &Record) -> String {
    let row = |row: &serde_json::Value| {
        let minute = |name: &str| row[name].as_str().map(|time| time[14..16].to_owned());
        let before = |name| minute(&format!("{name}_before")).map(|minute| format!("<{minute}"));
        let mark = |name: &str, mark| if row.get(name).is_some() { mark } else { "" };
        let time = |name| {
            minute(name).or(before(name)).unwrap_or_default() + mark(&format!("{name}_latest"), "~")
        };
        match (row["row"].as_str(), row["token"].as_str()) {
            (Some("lock"), Some(token)) => {
                format!("{token}:{}-{}{}", time("granted"), time("ended"), mark("uncertain", "?"))
            }
            (Some("gap"), None) => format!("[{}-{}]", time("from"), time("to")),
            (Some("more"), None) => "…".to_owned(),
            _ => panic!("{row}"),
        }
    };
    objects(record).iter().map(row).collect::<Vec<_>>().join(" ")
}

fn ask(files: &[&str], at: Time, limit: usize) -> String {
    let logs: Vec<_> = files.iter().map(|lines| log(lines)).collect();
    summary(&record_of(&logs.iter().map(String::as_str).collect::<Vec<_>>(), KEY, at, limit))
}

#[test]
fn a_gap_is_shown_wherever_no_process_has_logged_everything() {
    for (files, expected) in [
        (&["a1*0#0 a2+1#1 a3-1#2 a4*9#3 a5+2#4 a6*9#5"][..], "[-01] 1:02-03 2:05- [06-]"),
        // Lines were lost, unless another node has them.
        (&["a2+1#1 a3-1#2 a4*9#3 a7*9#6 a8+3#7"], "[-02] 1:02-03 [04-07] 3:08- [08-]"),
        (&["a2+1#1 a3-1#2 a8+2#4", "b2+1#5 b3-1#6 b8+2#7"], "[-02] 1:02-03 2:08- [08-]"),
        // A crash, after which a new server grants the key again, with a lower token.
        (&["a2+9#1 a3*8#2 b4*0#0 b5+1#1"], "[-02] 9:02- [03-04] 1:05- [05-]"),
        // The lines of a restart were lost, and the numbers happen to fit.
        (&["a2+1#1 a3-1#2 b8+3#3"], "[-02] 1:02-03 [03-08] 3:08- [08-]"),
        // A lock is held across a restart.
        (&["a2+1#1 b4*0#0 b6-1#1 b7+2#2"], "[-02] 1:02-06 2:07- [07-]"),
        // Two unrelated servers grant the same key.
        (&["a2+8#1 a6-8#2", "b3+1#1 b4-1#2"], "[-02] 8:02-06 [-03] 1:03-04 [04-]"),
        // Neither a late line nor a process's first line shows how far its record reaches.
        (&["a5*0#0 a6+1#1L a7*9#2L", "b9+3#7"], "[-05] 1:<06- [-09] 3:09- [09-]"),
        (&["a1*0#0 a2*9#1"], "[-]"),
    ] {
        assert_eq!(ask(files, Time::MAX, 10), expected, "{files:?}");
    }
}

#[test]
fn a_late_time_is_marked_and_narrowed_down() {
    for (files, expected) in [
        (&["a8+1#1L a8-1#2L"][..], "[-08] 1:<08-<08 [-]"),
        (&["a8+1#1L a8-1#2L", "b2+1#1 b3-1#2"], "[-02] 1:02-03 [03-]"),
        (&["a1*9#5 a8-1#6"], "[-01] 1:<01-08 [08-]"),
        // A node catches up on locks that are older than the other node's log.
        (
            &["a8+1#1L a8-1#2L a8+2#3L a8-2#4L a8+3#5L", "b4+3#5"],
            "[-04] 1:<04-<04 2:<04-<04 3:04- [04-]",
        ),
    ] {
        assert_eq!(ask(files, Time::MAX, 10), expected, "{files:?}");
    }
}

#[test]
fn one_clock_does_not_outvote_two_and_a_disputed_time_is_marked() {
    let (a, b) = ("a20+1#1 a22-1#2 a22+2#3 a24-2#4", "b20+1#1 b22-1#2 b22+2#3 b24-2#4");
    let slow = "c18+1#1 c20-1#2 c20+2#3 c22-2#4";
    let fast = "c22+1#1 c24-1#2 c24+2#3 c26-2#4";
    for (files, expected) in [
        (&[a, b][..], "[-20] 1:20-22 2:22-24 [24-]"),
        (&[a, b, slow], "[-20] 1:20~-22~? 2:22~-24~? [22-]"),
        (&[a, b, fast], "[-22] 1:20~-22~? 2:22~-24~ [24-]"),
        // A log that is passed twice still has one vote.
        (&[a, b, slow, slow], "[-20] 1:20~-22~? 2:22~-24~? [22-]"),
        // Either clock may be wrong, so the times that only one node has logged are in doubt too.
        (&[a, "c20+2#3"], "[-22] 1:20~-22~? 2:20~-24~? [22-]"),
        (&["a24+1#1L", "b28+1#1"], "[-28] 1:<28-? [24-]"),
        // A node with a slow clock has restarted, and has logged the grant again.
        (&["a10+1#1 b12+1#1L", "c28+1#1"], "[-28] 1:<28-? [10-]"),
    ] {
        assert_eq!(ask(files, time("21"), 10), expected, "{files:?}");
    }

    let record = record_of(&[&log(a), &log(b), &log(slow)], KEY, time("21"), 1);
    let text = format::text(&timeline::rows(&record), Some(time("21")));
    assert!(text.contains("\n2027-01-04T12:20:00.000Z ±120.000s  "), "{text}");
    assert!(text.contains("12:21:00.000Z; the holder is uncertain"), "{text}");
    assert_eq!(objects(&record)[1]["granted_earliest"], "2027-01-04T12:18:00.000Z");
}

/// The lines of `count` locks that the run `b` grants and ends at this minute.
fn short_locks(minute: u8, count: u64) -> String {
    let lock = |n| format!(" b{minute}+{0}#{1} b{minute}-{0}#{2}", 100 + n, 2 * n - 1, 2 * n);
    (1..=count).map(lock).collect()
}

#[test]
fn the_limit_hides_no_lock_or_gap_that_may_overlap_the_rows_shown() {
    // With the larger count, most of the short locks don't fit into memory.
    for count in [30, 13_000] {
        let restarted = format!("b13*0#0 {}", short_locks(14, count));
        let last = format!("{}:14-14 [14-]", 100 + count);
        for (first, expected) in [
            // A crash, during a lock or after the last line.
            ("a1+1#1 a2-1#2 a11+2#3 a12*9#4", "… 2:11- [12-13] …"),
            ("a1+1#1 a2-1#2 a12*9#3", "… [12-13] …"),
            // An unrelated server.
            ("a1+1#1 a15-1#2", "[-01] 1:01-15 [-13] …"),
        ] {
            assert_eq!(ask(&[first, &restarted], Time::MAX, 1), format!("{expected} {last}"));
        }
    }

    // Every lease from before the restart has run out.
    let later = format!("b3*0#0 {}", short_locks(14, 3));
    assert_eq!(ask(&["a1+1#1 a2-1#2", &later], Time::MAX, 1), "… 103:14-14 [14-]");
    // The other node of a cluster has seen the lock end, although that line is lost.
    assert_eq!(ask(&["a1+1#1", "b1+1#1 b8+2#3 b9+3#4"], Time::MAX, 1), "… 3:09- [09-]");
}

#[test]
fn a_forgotten_lock_does_not_outlast_the_wait_of_the_next_process() {
    let crashes = "a1+1#1 b2*0#0 b7+2#1 c8*0#0 c13+3#1 d14*0#0";
    for (last, expected) in [
        ("d18+4#1 d18-4#2", "… [07-08] 3:13- [13-14] 4:18-18 [18-]"),
        ("d30+4#1 d31-4#2", "… [13-14] 4:30-31 [31-]"),
        // The old process is still running.
        ("c29*9#2 d30+4#1 d31-4#2", "… [07-08] 3:13- [-14] 4:30-31 [31-]"),
    ] {
        assert_eq!(ask(&[crashes, last], Time::MAX, 1), expected);
    }

    // A server that was already running is no successor, so the two may both have a holder.
    let unrelated = "b0*0#0 b30+7#1 b31-7#2";
    assert_eq!(ask(&["a1+1#1", unrelated], Time::MAX, 1), "[-01] 1:01- [-00] 7:30-31 [31-]");
}

#[test]
fn the_limit_applies_to_each_side_but_hides_no_lock_that_may_be_the_holder() {
    let calm = ["a1+1#1 a2-1#2 a3+2#3 a4-2#4 a5+3#5 a6-3#6 a7+4#7"];
    assert_eq!(ask(&calm, time("3"), 1), "[-01] … 2:03-04 3:05-06 …");
    assert_eq!(ask(&calm, time("0"), 1), "[-01] 1:01-02 …");
    assert_eq!(ask(&calm, Time::MAX, 1), "… 4:07- [07-]");
    assert_eq!(ask(&calm, time("3"), usize::MAX), ask(&calm, Time::MAX, 4));

    let stalled = ["a1+1#1 a5-1#2L a5+2#3L a5-2#4L a5+3#5L a6-3#6 a7+4#7 a8-4#8 a9+5#9"];
    assert_eq!(ask(&stalled, time("3"), 1), "[-01] 1:01-<05? 2:<05-<05? 3:<05-06? …");
}

#[test]
fn the_order_of_files_and_lines_makes_no_difference() {
    let lines = ["a1*0#0", "a2+1#1", "a3-1#2", "a4*9#3", "a5+2#4", "a6-2#5", "a7+3#6"];
    let expected = "[-01] 1:02-03 2:05-06 3:07- [07-]";
    for start in 0..lines.len() {
        for step in 1..lines.len() {
            let order = (0..lines.len()).map(|index| lines[(start + index * step) % lines.len()]);
            let files: Vec<_> = order.collect();
            assert_eq!(ask(&files, Time::MAX, 10), expected, "{files:?}");

            let twice = files.join(" ").repeat(2).replace('a', " a");
            assert_eq!(ask(&[&twice], Time::MAX, 10), expected, "{twice}");
        }
    }

    let merged = "a2+1#1 b2+1#8 b3-1#9 a3-1#2 a5+2#3 b5+2#10";
    assert_eq!(ask(&[merged], Time::MAX, 10), "[-02] 1:02-03 2:05- [05-]");
}

#[test]
fn without_a_run_the_file_stands_for_the_process() {
    let restarted = "_2+1#1 _3-1#2 _4+2#3 _5*0#0 _6-2#1 _7+3#2";
    assert_eq!(ask(&[restarted], Time::MAX, 10), "[-02] 1:02-03 2:04-06 3:07- [07-]");
    let apart = ask(&["_2+1#1 _3-1#2", "_8+3#3"], Time::MAX, 10);
    assert_eq!(apart, "[-02] 1:02-03 [03-08] 3:08- [08-]");

    let mixed = "_2+1#1 _2+1#1 _3-1#2 _8+3#3";
    assert_eq!(ask(&[mixed], Time::MAX, 10), "[-02] 1:02-03 [03-08] 3:08- [08-]");
    assert_eq!(content(log(mixed).as_bytes()), Content::MixedGrants);
    assert_eq!(content(log(restarted).as_bytes()), Content::Grants);
}

#[test]
fn a_long_log_takes_bounded_memory_and_keeps_the_locks_around_the_time() {
    const LOCK_COUNT: u64 = 15_000;
    let mut lines = String::new();
    for token in 1..=LOCK_COUNT {
        let minute = token * 59 / LOCK_COUNT;
        // Each line but the last follows a lost one.
        let number = 2 * token - u64::from(token == LOCK_COUNT);
        write!(lines, " a{minute}+{token}#{number}").expect("a string takes any text");
    }
    let log = log(&lines);

    for (at, expected) in [
        (Time::MAX, "… [58-58] 14999:58- 15000:59- [59-]"),
        (
            time("0"),
            "[-00] … [00-00] 253:00- [00-00] 254:00- [00-01] 255:01- [01-01] 256:01- [01-01] …",
        ),
    ] {
        let record = record_of(&[&log], KEY, at, 2);
        assert_eq!(summary(&record), expected);
        assert!(record.locks.len().max(record.stretches().count()) < 10_000);
    }
}

#[test]
fn the_time_for_a_log_of_one_key_grows_in_step_with_its_length() {
    let seconds = |count: u64| {
        // The lines of other keys are missing, so there is a gap after each lock.
        let lines: String = (1..=count).map(|token| format!(" a1+{token}#{}", 2 * token)).collect();
        let record = record_of(&[&log(&lines)], KEY, Time::MAX, usize::MAX);
        let measure = |_| {
            let start = crate::clock::boot_time();
            assert_eq!(timeline::rows(&record).len() as u64, 2 * count + 1);
            (crate::clock::boot_time() - start).as_secs_f64()
        };
        (0..5).map(measure).fold(f64::MAX, f64::min)
    };

    // Quadratic growth would give 10,000. The margin is for a busy machine.
    let ratio = seconds(10_000) / seconds(100);
    assert!(ratio < 2_500.0, "{ratio}");
}

const TEXT_START: &str = "2027-01-04T12:01:00.000250Z  INFO ticketing_server::net::observe::";

#[test]
fn both_formats_are_read_after_any_prefix() {
    let key = "é\"=\\\u{301}\u{1b}[2J";
    // The client's name imitates a line of each format.
    let name = format!(r#"{{"a":1}} {TEXT_START}grants: x key="y" token=9 number=7 "#);
    let text = format!(
        "{TEXT_START}grants: a lock was granted key={key:?} token=5 name={name:?} \
         application=\"billing\" client=[::1]:7 number=1 run=\"0012abcd\""
    );
    let json = json!({
        "timestamp": "2027-01-04T12:01:00.000250Z", "message": "a lock was granted", "key": key,
        "token": "5", "name": name, "application": "billing", "client": "[::1]:7", "number": 1,
        "run": "0012abcd", "target": log_targets::GRANTS,
    });
    let expected = json!({
        "row": "lock", "token": "5", "granted": "2027-01-04T12:01:00.000Z", "client": "[::1]:7",
        "application": "billing", "name": name,
    });

    for line in [text, json.to_string()] {
        for prefix in [
            "",
            "\u{feff}",
            "<6>",
            "node0.log:",
            "Jan 04 13:01:00 a ticketing-server[7]: ",
            "[pod/ticketing-0/ticketing] 2027-01-04T12:01:02.123456789Z ",
        ] {
            let record = record_of(&[&format!("{prefix}{line}\r\n")], key, Time::MAX, 1);
            assert_eq!(objects(&record)[1], expected, "{prefix}{line}");
        }
    }
}

#[test]
fn the_table_shows_who_forced_a_release_and_keeps_names_from_the_terminal() {
    let mut log = String::new();
    let mut write = |line: String| writeln!(log, "{TEXT_START}{line}").expect("a string");
    for (token, how, operator) in [
        (1, "revoked", "uid=0 pid=9"),
        (2, "revoked", r#"operator=[::1]:9 operator_name="x" released_by="carol""#),
        (3, "revoked", r#"operator=[::1]:9 operator_name="\u{1b}c" operator_token_line=1"#),
        (4, "revoked", ""),
        (5, "expired", "uid=0"),
    ] {
        let start = format!("key={KEY:?} token={token}");
        let who = r#"name="a\n\u{202e}" application="b\r" client=[::1]:7"#;
        write(format!("grants: a lock was granted {start} {who} number={}", 2 * token - 1));
        write(format!("grants: a lock has ended {start} how={how:?} number={}", 2 * token));
        if !operator.is_empty() {
            let message = "admin::operator: an operator has released a lock";
            write(format!("{message} key=\"another-of-the-set\" token={token} {operator}"));
        }
    }

    let record = record_of(&[&log], KEY, time("2"), 5);
    let text = format::text(&timeline::rows(&record), Some(time("2")));
    let expected = r"-- no complete record until T
T  T  revoked by uid 0                      1      b\r@[::1]:7  a\n\u{202e}
T  T  revoked by carol                      2      b\r@[::1]:7  a\n\u{202e}
T  T  revoked by [::1]:9 (\u{1b}c)          3      b\r@[::1]:7  a\n\u{202e}
T  T  revoked by an operator or the server  4      b\r@[::1]:7  a\n\u{202e}
T  T  expired                               5      b\r@[::1]:7  a\n\u{202e}
-- no complete record from T
-- you asked about 2027-01-04T12:02:00.000Z
";
    let (header, rows) = text.split_once('\n').expect("lines");
    assert_eq!(header.find("TOKEN"), rows.lines().nth(1).and_then(|row| row.find("1   ")));
    assert_eq!(rows.replace("2027-01-04T12:01:00.000Z", "T"), expected);
    assert_eq!(objects(&record)[2]["revoked_by"], "carol");
    assert_eq!(objects(&record)[5].get("revoked_by"), None);
}

#[test]
fn a_damaged_line_is_a_gap_and_never_a_false_row() {
    let line =
        format!("{TEXT_START}grants: a lock was granted key={KEY:?} token=22 number=2 run=\"a\"\n");
    let overlong = format!("{}{line}", "x".repeat(LINE_SIZE_BYTES_MAX as usize));
    let cut = (0..line.find("2 run").expect("a number")).map(|size| format!("{}\n", &line[..size]));
    let timeline = |line: &str| {
        summary(&record_of(&[&[&log("a0+1#1"), line, &log("a2+33#3")].concat()], KEY, Time::MAX, 9))
    };

    assert_eq!(timeline(&line), "[-00] 1:00- 22:01- 33:02- [02-]");
    for damaged in cut.chain([overlong]) {
        assert_eq!(timeline(&damaged), "[-00] 1:00- [00-02] 33:02- [02-]", "{damaged}");
    }
}

fn content(bytes: &[u8]) -> Content {
    read(bytes, KEY, &mut Record::new(Time::MAX, 1)).expect("a slice can be read").0
}

#[test]
fn lines_that_were_cut_wrapped_or_joined_are_counted_and_give_no_row() {
    let text = |n| {
        format!(
            "{TEXT_START}grants: a lock was granted key={KEY:?} token={n} number={n} run=\"a\"\n"
        )
    };
    let other = format!("{TEXT_START}expiries: x name=\"a lock was granted\" token=1\n");
    let json = log("a1+1#1");
    let cut = |line: &str, end: &str| format!("{}\n", &line[..line.find(end).expect(end)]);

    for (damaged, count) in [
        (other.clone(), 0),
        (cut(&text(1), " number").repeat(3), 3),
        (cut(&text(1), "n=\"a"), 1),
        (cut(&text(1), "observe").replace('\n', ">\n"), 1),
        (cut(&json, "\"target"), 1),
        (text(1).replace(" token", "\n token"), 1),
        ([text(1), text(2)].concat().replace('\n', " "), 1),
        ([other, text(2)].concat().replace('\n', " "), 1),
        (format!("[{}]", json.replace('\n', ",").repeat(2)), 1),
        (format!("[{}]", json.replace('\n', ",").repeat(1_000)), 1),
    ] {
        let mut record = Record::new(Time::MAX, 1);
        let (content, found) = read(damaged.as_bytes(), KEY, &mut record).expect("a slice");
        assert_eq!((found, record.locks.len()), (count, 0), "{damaged}");
        assert_eq!(content == Content::UnreadableGrants, count > 0, "{damaged}");
    }
}

#[test]
fn the_reason_why_a_file_has_no_grants_is_found() {
    let line = log("a1+1#1");
    let text = format!("{TEXT_START}grants: a lock was granted key=\"k\" token=1 number=1");
    for (bytes, expected) in [
        (b"\x1f\x8b\x08\0\0\0\0\0".to_vec(), Content::Binary),
        (json!({ "log": line }).to_string().into_bytes(), Content::UnreadableGrants),
        (text.replace('"', "\"\"").into_bytes(), Content::UnreadableGrants),
        (text.replace('"', "\\\"").into_bytes(), Content::UnreadableGrants),
        (format!("{TEXT_START}expiries: a lock key=\"k\"").into_bytes(), Content::NoGrants),
        (Vec::new(), Content::NoGrants),
        // Truncating a file that is being written leaves a hole at its start.
        (format!("\0\0\0\n{line}").into_bytes(), Content::Grants),
    ] {
        assert_eq!(content(&bytes), expected);
    }
}

fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(order).collect()
}

/// Returns how many locks of `key` a log has, and how many unreadable lines.
fn counts(log: &[u8], key: &str) -> (usize, u64) {
    let mut record = Record::new(Time::MAX, 10);
    let (_, damaged_count) = read(log, key, &mut record).expect("a slice");
    (record.locks.len(), damaged_count)
}

#[test]
fn a_log_in_utf16_is_refused() {
    let marked = format!("\u{feff}{}", log("a1+1#1"));
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        let mut record = Record::new(Time::MAX, 10);
        let error = read(&*utf16(&marked, order), KEY, &mut record).expect_err("UTF-16");
        assert!(error.to_string().contains("is UTF-16; save it as UTF-8"), "{error}");
    }
}

#[test]
fn a_line_with_undecodable_bytes_or_another_encoding_is_unreadable() {
    let little = |text: &str| utf16(text, u16::to_le_bytes);
    let (first, second) = (log("a1+1#1"), log("a2+2#2"));
    let (start, end) = second.split_once("close").expect("the key");

    for parts in [
        [first.as_bytes(), start.as_bytes(), b"cl\xf6se", end.as_bytes()],
        [first.as_bytes(), &little(second.trim_end()), b"", b""],
    ] {
        assert_eq!(counts(&parts.concat(), KEY), (1, 1), "{}", parts.concat().escape_ascii());
    }

    for foreign in [&b"cron[1]: M\xfcller\n"[..], b"shop[1]: {\"user\":\"M\xfcller\"}\n"] {
        assert_eq!(counts(&[foreign, first.as_bytes()].concat(), KEY), (1, 0));
    }
    assert_eq!(counts(&[b"M\xe4r 04 host: ", first.as_bytes()].concat(), KEY), (1, 0));
    assert_eq!(counts(first.replace(KEY, "\u{fffd}").as_bytes(), "\u{fffd}"), (1, 0));
}
