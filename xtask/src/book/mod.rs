//! `cargo xtask book`: the preprocessor through which mdBook includes the clients' READMEs.
//!
//! All Markdown files, including the table of contents, link to each other by their paths in the
//! repository. The book has no such folders, so this gives each README a page beside the others,
//! and adjusts the links.

mod links;
mod pages;

use crate::TaskResult;
use crate::manifests::project::Project;
use pages::Pages;
use serde_json::Value;
use std::io;

/// Arguments of `book`.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// mdBook first passes `supports RENDERER`, and then sends the book to standard input.
    question: Vec<String>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    // Success tells mdBook that its renderer is supported.
    if !arguments.question.is_empty() {
        return Ok(());
    }

    let (_context, mut book): (Value, Value) = serde_json::from_reader(io::stdin().lock())
        .map_err(|error| format!("the input is not a book ({error}); run `mdbook build docs`"))?;
    let project = Project::read()?;
    convert(&mut book, project.value("files")?);
    serde_json::to_writer(io::stdout().lock(), &book).map_err(|error| format!("mdBook: {error}"))
}

/// Moves the chapters to their pages, and adjusts their links. `files` is the address of the
/// repository's files.
fn convert(book: &mut Value, files: &str) {
    let mut sources = Vec::new();
    for_each_chapter(&mut book["items"], &mut |source, _| sources.push(source.to_owned()));
    let pages = Pages::new(sources, files);

    for_each_chapter(&mut book["items"], &mut |source, chapter| {
        let content = chapter["content"].as_str().unwrap_or_default();
        let content = links::rewrite(content, |target| pages.destination(source, target));
        chapter["content"] = content.into();
        chapter["path"] = pages::name(source).into();
    });
}

/// Calls `visit` with each chapter and the path of its file from the root of the repository.
fn for_each_chapter(items: &mut Value, visit: &mut impl FnMut(&str, &mut Value)) {
    let items = items.as_array_mut().into_iter().flatten();
    for chapter in items.filter_map(|item| item.get_mut("Chapter")) {
        if let Some(source) = chapter["source_path"].as_str() {
            visit(&pages::resolve(pages::SUMMARY, source), chapter);
        }
        for_each_chapter(&mut chapter["sub_items"], visit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const PLACEHOLDER: &str = "https://ticketing.example/ticketing/blob/main";

    /// Converts a book with a page of the handbook and a README below it, and returns both.
    fn converted(page: &str, readme: &str, files: &str) -> (Value, Value) {
        let readme = json!({ "source_path": "../../clients/go/README.md", "content": readme });
        let page =
            json!({ "source_path": "a.md", "content": page, "sub_items": [{ "Chapter": readme }] });
        let mut book = json!({ "items": ["Separator", { "Chapter": page }] });

        convert(&mut book, files);
        let page = &book["items"][1]["Chapter"];
        (page.clone(), page["sub_items"][0]["Chapter"].clone())
    }

    #[test]
    fn a_readme_and_the_handbook_link_to_each_other() {
        let (page, readme) = converted(
            "[Go](../../clients/go/README.md#keys) ![](images/b.svg) [c](#c) [d](https://d.test/)",
            "[A](../../docs/src/a.md#b)",
            PLACEHOLDER,
        );

        assert_eq!(page["path"], "a.md");
        assert_eq!(
            page["content"],
            "[Go](go.md#keys) ![](images/b.svg) [c](#c) [d](https://d.test/)"
        );
        assert_eq!(readme["path"], "go.md");
        assert_eq!(readme["content"], "[A](a.md#b)");
    }

    #[test]
    fn a_source_file_is_linked_only_once_the_repository_has_an_address() {
        let content = |files| converted("", "[The API](api.go#L5)", files).1["content"].clone();

        assert_eq!(content(PLACEHOLDER), "The API (`clients/go/api.go` in the repository)");
        assert_eq!(
            content("https://host.test/locks/blob/main"),
            "[The API](https://host.test/locks/blob/main/clients/go/api.go#L5)"
        );
    }
}
