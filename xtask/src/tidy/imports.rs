//! Finds which files of a crate import which others. Test code is left out.

use super::Source;
use std::collections::BTreeMap;

/// Re-exports that are followed from an import to the definition.
const RE_EXPORT_COUNT_MAX: usize = 8;

/// One file's use of another. Both paths are below the crate's `src`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Import<'a> {
    pub(super) from: &'a str,
    pub(super) to: &'a str,
    /// Of the first line that uses it.
    pub(super) line_index: usize,
}

/// The segments of a path, from the root of the crate.
type ItemPath<'a> = Vec<&'a str>;

struct Module<'a> {
    file: &'a str,
    mentions: Vec<Mention<'a>>,
}

/// A path in the text of a module.
struct Mention<'a> {
    path: ItemPath<'a>,
    line_index: usize,
    /// Whether a `use` makes its last segment a name of the module.
    is_bound: bool,
}

/// The files of a crate's library, by their module paths.
pub(super) struct Modules<'a>(BTreeMap<ItemPath<'a>, Module<'a>>);

impl<'a> Modules<'a> {
    /// Reads the files whose paths begin with `directory`, which ends with `/`.
    pub(super) fn read(sources: &'a [Source], directory: &str) -> Self {
        let mut texts = BTreeMap::new();
        for source in sources {
            let Some(file) = source.path.strip_prefix(directory) else { continue };
            if file.ends_with(".rs") && !file.starts_with("bin/") && file != "main.rs" {
                texts.insert(module_of(file), (file, source.text.as_str()));
            }
        }
        let is_test = |module: &[&str]| {
            (0..module.len()).any(|depth| {
                let declaration = format!("mod {};", module[depth]);
                let parent = texts.get(&module[..depth]).map_or("", |(_, text)| text);
                let mut lines = parent.lines().zip(parent.lines().skip(1));
                lines.any(|(one, two)| one == "#[cfg(test)]" && two.ends_with(&declaration))
            })
        };
        let mut modules = BTreeMap::new();
        for (module, &(file, text)) in texts.iter().filter(|(module, _)| !is_test(module)) {
            let is_child = |name| texts.contains_key(&[module, &[name][..]].concat());
            let absolute = |mention: Mention<'a>| {
                Some(Mention { path: from_root(module, mention.path, is_child)?, ..mention })
            };
            let mentions = mentions(text).into_iter().filter_map(absolute).collect();
            modules.insert(module.clone(), Module { file, mentions });
        }
        Self(modules)
    }

    pub(super) fn files(&self) -> impl Iterator<Item = &'a str> {
        self.0.values().map(|module| module.file)
    }

    pub(super) fn imports(&self) -> Vec<Import<'a>> {
        let mut imports = Vec::<Import<'a>>::new();
        for Module { file: from, mentions } in self.0.values() {
            for Mention { path, line_index, .. } in mentions {
                let to = self.file_of(path, RE_EXPORT_COUNT_MAX);
                if to != *from && !imports.iter().any(|old| (old.from, old.to) == (from, to)) {
                    imports.push(Import { from, to, line_index: *line_index });
                }
            }
        }
        imports
    }

    /// The file that defines the item.
    fn file_of(&self, path: &[&'a str], re_export_count_max: usize) -> &'a str {
        let found = |depth| Some((self.0.get(&path[..depth])?, path.get(depth)));
        let Some((module, name)) = (0..=path.len()).rev().find_map(found) else { return "lib.rs" };
        let is_origin = |other: &&Mention<'a>| other.is_bound && other.path.last() == name;
        match module.mentions.iter().find(is_origin) {
            Some(origin) if re_export_count_max > 0 => {
                self.file_of(&origin.path, re_export_count_max - 1)
            }
            _ => module.file,
        }
    }
}

/// Whether `file` is a submodule of `parent`, directly or not.
pub(super) fn is_inside(file: &str, parent: &str) -> bool {
    module_of(file).starts_with(&module_of(parent))
}

fn module_of(file: &str) -> ItemPath<'_> {
    let segments = file.trim_end_matches(".rs").split('/');
    segments.filter(|segment| !matches!(*segment, "lib" | "mod")).collect()
}

/// `None` for a path that begins in another crate or at an imported name.
fn from_root<'a>(
    module: &[&'a str],
    path: ItemPath<'a>,
    is_child: impl Fn(&'a str) -> bool,
) -> Option<ItemPath<'a>> {
    let mut absolute = module.to_vec();
    if !matches!(path[0], "crate" | "self" | "super") && !is_child(path[0]) {
        return None;
    }
    for segment in path {
        match segment {
            "crate" => absolute.clear(),
            "self" => {}
            "super" => drop(absolute.pop()),
            name => absolute.push(name),
        }
    }
    Some(absolute)
}

/// All paths with more than one segment. `a::{b, c}` counts as `a::b` and `a::c`.
fn mentions(text: &str) -> Vec<Mention<'_>> {
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text);
    let tokens = tokens(code);
    let (mut mentions, mut is_in_use) = (Vec::new(), false);
    // The common beginnings of the groups that are open.
    let mut groups = Vec::<ItemPath<'_>>::new();
    let mut path = ItemPath::new();
    for (at, &(line_index, token)) in tokens.iter().enumerate() {
        let is_at = |at: usize, word| tokens.get(at).is_some_and(|(_, other)| *other == word);
        match token {
            "use" | ";" => is_in_use = token == "use",
            "{" if !path.is_empty() => groups.push(std::mem::take(&mut path)),
            "}" => drop(groups.pop()),
            "::" | "," | "as" => {}
            _ if is_at(at + 1, "::") => path.push(token),
            _ if path.is_empty() && (groups.is_empty() || is_at(at - 1, "as")) => {}
            _ => {
                let path = [groups.concat(), std::mem::take(&mut path), vec![token]].concat();
                let is_bound = is_in_use && !is_at(at + 1, "as");
                mentions.push(Mention { path, line_index, is_bound });
            }
        }
    }
    mentions
}

/// Words, `::` and single characters outside of comments and strings, each with its line's index.
pub(super) fn tokens(code: &str) -> Vec<(usize, &str)> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let (mut tokens, mut index, mut rest) = (Vec::new(), 0, code);
    while let Some(first) = rest.chars().next() {
        let size = match first {
            '/' if rest.starts_with("//") => rest.find('\n'),
            ':' if rest.starts_with("::") => Some(2),
            '\'' => ["'\"'", "'\\\"'"]
                .iter()
                .find(|c| rest.starts_with(**c))
                .map(|c| c.len())
                .or(Some(1)),
            '"' => string_size(rest),
            _ if is_word(first) => rest.find(|c| !is_word(c)),
            _ => Some(first.len_utf8()),
        };
        let token;
        (token, rest) = rest.split_at(size.unwrap_or(rest.len()));
        if !first.is_whitespace() && !token.starts_with("//") && first != '"' {
            tokens.push((index, token));
        }
        index += token.matches('\n').count();
    }
    tokens
}

/// The size of the string at the beginning, with its quotes.
fn string_size(text: &str) -> Option<usize> {
    let mut is_escaped = true;
    let end = text.find(|c| {
        let is_end = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    });
    end.map(|end| end + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn imports(files: &[(&str, &str)]) -> Vec<String> {
        let source = |&(path, text): &(&str, &str)| Source { path: path.into(), text: text.into() };
        let sources: Vec<_> = files.iter().map(source).collect();
        let imports = Modules::read(&sources, "").imports();
        imports.iter().map(|i| format!("{}:{} {}", i.from, i.line_index + 1, i.to)).collect()
    }

    #[test]
    fn groups_relative_paths_and_paths_in_expressions_are_found() {
        let text = "use crate::{b::{self, X},\n c};\nuse inner::Y;\nfn f() { super::d::g::<u8>() }";
        let files =
            [("a.rs", text), ("a/inner.rs", ""), ("b.rs", ""), ("c/mod.rs", ""), ("d.rs", "")];
        let found = ["a.rs:1 b.rs", "a.rs:2 c/mod.rs", "a.rs:3 a/inner.rs", "a.rs:4 d.rs"];
        assert_eq!(imports(&files), found);
    }

    #[test]
    fn a_re_export_leads_to_the_definition() {
        let files = [("lib.rs", "pub use b::X;"), ("a.rs", "use crate::X;"), ("b.rs", "")];
        assert_eq!(imports(&files), ["lib.rs:1 b.rs", "a.rs:1 b.rs"]);
    }

    #[test]
    fn another_item_of_the_same_name_is_no_re_export() {
        let other = "use crate::c::{run as go};\nfn run() { crate::c::run() }";
        let files = [("a.rs", "use crate::b::run;"), ("b.rs", other), ("c.rs", "")];
        assert_eq!(imports(&files), ["a.rs:1 b.rs", "b.rs:1 c.rs"]);
    }

    #[test]
    fn comments_strings_and_tests_import_nothing() {
        let text = "// crate::b::X\nf('\"', \"\\\" crate::b::X\");\nuse crate::c::X;\n\
                    #[cfg(test)]\nmod tests {\n    use crate::b::X;\n}";
        let root = ("lib.rs", "#[cfg(test)]\nmod t;");
        let files = [root, ("a.rs", text), ("b.rs", ""), ("c.rs", ""), ("t/u.rs", "crate::b::X")];
        assert_eq!(imports(&files), ["a.rs:3 c.rs"]);
    }
}
