//! Reads `project.toml`.

use super::files::read;
use std::collections::BTreeMap;

const PATH: &str = "packaging/project.toml";

/// The values of the file by name.
pub(crate) struct Project(BTreeMap<String, String>);

impl Project {
    pub(crate) fn read() -> Result<Self, String> {
        Self::parse(&read(PATH)?)
    }

    /// Accepts only `name = "value"`, comments and empty lines, so no TOML parser is needed.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut values = BTreeMap::new();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let value = line.split_once(" = \"").and_then(|(name, rest)| {
                Some((name.to_owned(), rest.strip_suffix('"')?.to_owned()))
            });
            // Values are copied into files of many formats without escaping.
            let is_plain =
                |value: &str| !value.is_empty() && !value.contains(['"', '\\', '<', '&']);
            match value {
                Some((name, value)) if is_plain(&value) => values.insert(name, value),
                _ => return Err(format!("{PATH}: write name = \"value\", not `{line}`")),
            };
        }
        // Go names a repository without its scheme.
        if let Some((_, path)) = values.get("repository").and_then(|url| url.split_once("://")) {
            values.insert("repository_path".to_owned(), path.to_owned());
        }
        Ok(Self(values))
    }

    pub(crate) fn value(&self, name: &str) -> Result<&str, String> {
        self.0.get(name).map(String::as_str).ok_or_else(|| format!("{PATH}: {name} is missing"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_found_and_other_lines_refused() {
        let project = Project::parse("# c\n\nversion = \"1.2.3\"\n").unwrap();
        assert_eq!(project.value("version"), Ok("1.2.3"));
        assert!(project.value("name").is_err());
        for line in ["version = 1", "[table]", "a = \"b\" # c", "a = \"\"", "a = \"<b>\""] {
            assert!(Project::parse(line).is_err(), "{line}");
        }
    }
}
