//! Tables for a terminal.

/// Formats `lines` as a table with aligned columns, omitting cells that have no header. Calls
/// `cells` twice per line instead of storing the result, because there may be a million lines.
pub(crate) fn table<const COUNT: usize, T>(
    header: &[&str],
    lines: &[T],
    cells: impl Fn(&T) -> [String; COUNT],
) -> String {
    let mut widths: Vec<_> = header.iter().map(|title| title.len()).collect();
    for line in lines {
        for (width, cell) in widths.iter_mut().zip(cells(line)) {
            *width = cell.chars().count().max(*width);
        }
    }
    let mut text = String::new();
    push_row(&mut text, header, &widths);
    lines.iter().for_each(|line| push_row(&mut text, &cells(line), &widths));
    text
}

fn push_row(text: &mut String, cells: &[impl AsRef<str>], widths: &[usize]) {
    for (cell, width) in cells.iter().zip(widths) {
        *text += &format!("{:width$}  ", cell.as_ref());
    }
    text.truncate(text.trim_end_matches(' ').len());
    text.push('\n');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_longest_cell() {
        let lines = [("a", 10_000), ("longer", 5)];
        let cells = |(name, number): &(&str, u32)| [(*name).to_owned(), number.to_string()];
        let text = "X       Y\na       10000\nlonger  5\n";
        assert_eq!(table(&["X", "Y"], &lines, cells), text);
    }
}
