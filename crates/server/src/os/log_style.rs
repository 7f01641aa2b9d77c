//! Formats log lines as text or JSON, with a priority prefix if they go to the systemd journal.

use super::service_manager::is_stderr_journal;
use serde_json::json;
use std::borrow::Cow;
use ticketing_auth::without_url_tokens;
use tracing::Level;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

/// The format of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub(crate) enum LogFormat {
    /// Lines for people.
    #[default]
    Text,
    /// One object on each line.
    Json,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Style {
    pub(super) format: LogFormat,
    pub(super) is_journal: bool,
}

impl Style {
    pub(crate) fn of_stderr(format: LogFormat) -> Self {
        Self { format, is_journal: is_stderr_journal() }
    }

    /// Formats a message that must bypass `tracing`, where a filter or a full queue could drop it.
    /// Tokens in URLs are redacted, because the message may quote a setting's value.
    pub(crate) fn message(self, level: Level, message: &str) -> Vec<u8> {
        let message = without_url_tokens(message);
        let text = match self.format {
            LogFormat::Text => format!("ticketing-server: {message}\n"),
            LogFormat::Json => {
                let mut timestamp = String::new();
                let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp));
                let object = json!({
                    "timestamp": timestamp,
                    "level": level.as_str(),
                    "message": message,
                    "target": env!("CARGO_CRATE_NAME"),
                });
                format!("{object}\n")
            }
        };
        self.with_priority(level, text.as_bytes()).into_owned()
    }

    /// Adds the `sd-daemon(3)` priority prefix if the log goes to the journal. Every line needs the
    /// prefix, because the journal stores each as a separate entry.
    pub(super) fn with_priority(self, level: Level, text: &[u8]) -> Cow<'_, [u8]> {
        if !self.is_journal {
            return text.into();
        }
        let prefix = match level {
            Level::ERROR => b"<3>",
            Level::WARN => b"<4>",
            Level::INFO => b"<6>",
            _ => b"<7>",
        };
        let lines = text.split_inclusive(|byte| *byte == b'\n');
        lines.flat_map(|line| prefix.iter().chain(line)).copied().collect()
    }
}
