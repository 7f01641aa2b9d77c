//! Finds the fenced blocks of a Markdown page. A comment before a block, its *mark*, says how the
//! block is tested.

use crate::failure::{Check, fail};

const FENCE: &str = "```";
const MARK: &str = "<!-- ";
const MARK_END: &str = " -->";
/// Begins a part that `cargo xtask docs` generates. Its source has the tests.
const GENERATED: &str = "<!-- generated: ";
const GENERATED_END: &str = "<!-- end -->";
const PREPARATION: &str = "<!-- prepare: ";
/// Before a command in a console block.
const PROMPT: &str = "$ ";
/// Before each further line of a command.
const CONTINUATION: &str = "    ";

/// A fenced block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// Number of the line that opens it.
    pub line: usize,
    /// How it is tested.
    pub kind: Kind,
}

/// How a block is tested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Commands with their output. The last command of a background block runs until the page ends.
    #[expect(missing_docs, reason = "described above")]
    Console { commands: Vec<Command>, is_background: bool },
    /// A command that the page does not show. It sets up what a reader already has.
    Preparation(String),
    /// A file, and the command that runs it.
    Program(Program),
    /// The test at `path` runs it.
    #[expect(missing_docs, reason = "described above")]
    TestedBy { path: String, text: String },
    /// It has no mark.
    Unmarked,
}

/// A command, and what the page shows of its output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Command {
    /// The command line.
    pub text: String,
    /// The lines below it.
    pub shown: Vec<String>,
}

/// A block that is saved as a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// The server that it talks to.
    pub place: Place,
    /// The file's name.
    pub file: String,
    /// The command that runs it.
    pub command: String,
    /// Its content.
    pub text: String,
}

/// The server that a program talks to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// A single server without a token.
    Single,
    /// A cluster of three nodes with a token and TLS.
    Cluster,
}

/// The comment before a block.
enum Mark {
    Background,
    Run { place: Place, file: String, command: String },
    TestedBy(String),
}

/// Returns the blocks of a page, except those in generated parts.
///
/// # Errors
/// Names the line of a mark without a block, or of a block without an end.
pub fn parse(page: &str) -> Check<Vec<Block>> {
    let mut blocks = Vec::new();
    let mut mark = None;
    let mut lines = page.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        if line.starts_with(GENERATED) {
            lines.by_ref().find(|(line, _)| *line == GENERATED_END);
        } else if let Some(text) = line.strip_prefix(PREPARATION) {
            let command = text.strip_suffix(MARK_END).unwrap_or(text).to_owned();
            blocks.push(Block { line: number, kind: Kind::Preparation(command) });
        } else if let Some(language) = line.strip_prefix(FENCE) {
            let mut content = Vec::new();
            loop {
                match lines.next() {
                    Some((FENCE, _)) => break,
                    Some((line, _)) => content.push(line),
                    None => return fail("the end of a block", format!("line {number}: none")),
                }
            }
            blocks.push(Block { line: number, kind: kind(language, &content, mark.take()) });
        } else if mark.is_some() && !line.is_empty() {
            return fail("a block after its mark", format!("line {number}: {line}"));
        } else if let Some(text) = line.strip_prefix(MARK).and_then(|l| l.strip_suffix(MARK_END)) {
            mark = parse_mark(text, number)?;
        }
    }
    Ok(blocks)
}

/// Returns `None` for any other comment.
fn parse_mark(text: &str, number: usize) -> Check<Option<Mark>> {
    let of_program = |place, rest: &str| match rest.split_once(": ") {
        Some((file, command)) => {
            Ok(Some(Mark::Run { place, file: file.to_owned(), command: command.to_owned() }))
        }
        None => fail("run: FILE: COMMAND", format!("line {number}: {text}")),
    };
    if text == "run: background" {
        Ok(Some(Mark::Background))
    } else if let Some(rest) = text.strip_prefix("run: ") {
        of_program(Place::Single, rest)
    } else if let Some(rest) = text.strip_prefix("run on a cluster: ") {
        of_program(Place::Cluster, rest)
    } else {
        Ok(text.strip_prefix("tested by: ").map(|path| Mark::TestedBy(path.to_owned())))
    }
}

fn kind(language: &str, content: &[&str], mark: Option<Mark>) -> Kind {
    let text = || content.iter().flat_map(|line| [line, "\n"]).collect();
    match mark {
        Some(Mark::Run { place, file, command }) => {
            Kind::Program(Program { place, file, command, text: text() })
        }
        // The lines that a diff removes are another product's.
        Some(Mark::TestedBy(path)) if language == "diff" => {
            let added = content.iter().filter_map(|line| line.strip_prefix('+'));
            Kind::TestedBy { path, text: added.flat_map(|line| [line, "\n"]).collect() }
        }
        Some(Mark::TestedBy(path)) => Kind::TestedBy { path, text: text() },
        Some(Mark::Background) => {
            Kind::Console { commands: commands(content), is_background: true }
        }
        None if language == "console" => {
            Kind::Console { commands: commands(content), is_background: false }
        }
        None => Kind::Unmarked,
    }
}

/// Output before the first command belongs to an empty command.
fn commands(content: &[&str]) -> Vec<Command> {
    let mut commands: Vec<Command> = Vec::new();
    for line in content {
        if let Some(text) = line.strip_prefix(PROMPT) {
            commands.push(Command { text: text.to_owned(), shown: Vec::new() });
            continue;
        }
        if commands.is_empty() {
            commands.push(Command::default());
        }
        let Some(command) = commands.last_mut() else { continue };
        if line.starts_with(CONTINUATION) && command.shown.is_empty() {
            command.text.push('\n');
            command.text.push_str(line);
        } else {
            command.shown.push((*line).to_owned());
        }
    }
    commands
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(page: &str) -> Vec<Kind> {
        let blocks = parse(page).expect("a good page");
        blocks.into_iter().map(|block| block.kind).collect()
    }

    #[test]
    fn a_console_has_commands_with_their_output() {
        let page = "# x\n```console\n$ a \\\n    b\nseen\n    too\n$ c\n```\n";
        let commands = vec![
            Command { text: "a \\\n    b".into(), shown: vec!["seen".into(), "    too".into()] },
            Command { text: "c".into(), shown: Vec::new() },
        ];
        assert_eq!(kinds(page), [Kind::Console { commands, is_background: false }]);
    }

    #[test]
    fn marks_say_what_a_block_is() {
        let page = "<!-- run: background -->\n```console\n$ a\n```\n\
                    <!-- run: a.py: python3 a.py -->\n\n```python\nb\n```\n\
                    <!-- run on a cluster: a.rb: ruby a.rb -->\n```ruby\n```\n\
                    <!-- tested by: .ci/run -->\n```sh\nd\n```\n\
                    <!-- another comment -->\ntext\n```sql\ne\n```\n\
                    <!-- prepare: f -->\n";
        let command = Command { text: "a".into(), shown: Vec::new() };
        let program = |place, file: &str, command: &str, text: &str| {
            let (file, command, text) = (file.into(), command.into(), text.into());
            Kind::Program(Program { place, file, command, text })
        };
        assert_eq!(
            kinds(page),
            [
                Kind::Console { commands: vec![command], is_background: true },
                program(Place::Single, "a.py", "python3 a.py", "b\n"),
                program(Place::Cluster, "a.rb", "ruby a.rb", ""),
                Kind::TestedBy { path: ".ci/run".into(), text: "d\n".into() },
                Kind::Unmarked,
                Kind::Preparation("f".into()),
            ]
        );
    }

    #[test]
    fn the_test_of_a_diff_has_its_added_lines() {
        let page = "<!-- tested by: a -->\n```diff\n-old\n+new\n same\n```\n";
        assert_eq!(kinds(page), [Kind::TestedBy { path: "a".into(), text: "new\n".into() }]);
    }

    #[test]
    fn generated_parts_are_left_out() {
        let page = "<!-- generated: x -->\n```sh\na\n```\n<!-- end -->\n```sh\n```\n";
        assert_eq!(parse(page).map(|blocks| blocks[0].line), Ok(6));
    }

    #[test]
    fn what_is_incomplete_is_named() {
        for page in [
            "<!-- run: a.py -->\n```\n```\n",
            "<!-- run: a.py: b -->\n\ntext\n```\n```\n",
            "```\ntext\n",
        ] {
            assert!(parse(page).is_err(), "{page}");
        }
    }
}
