//! Writes the module path into Go sources. The module has no dependencies, so every import that
//! begins with a domain is its own.

use super::files::{Files, read};
use super::project::Project;
use crate::process::output;
use crate::root::repository;

const CLIENT: &str = "clients/go";
/// Modules with dependencies of their own.
const OTHER_MODULES: [&str; 3] =
    ["clients/go/gocron/", "clients/go/metrics/", "clients/go/scripts/"];
/// The module's folders. One of them separates the module path from the rest of an import.
const INSIDE: [&str; 2] = ["/internal/", "/ticketingtest"];

/// Copied into the module: its zip can contain neither links nor files from outside.
const LICENCES: [&str; 2] = ["LICENSE-APACHE", "LICENSE-MIT"];

/// Fills the client's Go sources, the programs in its READMEs, and the licence texts.
pub(super) fn fill(files: &mut Files, project: &Project) -> Result<(), String> {
    let module = project.value("go_module")?;
    for path in sources()? {
        let text = files.text(&path)?;
        *text = fill_imports(text, module);
    }
    for name in LICENCES {
        *files.text(&format!("{CLIENT}/{name}"))? = read(name)?;
    }
    Ok(())
}

fn sources() -> Result<Vec<String>, String> {
    let listing = ["ls-files", "--cached", "--others", "--exclude-standard", "--", CLIENT];
    let listing = output("git", &listing).ok_or("manifests needs git and a git work tree")?;
    let listing = String::from_utf8(listing).map_err(|error| format!("git ls-files: {error}"))?;
    let is_source = |path: &&str| path.ends_with(".go") || path.ends_with("README.md");
    let is_other = |path: &str| OTHER_MODULES.iter().any(|module| path.starts_with(module));
    let paths = listing.lines().filter(is_source).filter(|path| !is_other(path));
    // Git still lists a file that was renamed or deleted, until that change is staged.
    Ok(paths.filter(|path| repository().join(path).exists()).map(str::to_owned).collect())
}

fn fill_imports(text: &str, module: &str) -> String {
    text.split_inclusive('\n').map(|line| fill_line(line, module)).collect()
}

fn fill_line(line: &str, module: &str) -> String {
    let import = line.trim().trim_start_matches("import ");
    let path = import.strip_prefix('"').and_then(|import| import.strip_suffix('"'));
    let Some(path) = path.filter(|path| is_own(path)) else { return line.to_owned() };
    let end = INSIDE.iter().filter_map(|folder| path.find(folder)).min().unwrap_or(path.len());
    line.replacen(&path[..end], module, 1)
}

fn is_own(path: &str) -> bool {
    path.split_once('/').is_some_and(|(domain, _)| domain.contains('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_imports_change_and_those_of_the_language_stay() {
        let text =
            "import (\n\t\"net/http\"\n\n\t\"a.example/b/internal/wire\"\n\t\"a.example/b\"\n)\n";
        let filled =
            "import (\n\t\"net/http\"\n\n\t\"c.example/internal/wire\"\n\t\"c.example\"\n)\n";
        assert_eq!(fill_imports(text, "c.example"), filled);
        assert_eq!(fill_imports("import \"a.b/c\"\n", "d.e/f"), "import \"d.e/f\"\n");
        assert_eq!(fill_imports("\"a.b/c/ticketingtest\"", "d.e/f"), "\"d.e/f/ticketingtest\"");
        assert_eq!(fill_imports("\tx := \"a.b/c\"\n", "d.e/f"), "\tx := \"a.b/c\"\n");
    }
}
