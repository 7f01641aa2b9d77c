//! Tokens and keys as people save and type them.

use super::*;
use crate::Event;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use ticketing_auth::SINGLE_FINGERPRINT;
use ticketing_wire_codec::Mode;

const TOKEN: &str = "0123456789abcdef";
/// The real time in which the broker must connect, or report that its connections were refused.
const REPORT_TIME_MAX: Duration = Duration::from_secs(20);

/// Connects to a server with this token. Returns the result and the number of reported failures.
async fn connects(builder: BrokerBuilder, accepted: &str) -> (Result<(), Error>, usize) {
    let failure_count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&failure_count);
    let (report, reports) = mpsc::channel();
    let builder = builder.address("localhost:1").listener(move |event| {
        if matches!(event, Event::Disconnected { .. }) {
            counter.fetch_add(1, Ordering::Relaxed);
        }
        let _ = report.send(());
    });

    // A token file is read on a thread that the paused clock doesn't wait for. It does wait for
    // this task, which ends when both connections have reported.
    tokio::task::spawn_blocking(move || [(); 2].map(|()| reports.recv_timeout(REPORT_TIME_MAX)));

    let (broker, mut network) = network(builder, BUFFER_SIZE_BYTES);
    let token = ClientToken::new(accepted.as_bytes()).expect("valid");
    let server = tokio::spawn(async move {
        let mut peers = Vec::new();
        loop {
            let stream = network.dialed().await.1;
            peers.push(Peer::accept_as(stream, Mode::Single, &SINGLE_FINGERPRINT, &token).await);
        }
    });
    // Shorter than the first pause before reconnecting.
    let result = broker.ready(Duration::from_millis(10)).await;
    server.abort();
    (result, failure_count.load(Ordering::Relaxed))
}

#[tokio::test(start_paused = true)]
async fn a_token_given_as_a_value_loses_one_line_end_and_nothing_else() {
    for (end, kept) in [("\n", ""), ("\r\n", ""), ("\r", ""), ("\n\n", "\n"), (" \n", " ")] {
        let builder = Broker::builder().token(format!("{TOKEN}{end}"));
        assert_eq!(connects(builder, &format!("{TOKEN}{kept}")).await, (Ok(()), 0), "{end:?}");
    }
    let spaced = Broker::builder().token(format!("{TOKEN} "));
    assert_eq!(connects(spaced, TOKEN).await.0, Err(Error::Unauthorized));
}

#[tokio::test(start_paused = true)]
async fn a_token_from_a_file_is_tried_as_written_and_then_cleaned() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, format!("  # a comment as long as a token\r\n'{TOKEN}' \r\n\r\n"))
        .expect("written");
    let builder = || Broker::builder().token_file(file.path());
    for accepted in [&format!("'{TOKEN}' "), TOKEN] {
        assert_eq!(connects(builder(), accepted).await, (Ok(()), 0), "{accepted}");
    }
    let refused = connects(builder(), "  # a comment as long as a token").await;
    assert_eq!(refused, (Err(Error::Unauthorized), 2), "one report for each connection");
}

#[tokio::test(start_paused = true)]
async fn keys_are_escaped_in_messages_and_debug_texts() {
    const KEY: &str = "a\u{1b}\u{7f}\u{9b}\u{202e}\u{2066}b";
    const SHOWN: &str = r"a\u{1b}\u{7f}\u{9b}\u{202e}\u{2066}b";
    let (broker, mut network) = single();
    let refused = error(broker.acquire(format!("{KEY} "), options(0, 30)).await).to_string();
    assert!(refused.contains(SHOWN), "{refused}");
    let mut peer = network.accept().await;
    let call = acquiring(&broker, KEY, options(0, 30));
    let request = peer.request().await;
    peer.reply(request.granted(1)).await;
    assert!(format!("{:?}", granted(call).await).contains(SHOWN));
}
