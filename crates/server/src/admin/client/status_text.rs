//! Reads a server's status. It is kept as text, so that lines from other versions pass through.

/// A server's status, as `name value` lines.
#[derive(Clone, Default)]
pub(crate) struct StatusText(String);

impl StatusText {
    /// Returns `None` if the answer is not a status.
    pub(crate) fn parse(answer: String) -> Option<Self> {
        Self::begins(&answer).then_some(Self(answer))
    }

    /// Whether this text is the beginning of a status.
    pub(crate) fn begins(text: &str) -> bool {
        text.starts_with("mode ")
    }

    /// The name and value of every line, in order.
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.lines().filter_map(|line| line.split_once(' '))
    }

    /// The value of the first line with this name.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.fields().find_map(|(found, value)| (found == name).then_some(value))
    }

    /// Whether the first line with this name has the value `true`.
    pub(crate) fn is(&self, name: &str) -> bool {
        self.value(name) == Some("true")
    }

    pub(crate) fn into_text(self) -> String {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_with_a_name_wins() {
        let text = "mode single\nready_soon true\nready false\nfault a b\nready true\nunknown\n";
        let status = StatusText::parse(text.into()).expect("a status");
        assert!(status.is("ready_soon"));
        assert!(!status.is("ready"));
        assert_eq!(status.value("fault"), Some("a b"));
        assert_eq!(status.value("role"), None);
        assert_eq!(status.into_text(), text);
    }

    #[test]
    fn other_answers_are_not_a_status() {
        for answer in ["", "end\n", "ready true\nmode single\n"] {
            assert!(StatusText::parse(answer.into()).is_none(), "{answer}");
        }
    }
}
