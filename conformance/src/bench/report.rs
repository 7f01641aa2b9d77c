//! Formats the figures as Markdown, and writes them into the documents.

use super::Plan;
use super::load::Load;
use super::turns::Speeds;
use std::fmt::Write as _;
use std::path::Path;

const BEGIN: &str =
    "<!-- libraries:begin (written by `cargo xtask conformance bench --update-docs`) -->";
const END: &str = "<!-- libraries:end -->";
const HANDBOOK_PAGE: &str = "docs/src/benchmarks.md";
const README: &str = "README.md";
/// The table rounds this ratio to 1.00, so only a lower one is called slower.
const EVEN_RATIO_MIN: f64 = 0.995;

pub(super) struct Figures {
    pub(super) ours: Speeds,
    /// Those of the peer, if the language has one.
    pub(super) theirs: Option<Speeds>,
    pub(super) load: Load,
}

pub(super) struct Line {
    pub(super) language: String,
    pub(super) peer: Option<&'static str>,
    /// An error if the language could not be measured.
    pub(super) outcome: Result<Figures, String>,
}

impl Line {
    pub(super) fn is_good(&self) -> bool {
        self.outcome.as_ref().is_ok_and(|figures| figures.load.is_steady())
    }

    fn ratio(&self, column: usize) -> Option<f64> {
        self.outcome.as_ref().ok()?.ratio(column)
    }
}

impl Figures {
    /// Our speed as a multiple of the peer's.
    fn ratio(&self, column: usize) -> Option<f64> {
        Some(self.ours[column].pairs_per_second / self.theirs?[column].pairs_per_second)
    }

    fn speed_cells(&self) -> String {
        let both = |show: &dyn Fn(&Speeds) -> String| {
            [Some(self.ours), self.theirs]
                .iter()
                .flatten()
                .map(show)
                .collect::<Vec<_>>()
                .join(" / ")
        };
        let rates = [0, 1, 2, 3].map(|column| {
            let rates = both(&|speeds| with_commas(speeds[column].pairs_per_second));
            match self.ratio(column) {
                Some(ratio) => format!("**{ratio:.2}** ({rates})"),
                None => rates,
            }
        });
        let waits = both(&|[.., shared]| format!("{:.1}", shared.wait.as_secs_f64() * 1e3));
        format!("{} | {waits} ms", rates.join(" | "))
    }

    fn load_cells(&self) -> String {
        format!(
            "{} | {:.1} µs | {} MB | {}",
            with_commas(self.load.pairs_per_second),
            self.load.processor_time.as_secs_f64() * 1e6,
            self.load.resident_bytes.map(|bytes| format!("{:.1}", bytes as f64 / 1e6)).join(" / "),
            if self.load.is_steady() { "steady" } else { "**memory grows**" },
        )
    }
}

pub(super) fn tables(lines: &[Line], provenance: &str, redis_version: &str, plan: &Plan) -> String {
    let (mut speeds, mut loads) = (String::new(), String::new());
    for Line { language, peer, outcome } in lines {
        let (speed, load) = match outcome {
            Ok(figures) => (figures.speed_cells(), figures.load_cells()),
            Err(why) => ("– | – | – | – | –".into(), format!("– | – | – | **failed**: {why}")),
        };
        let _ = writeln!(speeds, "| {language} | {} | {speed} |", peer.unwrap_or("–"));
        let _ = writeln!(loads, "| {language} | {load} |");
    }
    format!(
        "{provenance}. \
         Pairs/s of Ticketing / of Redis {redis_version}, and their ratio: geometric means of {} \
         turns of {} ms. A Redis lock that is taken is tried again after 1 ms; Redisson waits for \
         a message.\n\n\
         | client | beside | one caller | one caller, TLS | 16 callers | 16 on one key \
         | their wait, 99th percentile |\n\
         |---|---|---|---|---|---|---|\n{speeds}\n\
         Ticketing alone, with 64 callers:\n\n\
         | client | pairs/s | processor time per pair | resident at 25 / 50 / 75 / 100 % | |\n\
         |---|---|---|---|---|\n{loads}",
        plan.turns, plan.turn_ms,
    )
}

/// Gives the median and the range of the ratios over all languages, for one caller and for 16,
/// and names the libraries that are slower than their peers.
pub(super) fn headline(lines: &[Line]) -> String {
    let [(one, one_range), (many, many_range)] = [0, 2].map(|column| {
        let ratios: Vec<f64> = lines.iter().filter_map(|line| line.ratio(column)).collect();
        let lowest = ratios.iter().copied().fold(f64::INFINITY, f64::min);
        let highest = ratios.iter().copied().fold(0.0, f64::max);
        (median(ratios), format!("{lowest:.2} to {highest:.2}"))
    });

    format!(
        "Compared with each language's usual Redis lock, \
         [our libraries]({HANDBOOK_PAGE}#libraries) are {one:.1} times as fast with one caller, \
         and {many:.1} times with 16 callers that each use their own key. Those are medians: \
         depending on the language, the ratio ranges from {one_range} with one caller, and from \
         {many_range} with 16.{}{}",
        slower_libraries(lines, 0, "one caller"),
        slower_libraries(lines, 2, "16 callers"),
    )
}

/// Returns NaN if there are no values.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        count => f64::midpoint(values[(count - 1) / 2], values[count / 2]),
    }
}

/// Returns a sentence with a leading space, or nothing if no library is slower in this column.
fn slower_libraries(lines: &[Line], column: usize, callers: &str) -> String {
    let names: Vec<&str> = lines
        .iter()
        .filter(|line| line.ratio(column).is_some_and(|ratio| ratio < EVEN_RATIO_MIN))
        .map(|line| name_in_prose(&line.language))
        .collect();
    match names.as_slice() {
        [] => String::new(),
        [only] => format!(" With {callers}, {only} is slower than its Redis lock."),
        [others @ .., last] => {
            let others = others.join(", ");
            format!(" With {callers}, {others} and {last} are slower than their Redis locks.")
        }
    }
}

fn name_in_prose(language: &str) -> &str {
    match language {
        "c" => "C",
        "cpp" => "C++",
        "csharp" => "C#",
        "go" => "Go",
        "java" => "Java",
        "javascript" => "JavaScript",
        "python" => "Python with asyncio",
        "python-blocking" => "blocking Python",
        "ruby" => "Ruby",
        "rust" => "Rust",
        other => other,
    }
}

/// Fails if [`update_documents`] would find no place to write.
pub(super) fn check_markers(root: &Path) -> Result<(), String> {
    [HANDBOOK_PAGE, README].iter().try_for_each(|name| updated(&root.join(name), "").map(drop))
}

pub(super) fn update_documents(root: &Path, tables: &str, headline: &str) -> Result<(), String> {
    for (path, text) in [(root.join(HANDBOOK_PAGE), tables), (root.join(README), headline)] {
        std::fs::write(&path, updated(&path, text)?)
            .map_err(|error| format!("cannot write {}: {error}", path.display()))?;
    }
    Ok(())
}

/// Returns the document with `text` between its markers.
fn updated(path: &Path, text: &str) -> Result<String, String> {
    let old = std::fs::read_to_string(path)
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let missing = || format!("{} needs the lines\n{BEGIN}\n{END}", path.display());
    let (before, rest) = old.split_once(BEGIN).ok_or_else(missing)?;
    let (_, after) = rest.split_once(END).ok_or_else(missing)?;
    Ok(format!("{before}{BEGIN}\n\n{}\n\n{END}{after}", text.trim()))
}

fn with_commas(number: f64) -> String {
    let digits = format!("{number:.0}");
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::turns::Speed;
    use super::*;
    use std::fs;
    use std::time::Duration;

    fn line(language: &str, ours: [u64; 4], theirs: Option<[u64; 4]>) -> Line {
        let speeds = |rates: [u64; 4]| {
            rates.map(|rate| Speed {
                pairs_per_second: rate as f64,
                wait: Duration::from_micros(rate),
            })
        };
        let load = Load {
            pairs_per_second: 123_456.0,
            resident_bytes: [5, 30, 31, 40].map(|megabytes| megabytes * 1_000_000),
            processor_time: Duration::from_nanos(1_520),
        };
        let outcome = Ok(Figures { ours: speeds(ours), theirs: theirs.map(speeds), load });
        Line { language: language.into(), peer: theirs.map(|_| "peer"), outcome }
    }

    #[test]
    fn the_tables_and_the_headline_show_figures_and_errors() {
        let lines = [
            line("go", [500, 400, 4_000, 3_000], Some([1_000; 4])),
            line("java", [2_100, 2_000, 2_000, 2_000], Some([1_000; 4])),
            line("cpp", [100, 90, 200, 300], None),
            Line { language: "c".into(), peer: None, outcome: Err("no gcc".into()) },
        ];
        let plan = Plan { turns: 5, turn_ms: 300, pairs: None, update_docs: false };
        let text = tables(&lines, "Commit 1234abcd, a processor", "8", &plan);
        assert!(text.starts_with("Commit 1234abcd, a processor. Pairs/s"), "{text}");
        for row in [
            "| go | peer | **0.50** (500 / 1,000) | **0.40** (400 / 1,000) \
             | **4.00** (4,000 / 1,000) | **3.00** (3,000 / 1,000) | 3.0 / 1.0 ms |",
            "| cpp | – | 100 | 90 | 200 | 300 | 0.3 ms |",
            "| go | 123,456 | 1.5 µs | 5.0 / 30.0 / 31.0 / 40.0 MB | **memory grows** |",
            "| c | – | – | – | **failed**: no gcc |",
        ] {
            assert!(text.lines().any(|line| line == row), "{row} in {text}");
        }
        assert!(!lines.iter().any(Line::is_good));
        let text = headline(&lines);
        for part in [
            "are 1.3 times as fast",
            "and 3.0 times with 16 callers that each use their own key.",
            "from 0.50 to 2.10 with one caller",
            "from 2.00 to 4.00 with 16",
        ] {
            assert!(text.contains(part), "{part} in {text}");
        }
    }

    #[test]
    fn the_headline_names_every_library_that_is_slower() {
        let lines = [
            line("go", [999, 500, 2_000, 500], Some([1_000; 4])),
            line("cpp", [100; 4], None),
            line("python-blocking", [940, 950, 3_000, 8_000], Some([1_000; 4])),
            line("ruby", [450, 540, 900, 1_200], Some([1_000; 4])),
            line("c", [890, 810, 2_000, 1_300], Some([1_000; 4])),
        ];
        let text = headline(&lines);
        let end = "with 16. With one caller, blocking Python, Ruby and C are slower than their \
                   Redis locks. With 16 callers, Ruby is slower than its Redis lock.";
        assert!(text.ends_with(end), "{text}");

        let text = headline(&lines[..2]);
        assert!(text.ends_with("with 16."), "{text}");
    }

    #[test]
    fn only_the_text_between_the_markers_is_replaced() {
        let root = tempfile::tempdir().expect("a directory");
        let root = root.path();
        let page = |text| format!("Before.\n{BEGIN}\n\n{text}\n\n{END}\nAfter.\n");
        fs::create_dir_all(root.join("docs/src")).expect("created");
        fs::write(root.join(HANDBOOK_PAGE), page("old")).expect("written");
        fs::write(root.join(README), "No markers.\n").expect("written");
        assert!(check_markers(root).is_err_and(|error| error.contains("README.md needs")));
        fs::write(root.join(README), page("old")).expect("written");
        update_documents(root, "tables\n", "headline").expect("updated");
        assert_eq!(fs::read_to_string(root.join(HANDBOOK_PAGE)).expect("read"), page("tables"));
        assert_eq!(fs::read_to_string(root.join(README)).expect("read"), page("headline"));
    }
}
