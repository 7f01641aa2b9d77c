//! Puts mutants into the text of the sources. All lines keep their numbers.

use super::list::{Mutant, PATH};
use crate::TaskResult;
use crate::tidy::Source;
use std::collections::BTreeSet;

/// The environment variable with the name of the mutant that is switched on.
pub(super) const VARIABLE: &str = "MUTANT";

pub(super) fn apply<'a>(
    mutants: impl Iterator<Item = &'a Mutant> + Clone,
    sources: &mut [Source],
) -> TaskResult {
    for mutant in mutants.clone() {
        let text = text_of(sources, mutant.package, mutant.file)?;
        *text = mutate(text, mutant).map_err(|error| {
            format!("mutant {} in {}: {error}; update it beside {PATH}", mutant.name, mutant.file)
        })?;
    }
    for package in mutants.map(|mutant| mutant.package).collect::<BTreeSet<_>>() {
        let text = text_of(sources, package, "lib.rs")?;
        *text = format!(
            "#![allow(unused_parens, unused_qualifications)] {text}
            fn is_mutant(name: &str) -> bool {{
                extern crate std;
                static NAME: std::sync::OnceLock<std::string::String> = std::sync::OnceLock::new();
                NAME.get_or_init(|| std::env::var({VARIABLE:?}).unwrap_or_default()) == name
            }}"
        );
    }
    Ok(())
}

fn text_of<'a>(
    sources: &'a mut [Source],
    package: &str,
    file: &str,
) -> Result<&'a mut String, String> {
    let path = format!("crates/{package}/src/{file}");
    let source = sources.iter_mut().find(|source| source.path == path);
    source.map(|source| &mut source.text).ok_or_else(|| format!("{path} is gone; update {PATH}"))
}

fn mutate(text: &str, Mutant { name, right, wrong, .. }: &Mutant) -> Result<String, String> {
    let (before, rest) = right.split_once('«').unwrap_or(("", right));
    let (right, after) = rest.split_once('»').unwrap_or((rest, ""));
    let anchor = format!("{before}{right}{after}");
    let switch = format!("(if crate::is_mutant({name:?}) {{ {wrong} }} else {{ {right} }})");
    match text.matches(&anchor).count() {
        1 => Ok(text.replace(&anchor, &format!("{before}{switch}{after}"))),
        count => Err(format!("`{anchor}` occurs {count} times instead of once")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::all;
    use super::*;

    #[test]
    fn every_mutant_applies_and_has_its_own_name() {
        let mut sources = crate::tidy::sources().expect("a git work tree");
        assert_eq!(apply(all(), &mut sources), Ok(()));
        let names: BTreeSet<_> = all().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), all().count());
    }

    #[test]
    fn an_anchor_names_exactly_one_place() {
        let with = |right| {
            mutate("f(a) + g(a)", &Mutant { name: "m", package: "", file: "", right, wrong: "b" })
        };
        let expected = r#"f(a) + g((if crate::is_mutant("m") { b } else { a }))"#;
        assert_eq!(with("g(«a»)").as_deref(), Ok(expected));
        assert_eq!(with("a"), Err("`a` occurs 2 times instead of once".into()));
        assert_eq!(with("c"), Err("`c` occurs 0 times instead of once".into()));
    }
}
