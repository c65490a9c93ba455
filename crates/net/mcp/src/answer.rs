//! The text of an answer. It is bounded, and says what was left out.

/// About 4000 tokens.
const ANSWER_BYTES_MAX: usize = 16_000;
const TEXT_BYTES_MAX: usize = 1000;

/// Rows of text, followed by notes.
#[derive(Default)]
pub(crate) struct Answer {
    rows: Vec<String>,
    pub(crate) notes: Vec<String>,
}

impl Answer {
    /// Takes as many of `rows` as `limit` and the size of an answer allow.
    pub(crate) fn of(rows: impl IntoIterator<Item = String>, limit: usize) -> Self {
        let mut answer = Self::default();
        let mut bytes = 0;
        for row in rows {
            bytes += row.len() + 1;
            let shown = answer.rows.len();
            if shown == limit || bytes > ANSWER_BYTES_MAX {
                let cause = if shown == limit { "the limit" } else { "the size of an answer" };
                answer.notes.push(format!("cut by {cause} after {shown} results: there are more"));
                break;
            }
            answer.rows.push(row);
        }
        answer
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Returns whether a row shows a series with the label `name`.
    pub(crate) fn has_label(&self, name: &str) -> bool {
        let forms = [format!("{{{name}=\""), format!(", {name}=\"")];
        self.rows.iter().any(|row| forms.iter().any(|form| row.contains(form)))
    }

    pub(crate) fn into_text(mut self) -> String {
        if self.rows.is_empty() {
            self.rows.push("No results.".to_owned());
        }
        self.rows.extend(self.notes.iter().map(|note| format!("[{}]", shorten(note))));
        self.rows.join("\n")
    }
}

/// Returns the start of `text` as one line, so that no log line can pass for a row or a note.
pub(crate) fn shorten(text: &str) -> String {
    let (kept, rest) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX));
    let kept = kept.replace('\n', "\\n").replace('\r', "\\r");
    if rest.is_empty() { kept } else { format!("{kept}[cut: {} more bytes]", rest.len()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cut_is_named() {
        for (row, count, limit, end) in [
            ("a".to_owned(), 0, 2, "No results."),
            ("a\nb".to_owned(), 2, 2, "a\\nb\na\\nb"),
            ("a".to_owned(), 3, 2, "a\n[cut by the limit after 2 results: there are more]"),
            ("a".repeat(999), 17, 200, "a\n[cut by the size of an answer after 16 results: there are more]"),
            ("€".repeat(334), 1, 1, "€[cut: 3 more bytes]"),
        ] {
            let text = Answer::of(vec![shorten(&row); count], limit).into_text();
            assert!(text.ends_with(end), "{text}");
        }
    }
}
