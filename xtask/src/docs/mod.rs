//! `cargo xtask docs`: updates the generated parts of documents and client sources, and compares
//! the rest of the protocol page with the code.

mod client_limits;
mod protocol;
mod settings;
mod tables;

use crate::TaskResult;
use crate::process::run_package;
use crate::root::repository;
use std::fs;

const PROTOCOL_PAGE: &str = "docs/src/protocol-client.md";
const DEPLOYMENT_PAGE: &str = "docs/src/deployment.md";
const SETTINGS_PAGE: &str = "docs/src/settings.md";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Fail if a generated part is out of date, without changing it.
    #[arg(long)]
    pub(crate) check: bool,
    /// Instead, run the commands and code blocks of one page, or of all pages.
    #[arg(long, value_name = "PAGE", num_args = 0..=1, default_missing_value = "all")]
    pub(crate) run: Option<String>,
}

/// A generated part of a file, between the comments `generated: NAME` and `end`.
struct Block {
    page: &'static str,
    name: &'static str,
    content: String,
}

/// Returns every generated part.
fn blocks() -> Result<Vec<Block>, String> {
    Ok(vec![
        Block { page: PROTOCOL_PAGE, name: "error-codes", content: tables::error_codes() },
        Block { page: PROTOCOL_PAGE, name: "limits", content: tables::limits() },
        Block { page: DEPLOYMENT_PAGE, name: "form", content: settings::form() },
        Block { page: SETTINGS_PAGE, name: "settings", content: settings::table()? },
        Block { page: "clients/c/src/bounds.h", name: "limits", content: client_limits::c() },
        Block {
            page: "clients/csharp/src/Limits.cs",
            name: "limits",
            content: client_limits::csharp(),
        },
        Block {
            page: "clients/go/internal/wire/limits.go",
            name: "limits",
            content: client_limits::go(),
        },
        Block {
            page: "clients/java/client/src/main/java/ticketing/Limits.java",
            name: "limits",
            content: client_limits::java(),
        },
        Block {
            page: "clients/javascript/src/limits.ts",
            name: "limits",
            content: client_limits::javascript(),
        },
        Block {
            page: "clients/python/src/ticketing/_limits.py",
            name: "limits",
            content: client_limits::python(),
        },
        Block {
            page: "clients/ruby/lib/ticketing/limits.rb",
            name: "limits",
            content: client_limits::ruby(),
        },
    ])
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    if let Some(page) = &arguments.run {
        return run_package("ticketing-documents", &[page]);
    }
    let blocks = blocks()?;
    for block in &blocks {
        let path = repository().join(block.page);
        let page = fs::read_to_string(&path).map_err(|e| format!("{}: {e}", block.page))?;
        let filled = fill(&page, block)?;
        if filled == page {
            continue;
        }
        if arguments.check {
            let (page, name) = (block.page, block.name);
            return Err(format!("{page}: part {name} is out of date; run `cargo xtask docs`"));
        }
        fs::write(&path, filled).map_err(|e| format!("{}: {e}", block.page))?;
    }
    let page = repository().join(PROTOCOL_PAGE);
    let page = fs::read_to_string(page).map_err(|e| format!("{PROTOCOL_PAGE}: {e}"))?;
    protocol::check(&page).map_err(|errors| format!("{PROTOCOL_PAGE}:\n{errors}"))?;
    println!(
        "docs: {} generated parts are up to date; the protocol page matches the code",
        blocks.len()
    );
    Ok(())
}

/// Returns the page with the updated part.
fn fill(page: &str, block: &Block) -> Result<String, String> {
    let missing = || format!("{}: the markers of part {} are missing", block.page, block.name);
    let (open, close) = comment(block.page);
    let marker = |text: &str| format!("{open}{text}{close}\n");
    let after = |text: &str, marker: &str| text.find(marker).map(|at| at + marker.len());
    let start = marker(&format!("generated: {}", block.name));
    let start = after(page, &start).ok_or_else(missing)?;
    let end = page[start..].find(&marker("end")).ok_or_else(missing)? + start;
    // The end marker may be indented.
    let end = page[..end].rfind('\n').map_or(start, |line| (line + 1).max(start));
    Ok(format!("{}{}{}", &page[..start], block.content, &page[end..]))
}

/// Returns the start and end of a comment in that file.
fn comment(path: &str) -> (&'static str, &'static str) {
    match path.rsplit_once('.').map(|(_, extension)| extension) {
        Some("md") => ("<!-- ", " -->"),
        Some("h") => ("/* ", " */"),
        Some("py" | "rb") => ("# ", ""),
        _ => ("// ", ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_match_the_code() {
        run(&Arguments { check: true, run: None }).unwrap();
    }

    #[test]
    fn only_the_generated_part_changes() {
        let block = |page| Block { page, name: "n", content: "new\n".into() };
        let page = "a\n<!-- generated: n -->\nold\n<!-- end -->\nb\n";
        let filled = "a\n<!-- generated: n -->\nnew\n<!-- end -->\nb\n";
        assert_eq!(fill(page, &block("p.md")).as_deref(), Ok(filled));
        assert_eq!(fill(filled, &block("p.md")).as_deref(), Ok(filled));
        let source = "  # generated: n\n  old\n  # end\n";
        assert_eq!(fill(source, &block("p.rb")).as_deref(), Ok("  # generated: n\nnew\n  # end\n"));
        assert!(fill("a\n", &block("p.md")).is_err());
    }
}
