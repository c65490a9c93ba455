//! The progress of a tail: where to resume it, and which lines the server may then send again.

use std::{
    collections::{HashMap, VecDeque},
    hash::{BuildHasher, RandomState},
};

use crate::paging::Line;

/// Number of lines that are remembered even before the cursor, since a slow replica or a retried push can repeat them.
const RECENT_MIN: usize = 10_000;

/// Maximum number of remembered lines. A server moves the cursor, or ends the tail, before it has sent as many.
const RECENT_MAX: usize = 2_000_000;

/// Progress of the tail.
pub(super) struct Position {
    from: i64,
    /// The newest timestamp printed.
    newest: Option<i64>,
    /// The cursor of the last message. Loki sends none.
    cursor: Option<String>,
    printed: u64,
    hasher: RandomState,
    /// Hashes of the last printed lines, each after an upper bound of its arrival number.
    recent: VecDeque<(u64, u64)>,
    /// Lines of earlier connections that this one may repeat, counted by hash.
    repeats: HashMap<u64, u32>,
}

impl Position {
    pub(super) fn new(from: i64) -> Self {
        let hasher = RandomState::new();
        Self { from, newest: None, cursor: None, printed: 0, hasher, recent: VecDeque::new(), repeats: HashMap::new() }
    }

    pub(super) fn printed(&self) -> u64 {
        self.printed
    }

    /// The timestamp at which a server without cursors resumes.
    pub(super) fn start(&self) -> i64 {
        self.newest.unwrap_or(self.from)
    }

    /// The cursor at which to resume, or `None` before the first message.
    pub(super) fn cursor(&self) -> Option<String> {
        // When Skald replaces Loki, a server with cursors follows one without.
        self.cursor.clone().or_else(|| self.newest.map(|newest| format!("0_{newest}_0")))
    }

    pub(super) fn reconnected(&mut self) {
        self.repeats.clear();
        for &(_, hash) in &self.recent {
            *self.repeats.entry(hash).or_default() += 1;
        }
    }

    /// Takes the lines and the cursor of a message. Returns the lines to print, oldest first.
    pub(super) fn accept(&mut self, mut lines: Vec<Line>, cursor: Option<String>) -> Vec<Line> {
        let (from_arrival, sent_arrival) = cursor.as_deref().and_then(arrivals).unwrap_or((u64::MAX, 0));
        self.cursor = cursor;
        lines.sort_by_key(|line| line.timestamp);
        lines.retain(|line| self.remember(line, sent_arrival));
        self.newest = self.newest.max(lines.last().map(|line| line.timestamp));
        self.printed += lines.len() as u64;
        while self.recent.len() > RECENT_MAX || (self.recent.len() > RECENT_MIN && self.recent[0].0 < from_arrival) {
            self.recent.pop_front();
        }
        lines
    }

    /// Returns false if `line` is a repeat.
    fn remember(&mut self, line: &Line, arrival_max: u64) -> bool {
        let hash = self.hasher.hash_one((line.timestamp, &line.labels, &line.line));
        if let Some(count @ 1..) = self.repeats.get_mut(&hash) {
            *count -= 1;
            return false;
        }
        self.recent.push_back((arrival_max, hash));
        true
    }
}

/// Returns the first and last number of a cursor: the lowest arrival number that the server would send again, and the
/// highest that it has sent.
fn arrivals(cursor: &str) -> Option<(u64, u64)> {
    let mut numbers = cursor.split('_');
    Some((numbers.next()?.parse().ok()?, numbers.next_back()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;

    fn lines(of: &[(i64, &str)]) -> Vec<Line> {
        let labels = Labels::from_pairs([("app", "x")]);
        of.iter().map(|&(timestamp, text)| Line { timestamp, labels: labels.clone(), line: text.to_owned() }).collect()
    }

    #[test]
    fn reconnections_repeat_nothing() {
        let mut position = Position::new(5);
        assert_eq!((position.start(), position.cursor()), (5, None));
        // A line repeated within one connection is not a duplicate.
        let first = lines(&[(8, "b"), (7, "a"), (8, "b")]);
        assert_eq!(position.accept(first, None), lines(&[(7, "a"), (8, "b"), (8, "b")]));
        position.accept(lines(&[(6, "late")]), None);
        assert_eq!((position.start(), position.cursor().as_deref()), (8, Some("0_8_0")));
        position.reconnected();
        assert_eq!(position.accept(lines(&[(6, "late"), (8, "b"), (8, "c")]), None), lines(&[(8, "c")]));
        assert_eq!(position.accept(lines(&[(8, "b"), (8, "b"), (9, "b")]), None), lines(&[(8, "b"), (9, "b")]));
        assert_eq!((position.start(), position.printed()), (9, 7));
    }

    #[test]
    fn lines_are_remembered_until_the_cursor_has_passed_them() {
        let many: Vec<_> = (0..RECENT_MIN as i64 + 5).map(|time| (time, "a")).collect();
        let mut position = Position::new(0);
        position.accept(lines(&many), Some("20_0_20".to_owned()));
        position.reconnected();
        assert_eq!(position.accept(lines(&many), Some("21_0_20".to_owned())), []);
        assert_eq!((position.recent.len(), position.cursor().as_deref()), (RECENT_MIN, Some("21_0_20")));
    }
}
