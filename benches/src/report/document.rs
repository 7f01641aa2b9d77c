//! Updates the generated part of a document.

use std::fs;
use std::io::{self, Error};
use std::path::Path;

/// The comments around a generated part.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Markers {
    begin: &'static str,
    end: &'static str,
}

pub(crate) const ALL: Markers = Markers {
    begin: "<!-- bench:begin (written by `cargo xtask bench --all --update-docs`) -->",
    end: "<!-- bench:end -->",
};
pub(crate) const THREADS: Markers = Markers {
    begin: "<!-- threads:begin (written by `cargo xtask bench --threads --update-docs`) -->",
    end: "<!-- threads:end -->",
};

/// Replaces the text between the markers. Fails if there are none.
pub(crate) fn update(path: &Path, markers: Markers, text: &str) -> io::Result<()> {
    let old = fs::read_to_string(path)?;
    let new = replace(&old, markers, text).ok_or_else(|| {
        let Markers { begin, end } = markers;
        Error::other(format!("{} needs the lines\n{begin}\n{end}", path.display()))
    })?;
    fs::write(path, new)
}

fn replace(old: &str, Markers { begin, end }: Markers, text: &str) -> Option<String> {
    let (before, rest) = old.split_once(begin)?;
    let (_, after) = rest.split_once(end)?;
    Some(format!("{before}{begin}\n\n{}\n\n{end}{after}", text.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_text_between_the_markers_is_replaced() {
        let Markers { begin, end } = ALL;
        let old = format!("# Title\n\n{begin}\nold\n{end}\n\nEnd.\n");
        let once = replace(&old, ALL, "| new |\n").expect("markers");
        assert_eq!(once, format!("# Title\n\n{begin}\n\n| new |\n\n{end}\n\nEnd.\n"));
        assert_eq!(replace(&once, ALL, "| new |\n"), Some(once.clone()));
        assert_eq!(replace("# Title\n", ALL, "x"), None);
        assert_eq!(replace(&format!("{end}{begin}"), ALL, "x"), None);
    }
}
