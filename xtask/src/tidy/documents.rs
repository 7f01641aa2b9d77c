//! Checks that each Markdown document has one title. `.ci/checks/book.sh` checks their links.

use super::{Source, at};

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    sources.iter().filter(|source| is_document(&source.path)).flat_map(check_title).collect()
}

/// The table of contents needs no title.
fn is_document(path: &str) -> bool {
    path.ends_with(".md") && !path.ends_with("/SUMMARY.md")
}

fn check_title(source: &Source) -> Vec<String> {
    let mut titles = prose(&source.text).filter(|(_, line)| line.starts_with("# "));
    match (titles.next(), titles.next()) {
        (None, _) => vec![at(source, 0, "the document has no title; add `# ...`")],
        (Some(_), Some((index, _))) => {
            vec![at(source, index, "a second title; use `##` below the first")]
        }
        (Some((index, _)), None) => {
            let before = source.text.lines().take(index);
            let is_first = before.into_iter().all(|line| line.trim().is_empty());
            let error = at(source, index, "the title must come first");
            if is_first { Vec::new() } else { vec![error] }
        }
    }
}

/// Returns the lines outside of code blocks, with their indices.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    text.lines().enumerate().filter(move |(_, line)| {
        if line.trim_start().starts_with("```") {
            is_code = !is_code;
            return false;
        }
        !is_code
    })
}

/// Returns the anchors of a document's headings, as mdBook and code hosts create them.
pub(crate) fn anchors(text: &str) -> impl Iterator<Item = String> {
    prose(text).filter(|(_, line)| line.starts_with('#')).map(|(_, line)| {
        let title = line.trim_start_matches('#').trim();
        let title = title.to_lowercase();
        title
            .chars()
            .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'))
            .map(|c| if c == ' ' { '-' } else { c })
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn document(path: &str, text: &str) -> Source {
        Source { path: path.into(), text: text.into() }
    }

    #[test]
    fn titles_in_code_blocks_do_not_count() {
        let good = document("a.md", "# A\n```\n# comment\n```\n## B\n");
        assert!(check_title(&good).is_empty());
        assert_eq!(check_title(&document("a.md", "# A\n# B\n")).len(), 1);
        assert_eq!(check_title(&document("a.md", "text\n# A\n")).len(), 1);
        assert_eq!(check_title(&document("a.md", "## A\n")).len(), 1);
    }

    #[test]
    fn anchors_have_no_punctuation() {
        assert!(anchors("# Title\n## What is *new*?\n").eq(["title", "what-is-new"]));
    }
}
