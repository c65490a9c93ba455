//! Text tables and human-readable sizes.

use std::fmt::{Display, Write};

use anstyle::Style;
use unicode_width::UnicodeWidthStr;

/// Alignment of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Align {
    /// For words.
    Left,
    /// For numbers.
    Right,
}

/// Text and style of a cell.
pub(crate) type Cell = (String, Style);

/// Renders rows under headings, each on one line, with two spaces between columns and no padding after the last.
pub(crate) fn render(headings: &[(&str, Align)], rows: &[Vec<Cell>], heading: Style) -> String {
    let heading_row = headings.iter().map(|(head, _)| ((*head).to_owned(), heading)).collect();
    let flattened = |row: &Vec<Cell>| Vec::from_iter(row.iter().map(|(text, style)| (one_line(text), *style)));
    let all: Vec<Vec<Cell>> = std::iter::once(heading_row).chain(rows.iter().map(flattened)).collect();
    let width_of = |column: usize| all.iter().map(|row| row[column].0.width()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..headings.len()).map(width_of).collect();
    let mut out = String::new();
    for row in &all {
        for (column, (text, style)) in row.iter().enumerate() {
            let pad = " ".repeat(widths[column] - text.width());
            let last = column + 1 == headings.len();
            let gap = if column == 0 { "" } else { "  " };
            let written = match headings[column].1 {
                Align::Right => write!(out, "{gap}{pad}{style}{text}{style:#}"),
                Align::Left if last => write!(out, "{gap}{style}{text}{style:#}"),
                Align::Left => write!(out, "{gap}{style}{text}{style:#}{pad}"),
            };
            written.expect("writing to a String does not fail");
        }
        out.push('\n');
    }
    out
}

/// Joins the lines of `text` with spaces. The errors of queries have several.
fn one_line(text: &str) -> String {
    Vec::from_iter(text.split(['\r', '\n']).filter(|line| !line.is_empty())).join(" ")
}

/// Formats a count with its noun, like `1 line` or `2 entries`.
pub(crate) fn counted(count: impl Display, noun: &str) -> String {
    match (count.to_string(), noun.strip_suffix("ry")) {
        (one, _) if one == "1" => format!("1 {noun}"),
        (count, Some(stem)) => format!("{count} {stem}ries"),
        (count, None) => format!("{count} {noun}s"),
    }
}

/// Formats a size like `1.5 MB`, in decimal units as in the server's messages.
pub(crate) fn bytes(count: u64) -> String {
    const UNITS: [&str; 6] = ["kB", "MB", "GB", "TB", "PB", "EB"];
    if count < 1000 {
        return format!("{count} B");
    }
    let mut value = count as f64 / 1000.0;
    let mut unit = 0;
    // 999.95 would be printed as 1000.0.
    while value >= 999.95 && unit + 1 < UNITS.len() {
        value /= 1000.0;
        unit += 1;
    }
    format!("{value:.1} {}", UNITS[unit])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up() {
        let plain = |text: &str| (text.to_owned(), Style::new());
        let headings = [("NAME", Align::Left), ("ROWS", Align::Right), ("NOTE", Align::Left)];
        let rows = [vec![plain("ingester-0"), plain("7"), plain("")], vec![plain("ü결제"), plain("12345"), plain("x")]];
        let text = render(&headings, &rows, Style::new());
        assert_eq!(text, "NAME         ROWS  NOTE\ningester-0      7  \nü결제       12345  x\n");
        assert_eq!(render(&headings, &[], Style::new()), "NAME  ROWS  NOTE\n");
    }

    #[test]
    fn no_line_break_leaves_its_row() {
        let headings = [("ERROR", Align::Left), ("NOTE", Align::Left)];
        for end in ["\n", "\r\n", "\r", "\n\n"] {
            for text in [format!("a  b{end}c"), format!("{end}a  b{end}c{end}")] {
                let rows = [vec![(text, Style::new()); 2]];
                assert_eq!(render(&headings, &rows, Style::new()), "ERROR   NOTE\na  b c  a  b c\n", "{rows:?}");
            }
        }
    }

    #[test]
    fn amounts() {
        let cases = [
            (0, "0 B"),
            (999, "999 B"),
            (1000, "1.0 kB"),
            (999_949, "999.9 kB"),
            (999_950, "1.0 MB"),
            (1_500_000, "1.5 MB"),
            (u64::MAX, "18.4 EB"),
        ];
        for (count, text) in cases {
            assert_eq!(bytes(count), text);
        }
    }
}
