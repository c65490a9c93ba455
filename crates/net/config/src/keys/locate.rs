//! Finds the line number of a key.
//!
//! The YAML parser keeps no positions, so the text is scanned again by indentation. For flow style (`{a: {b: 1}}`),
//! the result is the line of the innermost key that starts a line, which is close enough for a reader.

use std::collections::HashMap;

use crate::steps;

/// An index of the line numbers of all keys in a text.
pub(crate) struct Lines<'a> {
    /// The number of each key, by its block's number and its name. The root is number 0.
    keys: HashMap<(usize, &'a str), usize>,
    /// The first line (1-based) of each key, by its number.
    first: Vec<usize>,
    /// Keys repeated within a block, as name, first line and line of the repetition.
    duplicates: Vec<(&'a str, usize, usize)>,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        let mut this = Self { keys: HashMap::new(), first: vec![0], duplicates: Vec::new() };
        // Indentation and number of the keys that enclose the current line.
        let mut stack: Vec<(usize, usize)> = Vec::new();
        for (i, line) in text.lines().enumerate() {
            steps::count(1);
            let mut content = line.trim_start();
            if content.is_empty() || content.starts_with('#') {
                continue;
            }
            let close = |stack: &mut Vec<(usize, usize)>, indent| {
                while stack.last().is_some_and(|(at, _)| *at >= indent) {
                    stack.pop();
                }
            };
            // Each list item is an unnamed block.
            while let Some(rest) = content.strip_prefix('-').filter(|rest| rest.is_empty() || rest.starts_with(' ')) {
                let indent = line.len() - content.len();
                close(&mut stack, indent);
                stack.push((indent, this.first.len()));
                this.first.push(i + 1);
                content = rest.trim_start();
            }
            let indent = line.len() - content.len();
            close(&mut stack, indent);
            let Some(key) = key_of(content) else { continue };
            let block = stack.last().map_or(0, |(_, number)| *number);
            let number = *this.keys.entry((block, key)).or_insert(this.first.len());
            if number == this.first.len() {
                this.first.push(i + 1);
            } else {
                this.duplicates.push((key, this.first[number], i + 1));
            }
            stack.push((indent, number));
        }
        this
    }

    /// The two lines on which `key` occurs within one block, if found.
    pub(crate) fn duplicate(&self, key: &str) -> Option<(usize, usize)> {
        self.duplicates.iter().find(|(name, ..)| *name == key).map(|(_, first, again)| (*first, *again))
    }

    /// The line (1-based) of the key at `path`, or of its deepest ancestor that was found. 0 if there is none.
    pub(crate) fn line_of(&self, path: &[String]) -> usize {
        let mut number = 0;
        for key in path {
            steps::count(1);
            match self.keys.get(&(number, key.as_str())) {
                Some(next) => number = *next,
                None => break,
            }
        }
        self.first[number]
    }
}

/// The key at the start of a line, without quotes.
fn key_of(content: &str) -> Option<&str> {
    let colon = content.find(": ").or_else(|| content.ends_with(':').then(|| content.len() - 1));
    let key = content[..colon.or_else(|| content.find(':'))?].trim_end();
    Some(key.trim_matches(|c| c == '"' || c == '\''))
}

#[cfg(test)]
mod tests {
    use super::Lines;

    #[test]
    fn lines() {
        let text =
            "# head\na: 1\nb:\n  c: 2\n\n  # note\n  d:\n    e: {f: 3}\ng:\n  c: 4\n  list:\n  - c: 9\n\"h\": 5\n";
        let lines = Lines::new(text);
        for (path, line) in [
            ("a", 2),
            ("b", 3),
            ("b.c", 4),
            ("b.d", 7),
            ("b.d.e", 8),
            ("b.d.e.f", 8),
            ("g.c", 10),
            ("h", 13),
            ("zzz", 0),
        ] {
            let path: Vec<String> = path.split('.').map(str::to_owned).collect();
            assert_eq!(lines.line_of(&path), line, "{path:?}");
        }
    }

    #[test]
    fn duplicate_keys() {
        let text = "a:\n  b: 1\nc:\n  - b: 1\n    d: 2\n  - b: 2\n    d: 3\ne:\n- b: 1\n- b: 2\na:\n  d: 4\n  b: 5\n";
        let lines = Lines::new(text);
        for (key, expect) in [("a", Some((1, 11))), ("b", Some((2, 13))), ("c", None), ("d", None)] {
            assert_eq!(lines.duplicate(key), expect, "{key}");
        }
    }
}
