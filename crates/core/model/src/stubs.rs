//! Stubs: rows without their content that can still be deduplicated. They are sent to callers that only count.

use crate::{LineColumn, MetadataColumns, Rows};

/// Bytes of a stub: the hash of the row, the bytes of its line and those of its metadata values.
const STUB_BYTES: usize = 16;

impl Rows {
    /// Replaces each line with a stub: the row's hash and its sizes. Duplicates have the same stub on every replica.
    /// Metadata is kept only if `metadata` is set.
    pub fn stubs(&self, metadata: bool) -> Self {
        let mut bytes = Vec::with_capacity(self.len() * STUB_BYTES);
        for i in 0..self.len() {
            let line = self.lines.get(i).len() as u32;
            let values: usize = self.metadata.row(i).map(|(_, value)| value.len()).sum();
            bytes.extend_from_slice(&self.row_hash(i).to_le_bytes());
            bytes.extend_from_slice(&line.to_le_bytes());
            bytes.extend_from_slice(&(values as u32).to_le_bytes());
        }
        let ends = (1..=self.len()).map(|i| (i * STUB_BYTES) as u32).collect();
        Self {
            runs: self.runs.clone(),
            timestamps: self.timestamps.clone(),
            arrivals: self.arrivals.clone(),
            lines: LineColumn::new(bytes.into(), ends).expect("every stub has the same length"),
            metadata: if metadata { self.metadata.clone() } else { MetadataColumns::default() },
        }
    }

    /// Replaces stubs with zero-filled lines of the original lengths.
    pub fn blank_lines(&self) -> Self {
        let mut end = 0u32;
        let ends: Vec<u32> = (0..self.len())
            .map(|i| {
                end = end.saturating_add(stub_size(self.lines.get(i), 8));
                end
            })
            .collect();
        let lines = LineColumn::new(vec![0; end as usize].into(), ends).expect("the last end is the buffer's");
        Self { lines, ..self.clone() }
    }

    /// Returns the line bytes and metadata value bytes of the rows that these stubs represent.
    pub fn stubbed_bytes(&self) -> (u64, u64) {
        let size = |stub: &[u8], at: usize| u64::from(stub_size(stub, at));
        (0..self.len())
            .map(|i| self.lines.get(i))
            .fold((0, 0), |(lines, values), stub| (lines + size(stub, 8), values + size(stub, 12)))
    }
}

/// Reads the size at offset `at` of a stub; 0 if the stub is too short.
fn stub_size(stub: &[u8], at: usize) -> u32 {
    stub.get(at..at + 4).and_then(|b| b.try_into().ok()).map_or(0, u32::from_le_bytes)
}

#[cfg(test)]
mod tests {
    use crate::{Labels, Rows, RowsBuilder, Timestamp};

    fn rows(lines: &[(&str, Option<&str>)]) -> Rows {
        let mut builder = RowsBuilder::new();
        for (line, trace) in lines {
            let metadata = trace.map(|t| ("trace", t.as_bytes()));
            builder.push(&Labels::from_pairs([("app", "a")]), Timestamp(7), 1, line.as_bytes(), metadata);
        }
        builder.finish()
    }

    #[test]
    fn only_duplicates_share_a_stub() {
        let all = rows(&[("x", None), ("y", None), ("x", Some("1")), ("x", Some("2"))]);
        let stubs = all.stubs(false);
        for i in 0..all.len() {
            let copy = all.slice(i..i + 1).stubs(false);
            assert!((0..all.len()).all(|j| copy.same_row(0, &stubs, j) == (i == j)), "{i}");
        }
        assert_eq!(stubs.stubbed_bytes(), (4, 2));
        let lengths: Vec<usize> = stubs.blank_lines().lines.iter().map(<[u8]>::len).collect();
        assert_eq!(lengths, [1, 1, 1, 1]);
        assert_eq!(stubs.metadata.columns().len(), 0);
        assert_eq!(all.stubs(true).metadata.row(2).collect::<Vec<_>>(), [("trace", &b"1"[..])]);
        // Stubs travel as rows do.
        let decoded = Rows::decode(&stubs.encode()).expect("rows");
        assert!((0..all.len()).all(|i| decoded.same_row(i, &stubs, i)) && decoded.key(0).timestamp == 7);
        assert_eq!(Rows::default().stubs(true).stubbed_bytes(), (0, 0));
    }
}
