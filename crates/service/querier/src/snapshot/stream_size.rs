//! The size of a stream, from sources that may duplicate each other.

use std::collections::BTreeMap;

/// Rows and bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

impl Size {
    fn add(&mut self, other: Self) {
        self.rows += other.rows;
        self.bytes += other.bytes;
    }
}

/// Sizes of one stream.
#[derive(Default)]
pub(super) struct Usage {
    /// Folded rows, which have no duplicates.
    folded: Size,
    /// Unfolded rows by replica (a writer's log or an ingester).
    replicas: BTreeMap<String, Size>,
}

impl Usage {
    /// Adds rows of `replica`, which is `None` for rows without duplicates.
    pub(super) fn add(&mut self, replica: Option<&str>, size: Size) {
        match replica {
            Some(replica) => self.replicas.entry(replica.to_owned()).or_default().add(size),
            None => self.folded.add(size),
        }
    }

    /// Adds the rows of another stream that is listed under the same labels.
    pub(super) fn merge(&mut self, other: Self) {
        self.folded.add(other.folded);
        other.replicas.into_iter().for_each(|(replica, size)| self.add(Some(&replica), size));
    }

    pub(super) fn total(&self) -> Size {
        let fullest = self.replicas.values().max_by_key(|size| size.rows).copied().unwrap_or_default();
        let mut total = self.folded;
        total.add(fullest);
        total
    }
}

/// Returns the part of `size` in `from..to`, assuming an even spread over `min..=max`. It has at least one row.
pub(super) fn share(size: Size, min: i64, max: i64, from: i64, to: i64) -> Size {
    if from <= min && max < to {
        return size;
    }
    let whole = (i128::from(max) - i128::from(min) + 1) as f64;
    let part = (i128::from(max.min(to - 1)) - i128::from(min.max(from)) + 1) as f64;
    let rows = (size.rows as f64 * part / whole).round() as u64;
    let bytes = (size.bytes as f64 * part / whole).round() as u64;
    Size { rows: rows.max(1), bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_count_once() {
        let size = |rows| Size { rows, bytes: rows * 10 };
        let replicas = BTreeMap::from([("a".to_owned(), size(5)), ("b".to_owned(), size(7))]);
        assert_eq!(Usage { folded: size(3), replicas }.total(), size(10));
    }

    #[test]
    fn shares_of_a_stream() {
        // (min, max, from, to) → rows of 100
        let table = [
            ((0, 99, 0, 100), 100),
            ((0, 99, -5, 500), 100),
            ((0, 99, 50, 100), 50),
            ((0, 99, 99, 200), 1),
            ((0, 99, 0, 1), 1),
            ((0, 0, 0, 1), 100),
        ];
        for ((min, max, from, to), rows) in table {
            let whole = Size { rows: 100, bytes: 1000 };
            let expect = Size { rows, bytes: rows * 10 };
            assert_eq!(share(whole, min, max, from, to), expect, "{min} {max} {from} {to}");
        }
    }
}
