//! Formats a timeline as a table or as JSON.

use super::clocks::Estimate;
use super::locks::LockRow;
use super::record::Lock;
use super::time::Time;
use super::timeline::Row;
use crate::commands::locks::client_cells;
use crate::commands::table::table;
use serde::{Serialize, Serializer};
use ticketing_auth::visible;

const UNCERTAIN: &str =
    "; the holder is uncertain, because the times around it aren't exact enough";

/// Formats a table of the locks, with a remark for each other row and for the time `at`.
pub(super) fn text(rows: &[Row<'_>], mut at: Option<Time>) -> String {
    let locks: Vec<_> = rows
        .iter()
        .filter_map(|row| if let Row::Lock(row) = row { Some(*row) } else { None })
        .collect();
    let header = ["GRANTED", "ENDED", "HOW", "TOKEN", "CLIENT", "NAME"];
    let table = table(&header, &locks, LockRow::cells);
    let mut lines = table.split_inclusive('\n').map(str::to_owned);

    let doubt = if locks.iter().any(|row| row.is_uncertain) { UNCERTAIN } else { "" };
    let question = |at| format!("-- you asked about {at}{doubt}\n");
    let mut text = lines.next().unwrap_or_default();
    for row in rows {
        let (start, line) = match *row {
            Row::Lock(row) => (Some(row.place), lines.next().unwrap_or_default()),
            Row::More => (None, "-- more locks; raise --limit to see them\n".to_owned()),
            Row::Gap { from, to } => {
                let bound = |word, time: Option<Time>| time.map(|time| format!(" {word} {time}"));
                let bounds: String =
                    bound("from", from).into_iter().chain(bound("until", to)).collect();
                (from, format!("-- no complete record{bounds}\n"))
            }
        };
        text.extend(at.take_if(|at| start > Some(*at)).map(question));
        text.push_str(&line);
    }
    text.extend(at.map(question));
    text
}

impl Estimate {
    fn cell(self) -> String {
        match (self, self.disputed_range()) {
            (Self::Before(time), _) => format!("before {time}"),
            (Self::At { time, .. }, None) => time.to_string(),
            (Self::At { time, .. }, Some((earliest, latest))) => {
                let error = time.since(earliest).max(latest.since(time));
                format!("{time} ±{:.3}s", error.as_secs_f64())
            }
        }
    }

    fn fields(self, event: &str) -> Vec<(String, Option<String>)> {
        let suffix = if let Self::Before(_) = self { "_before" } else { "" };
        let (earliest, latest) = self.disputed_range().unzip();
        [(suffix, Some(self.time())), ("_earliest", earliest), ("_latest", latest)]
            .map(|(suffix, time)| (format!("{event}{suffix}"), time.map(|time| time.to_string())))
            .into()
    }
}

impl LockRow<'_> {
    fn cells(&self) -> [String; 6] {
        let ended = self.ended.map_or("not logged".to_owned(), Estimate::cell);
        let how = match self.lock.how.as_deref().unwrap_or("-") {
            "revoked" => {
                format!("revoked by {}", self.revoked_by.unwrap_or("an operator or the server"))
            }
            how => how.to_owned(),
        };

        let (client, name) = client_cells(&self.lock.who);
        [self.granted.cell(), ended, visible(how), self.token.to_string(), client, name]
    }

    fn fields(&self) -> Vec<(String, Option<String>)> {
        let Self { token, granted, ended, lock: Lock { how, who, .. }, revoked_by, .. } = *self;
        let mut fields = vec![("token".to_owned(), Some(token.to_string()))];
        fields.extend(granted.fields("granted"));
        fields.extend(ended.into_iter().flat_map(|ended| ended.fields("ended")));

        let others = [
            ("how", how.clone()),
            ("client", who.client.map(|address| address.to_string())),
            ("application", who.application.clone()),
            ("name", who.name.clone()),
            ("revoked_by", revoked_by.map(str::to_owned)),
            ("uncertain", self.is_uncertain.then(|| "true".to_owned())),
        ];
        fields.extend(others.map(|(name, value)| (name.to_owned(), value)));
        fields
    }
}

/// Unknown values are omitted. The others are strings, because JSON parsers would round a token.
impl Serialize for Row<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let bound = |name: &str, time: Option<Time>| (name.into(), time.map(|it| it.to_string()));
        let (kind, fields) = match *self {
            Self::More => ("more", vec![]),
            Self::Gap { from, to } => ("gap", vec![bound("from", from), bound("to", to)]),
            Self::Lock(row) => ("lock", row.fields()),
        };
        let known = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
        serializer.collect_map([("row".to_owned(), kind.to_owned())].into_iter().chain(known))
    }
}
