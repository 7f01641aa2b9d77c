//! Checks that imports run in one direction: down the layers, and never in a circle. The layers and
//! the exceptions are tables in ARCHITECTURE.md, so that this page stays true.

use super::imports::{Import, Modules, is_inside};
use super::{Source, at};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const PAGE: &str = "ARCHITECTURE.md";
/// The crates whose sections have a table of layers, the highest first.
const LAYERED: [&str; 3] = ["client", "engine", "server"];
const LAYERS_HEAD: &str = "| layer | job |";
const EXCEPTIONS_HEAD: &str = "| crate | file | is imported by |";

/// A row of a table: the index of its line, and the parts in backticks of each cell.
type Row<'a> = (usize, Vec<Vec<&'a str>>);

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let Some(page) = sources.iter().find(|source| source.path == PAGE) else {
        return vec![format!("{PAGE} is missing")];
    };
    let name = |source: &'_ Source| {
        Some(source.path.strip_prefix("crates/")?.strip_suffix("/src/lib.rs")?.to_owned())
    };
    sources.iter().filter_map(name).flat_map(|name| check_crate(sources, page, &name)).collect()
}

fn check_crate(sources: &[Source], page: &Source, name: &str) -> Vec<String> {
    let directory = format!("crates/{name}/src/");
    let modules = Modules::read(sources, &directory);
    let layers = Layers(table(page, &format!("### `crates/{name}`"), LAYERS_HEAD));
    let mut errors = Vec::new();
    if LAYERED.contains(&name) {
        errors.extend(layers.check_complete(page, &directory, &modules, sources));
    }
    // The files of a directory may use what its `mod.rs` defines.
    let is_counted =
        |import: &Import<'_>| !is_inside(import.from, import.to) || layers.is_upward(import);
    let all: Vec<_> = modules.imports().into_iter().filter(is_counted).collect();
    let mut imports = all.clone();
    for (index, from, to) in exceptions(page, name) {
        let is_it = |import: &Import<'_>| (import.from, import.to) == (from, to);
        let is_wrong = |import| layers.is_upward(import) || circle(&all, import).is_some();
        if !all.iter().find(|import| is_it(import)).is_some_and(is_wrong) {
            let error = format!("`{from}` needs no exception for `{to}`; remove it from this row");
            errors.push(at(page, index, &error));
        }
        imports.retain(|import| !is_it(import));
    }
    let mut report = |&Import { from, to, line_index }: &Import<'_>, fault: &str| {
        errors.push(format!(
            "{directory}{from}:{}: {fault}; move what both need to a lower file, or pass it as an \
             argument; or add to the exceptions in {PAGE}: | `{name}` | `{to}` | `{from}` |",
            line_index + 1
        ));
    };
    for import in imports.extract_if(.., |import| layers.is_upward(import)) {
        report(&import, &format!("imports {}, which is in a higher layer", import.to));
    }
    // Each circle is reported once, at the import that closes it.
    for count in (0..imports.len()).rev() {
        if let Some(files) = circle(&imports, &imports[count]) {
            report(&imports.remove(count), &format!("imports in a circle: {}", files.join(" -> ")));
        }
    }
    errors
}

/// The rows of a crate's table. Their first cells have files, and directories that end with `/`.
struct Layers<'a>(Vec<Row<'a>>);

impl Layers<'_> {
    /// 0 is the highest layer. A `mod.rs` that only gathers several layers has none.
    fn of(&self, file: &str) -> Option<usize> {
        self.0.iter().position(|(_, cells)| cells[0].iter().any(|path| file.starts_with(path)))
    }

    fn is_upward(&self, import: &Import<'_>) -> bool {
        self.of(import.from).is_some_and(|from| self.of(import.to).is_none_or(|to| to < from))
    }

    /// Reports files without a layer, and layers without a file.
    fn check_complete(
        &self,
        page: &Source,
        directory: &str,
        modules: &Modules<'_>,
        sources: &[Source],
    ) -> Vec<String> {
        let paths =
            || self.0.iter().flat_map(|(index, cells)| cells[0].iter().map(|path| (*index, *path)));
        let gathers = |file: &str| {
            let folder = file.strip_suffix("mod.rs").or(file.strip_suffix("lib.rs"));
            folder.is_some_and(|folder| paths().any(|(_, path)| path.starts_with(folder)))
        };
        let mut errors = Vec::new();
        for file in modules.files().filter(|file| self.of(file).is_none() && !gathers(file)) {
            errors.push(format!(
                "{directory}{file}: belongs to no layer; move it into one, or add it to the first \
                 column of its crate's table in {PAGE}"
            ));
        }
        for (index, path) in paths() {
            let path = format!("{directory}{path}");
            if !sources.iter().any(|source| source.path.starts_with(&path)) {
                errors.push(at(page, index, &format!("{path} does not exist; remove it here")));
            }
        }
        errors
    }
}

/// The imports that the page allows, each as the index of its line, importing and imported file.
fn exceptions<'a>(page: &'a Source, name: &str) -> Vec<(usize, &'a str, &'a str)> {
    let mut exceptions = Vec::new();
    for (index, cells) in table(page, "### Imports", EXCEPTIONS_HEAD) {
        if let [names, files, importers] = &cells[..]
            && names == &[name]
        {
            for to in files {
                exceptions.extend(importers.iter().map(|from| (index, *from, *to)));
            }
        }
    }
    exceptions
}

/// The rows of the table with this head in the section with this title.
fn table<'a>(page: &'a Source, title: &str, head: &str) -> Vec<Row<'a>> {
    let lines = page.text.lines().enumerate().skip_while(|(_, line)| *line != title).skip(1);
    let section = lines.take_while(|(_, line)| !line.starts_with('#'));
    let rows = section.skip_while(|(_, line)| *line != head).skip(2);
    let quoted = |cell: &'a str| cell.split('`').skip(1).step_by(2).collect();
    rows.take_while(|(_, line)| line.starts_with('|'))
        .map(|(index, line)| (index, line.split(" | ").map(quoted).collect()))
        .collect()
}

/// The files of the shortest circle that begins with this import.
fn circle<'a>(imports: &[Import<'a>], first: &Import<'a>) -> Option<Vec<&'a str>> {
    let mut targets = BTreeMap::<_, Vec<_>>::new();
    imports.iter().for_each(|import| targets.entry(import.from).or_default().push(import.to));
    let mut seen = BTreeSet::from([first.to]);
    let mut ways = VecDeque::from([vec![first.from, first.to]]);
    while let Some(way) = ways.pop_front() {
        let last = way[way.len() - 1];
        if last == first.from {
            return Some(way);
        }
        let next = targets.get(last).into_iter().flatten().filter(|file| seen.insert(file));
        ways.extend(next.map(|file| [&way[..], &[*file]].concat()));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a crate with the layers `high/` and `low/`. Files that are not given are empty.
    fn errors(files: &[(&str, &str)], exception: &str) -> Vec<String> {
        let text = format!(
            "### `crates/engine`\n{LAYERS_HEAD}\n|---|\n| `high/` | a |\n| `low/` | b |\n\
             ### Imports\n{EXCEPTIONS_HEAD}\n|---|\n{exception}\n"
        );
        let mut texts = BTreeMap::from(["lib.rs", "high/a.rs", "low/a.rs"].map(|file| (file, "")));
        texts.extend(files.iter().copied());
        let source = |(file, text): (&str, &str)| Source {
            path: format!("crates/engine/src/{file}"),
            text: text.into(),
        };
        let page = Source { path: PAGE.into(), text };
        check(&texts.into_iter().map(source).chain([page]).collect::<Vec<_>>())
    }

    /// Expects one error, and that the row at its end is an exception that works.
    fn refused(files: &[(&str, &str)], beginning: &str) {
        let [error] = &errors(files, "")[..] else { panic!("{:?}", errors(files, "")) };
        assert!(error.starts_with(beginning), "{error}");
        let row = &error[error.find('|').expect("a row")..];
        assert_eq!(errors(files, row), [""; 0]);
    }

    #[test]
    fn an_import_that_goes_up_a_layer_is_refused() {
        assert_eq!(errors(&[("high/a.rs", "use crate::low::a::X;")], ""), [""; 0]);
        refused(
            &[("low/a.rs", "\nuse crate::high::a::X;")],
            "crates/engine/src/low/a.rs:2: imports high/a.rs, which is in a higher layer",
        );
    }

    #[test]
    fn a_circle_is_refused() {
        refused(
            &[
                ("low/a.rs", "super::b::X"),
                ("low/b.rs", "super::c::X"),
                ("low/c.rs", "super::a::X"),
            ],
            "crates/engine/src/low/c.rs:1: imports in a circle: low/c.rs -> low/a.rs -> low/b.rs",
        );
    }

    #[test]
    fn a_directory_and_its_files_may_import_each_other() {
        let files = [("low/mod.rs", "use a::X;"), ("low/a.rs", "use super::Y;")];
        assert_eq!(errors(&files, ""), [""; 0]);
    }

    #[test]
    fn a_needless_exception_and_a_file_without_a_layer_are_refused() {
        let files = [("high/a.rs", "use crate::low::a::X;"), ("loose.rs", "")];
        let errors = errors(&files, "| `engine` | `low/a.rs` | `high/a.rs` |");
        assert_eq!(errors.len(), 2, "{errors:?}");
        assert!(errors[0].starts_with("crates/engine/src/loose.rs: belongs to no layer"));
        assert!(errors[1].contains("`high/a.rs` needs no exception for `low/a.rs`"));
    }
}
