//! Sorts the rows of a page by shape, and chooses the shapes that get columns.

use skald_model::ColumnBuilder;

use super::{
    detail::Detail,
    formats::{FORMATS_MAX, Formats},
    layout::family,
};
use crate::columns::{
    SHAPES_MAX,
    matcher::Matcher,
    parse::{Found, Kind, parse_in, write_shape},
    shapes::{SectionShapes, Shapes},
};

/// Number of recently used shapes that a line is matched against before it is parsed.
const RECENT: usize = 4;
/// Longer lines, and lines with more values, are kept whole.
const LINE_BYTES_MAX: usize = 64 << 10;
const VALUES_MAX: usize = 512;
/// Number of the most frequent plain-text shapes that count as structured.
const TEXT_SHAPES: usize = FORMATS_MAX;

/// The rows of one shape, and the byte ranges of their values, row by row.
#[derive(Debug)]
pub(super) struct Members {
    matcher: Matcher,
    /// In plain text, the first word of one program is a time and that of another an address. They share no column.
    family: u64,
    pub(super) rows: Vec<u32>,
    values: Vec<(u32, u32)>,
}

impl Members {
    /// Returns the byte ranges of the values in `slot`, row by row.
    pub(super) fn slot(&self, slot: usize) -> impl Iterator<Item = &(u32, u32)> {
        assert!(self.values.len().is_multiple_of(self.rows.len()), "every row fills every slot of its shape");
        self.values.chunks_exact(self.values.len() / self.rows.len()).map(move |values| &values[slot])
    }
}

/// The numbers of a shape that gets columns.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeptShape {
    /// Its number in [`RowsByShape`].
    pub(super) in_page: usize,
    /// Its number in [`SectionShapes`].
    pub(super) in_section: usize,
}

/// The rows of a page, by shape. Reuses its buffers between pages.
#[derive(Debug, Default)]
pub(super) struct RowsByShape {
    /// The shapes of the page. `members` has the rows of each.
    pub(super) shapes: Shapes,
    pub(super) members: Vec<Members>,
    /// Rows that are kept as whole lines, ascending.
    pub(super) whole: Vec<u32>,
    /// The formats of the page, if its plain text needs them, and the shape of each that a line has had.
    formats: Option<Formats>,
    format_shapes: Vec<Option<usize>>,
    /// Buffers for the values and the shape of one line.
    found: Vec<Found>,
    written: Vec<u8>,
}

impl RowsByShape {
    /// Finds the shape and the values of every line. With `formats`, plain text that has none of them is kept whole.
    pub(super) fn sort(&mut self, lines: &ColumnBuilder, formats: Option<Formats>) {
        self.formats = formats;
        self.sort_in(&Detail::Full, lines);
        if let Some(detail) = Detail::reduced(&self.shapes, lines.ends.len()) {
            self.sort_in(&detail, lines);
        }
    }

    fn sort_in(&mut self, detail: &Detail, lines: &ColumnBuilder) {
        self.shapes.clear();
        self.members.clear();
        self.whole.clear();
        self.format_shapes = vec![None; FORMATS_MAX];
        // One test of the whole page usually saves validating each line.
        let is_ascii = lines.bytes.is_ascii();
        let mut recent = [usize::MAX; RECENT];
        for row in 0..lines.ends.len() {
            let start = start(lines, row);
            let end = lines.ends[row] as usize;
            let line = &lines.bytes[start..end];
            // A shape marks its slots with a byte that only invalid UTF-8 can contain.
            let fits = !line.is_empty() && line.len() <= LINE_BYTES_MAX && (is_ascii || str::from_utf8(line).is_ok());
            let shape = if fits { self.shape_of(detail, line, start as u32, &mut recent) } else { None };
            match shape {
                Some(shape) => self.members[shape].rows.push(row as u32),
                None => self.whole.push(row as u32),
            }
        }
    }

    /// Finds the shape of `line`, which begins at offset `start`, and adds the line's values to that shape.
    fn shape_of(&mut self, detail: &Detail, line: &[u8], start: u32, recent: &mut [usize; RECENT]) -> Option<usize> {
        if let Some(formats) = &self.formats
            && !line.starts_with(b"{")
            && let Some(format) = formats.find(line, &mut self.found)
        {
            let number = self.format_shapes[format].or_else(|| self.add_shape(Kind::Text, line))?;
            self.format_shapes[format] = Some(number);
            self.add_values(number, start);
            return Some(number);
        }
        // Neighbouring lines mostly share a few shapes, and matching is several times faster than parsing.
        for rank in 0..RECENT {
            let number = recent[rank];
            if let Some(Members { matcher, values, .. }) = self.members.get_mut(number)
                && matcher.matches(line, start, values)
            {
                recent[..=rank].rotate_right(1);
                return Some(number);
            }
        }
        // The shape is new, or was not used recently. Only parsing can tell which.
        let kind = parse_in(detail, line, &mut self.found);
        if self.found.len() > VALUES_MAX || kind == Kind::Text && self.formats.is_some() {
            return None;
        }
        let number = self.add_shape(kind, line)?;
        self.add_values(number, start);
        recent.rotate_right(1);
        recent[0] = number;
        Some(number)
    }

    /// Returns the number of the shape that `line` has without the values just found, and adds it if it is new.
    fn add_shape(&mut self, kind: Kind, line: &[u8]) -> Option<usize> {
        write_shape(kind, line, &self.found, &mut self.written);
        if self.shapes.len() == SHAPES_MAX {
            return None;
        }
        let (number, is_new) = self.shapes.number(&self.written)?;
        if is_new {
            assert_eq!(number, self.members.len(), "shapes and their members have the same numbers");
            let matcher = Matcher::new(&self.shapes.get(number)?);
            let family = if kind == Kind::Text { family(line) } else { 0 };
            self.members.push(Members { matcher, family, rows: Vec::new(), values: Vec::new() });
        }
        Some(number)
    }

    /// Adds the values just found, in the line at offset `start`, to a shape.
    fn add_values(&mut self, shape: usize, start: u32) {
        let values = self.found.iter().map(|value| (value.start as u32 + start, value.end as u32 + start));
        self.members[shape].values.extend(values);
    }

    /// Returns whether nearly all `rows` are JSON, `logfmt`, or of a few other shapes.
    pub(super) fn is_structured(&self, rows: usize) -> bool {
        let mut structured = 0;
        let mut texts = Vec::new();
        for (number, members) in self.members.iter().enumerate() {
            match self.shapes.get(number).map(|shape| shape.kind) {
                Some(Kind::Json | Kind::Logfmt) => structured += members.rows.len(),
                _ => texts.push(members.rows.len()),
            }
        }
        texts.sort_unstable_by_key(|&rows| std::cmp::Reverse(rows));
        structured += texts.iter().take(TEXT_SHAPES).sum::<usize>();
        structured * 20 >= rows * 19
    }

    /// Returns the shapes that get columns, most frequent first, and adds them to `section`. Rows of other shapes
    /// become whole lines.
    pub(super) fn keep(&mut self, page_rows: usize, section: &mut SectionShapes) -> Vec<KeptShape> {
        // Frequent shapes get the low codes, and the room that the section has left.
        let mut order: Vec<usize> = (0..self.members.len()).collect();
        order.sort_by_key(|&shape| std::cmp::Reverse(self.members[shape].rows.len()));
        let mut kept = Vec::new();
        let mut kept_rows = 0;
        for in_page in order {
            let Members { rows, family, .. } = &self.members[in_page];
            let is_worth_it =
                self.shapes.get(in_page).is_some_and(|shape| rows.len() >= rows_min(shape.kind, page_rows));
            if is_worth_it && let Some(in_section) = section.intern(&self.shapes, in_page, *family) {
                kept.push(KeptShape { in_page, in_section });
                kept_rows += rows.len();
            } else {
                self.whole.extend_from_slice(rows);
            }
        }
        assert_eq!(kept_rows + self.whole.len(), page_rows, "every row has a kept shape or is whole");
        // Whole lines become a column, whose cells must be in row order.
        self.whole.sort_unstable();
        kept
    }

    /// Returns the number of cells in all columns, including that of the whole lines.
    pub(super) fn cell_count(&self, kept: &[KeptShape]) -> usize {
        let in_shapes: usize = kept.iter().map(|shape| self.members[shape.in_page].values.len()).sum();
        in_shapes + self.whole.len()
    }
}

/// Returns the number of rows that a shape needs to get columns, in a page of `page_rows`.
fn rows_min(kind: Kind, page_rows: usize) -> usize {
    match kind {
        // Structured shapes resemble each other, so a few lines are enough to pay for one.
        Kind::Json | Kind::Logfmt => 2,
        Kind::Text => 8.max(page_rows / 2000),
    }
}

fn start(lines: &ColumnBuilder, row: usize) -> usize {
    if row == 0 { 0 } else { lines.ends[row - 1] as usize }
}

pub(super) fn line(lines: &ColumnBuilder, row: usize) -> &[u8] {
    &lines.bytes[start(lines, row)..lines.ends[row] as usize]
}
