//! External merge sort of key-value records, for indexes that do not fit in memory. All functions block.

use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    fs::File,
    io::{self, BufReader, BufWriter, Seek},
    path::{Path, PathBuf},
};

use crate::records::{read_record, write_record};

/// Spilled runs at which they are merged into one. Bounds the open files and their buffers.
const RUNS_MAX: usize = 64;

/// Memory of a record beyond its bytes: two vectors, their allocations, and slack in the list.
const RECORD_OVERHEAD_BYTES: usize = 128;

/// Key and value.
type Record = (Vec<u8>, Vec<u8>);

/// Collects records in any order.
pub(crate) struct Sorter {
    directory: PathBuf,
    bytes_max: usize,
    buffer: Vec<Record>,
    buffer_bytes: usize,
    runs: Vec<Run>,
}

/// A sorted sequence of records.
enum Run {
    Memory(std::vec::IntoIter<Record>),
    File { reader: BufReader<File>, remaining: u64 },
}

/// Records in ascending order.
pub(crate) struct Sorted {
    runs: Vec<Run>,
    /// The next record of each run, with the run's number.
    firsts: BinaryHeap<Reverse<(Record, usize)>>,
}

/// A key and all its distinct values, in ascending order.
pub(crate) type Group = (Vec<u8>, Vec<Vec<u8>>);

impl Sorter {
    /// A sorter that spills to `directory` whenever it holds more than `bytes_max`.
    pub(crate) fn new(directory: &Path, bytes_max: usize) -> Self {
        Self { directory: directory.to_owned(), bytes_max, buffer: Vec::new(), buffer_bytes: 0, runs: Vec::new() }
    }

    pub(crate) fn push(&mut self, key: Vec<u8>, value: Vec<u8>) -> io::Result<()> {
        self.buffer_bytes += key.capacity() + value.capacity() + RECORD_OVERHEAD_BYTES;
        self.buffer.push((key, value));
        if self.buffer_bytes <= self.bytes_max {
            return Ok(());
        }
        let mut runs = vec![self.take_buffer()];
        if self.runs.len() >= RUNS_MAX {
            runs.append(&mut self.runs);
        }
        let run = Sorted::merge(runs)?.spill(&self.directory)?;
        self.runs.push(run);
        Ok(())
    }

    pub(crate) fn finish(mut self) -> io::Result<Sorted> {
        let last = self.take_buffer();
        self.runs.push(last);
        Sorted::merge(self.runs)
    }

    fn take_buffer(&mut self) -> Run {
        self.buffer_bytes = 0;
        self.buffer.sort_unstable();
        Run::Memory(std::mem::take(&mut self.buffer).into_iter())
    }
}

impl Run {
    fn next(&mut self) -> io::Result<Option<Record>> {
        match self {
            Self::Memory(records) => Ok(records.next()),
            Self::File { remaining: 0, .. } => Ok(None),
            Self::File { reader, remaining } => {
                *remaining -= 1;
                Ok(Some((read_record(reader)?, read_record(reader)?)))
            }
        }
    }
}

impl Sorted {
    pub(crate) fn next_group(&mut self) -> io::Result<Option<Group>> {
        let Some((key, value)) = self.next()? else { return Ok(None) };
        let mut values = vec![value];
        while self.firsts.peek().is_some_and(|Reverse(((next, _), _))| *next == key) {
            let value = self.next()?.map(|(_, value)| value).filter(|value| values.last() != Some(value));
            values.extend(value);
        }
        Ok(Some((key, values)))
    }

    fn merge(mut runs: Vec<Run>) -> io::Result<Self> {
        let mut firsts = BinaryHeap::new();
        for (number, run) in runs.iter_mut().enumerate() {
            firsts.extend(run.next()?.map(|record| Reverse((record, number))));
        }
        Ok(Self { runs, firsts })
    }

    fn next(&mut self) -> io::Result<Option<Record>> {
        let Some(Reverse((record, number))) = self.firsts.pop() else { return Ok(None) };
        self.firsts.extend(self.runs[number].next()?.map(|next| Reverse((next, number))));
        Ok(Some(record))
    }

    fn spill(mut self, directory: &Path) -> io::Result<Run> {
        let (mut writer, mut remaining) = (BufWriter::new(tempfile::tempfile_in(directory)?), 0);
        while let Some((key, value)) = self.next()? {
            write_record(&mut writer, &key)?;
            write_record(&mut writer, &value)?;
            remaining += 1;
        }
        let mut file = writer.into_inner()?;
        file.rewind()?;
        Ok(Run::File { reader: BufReader::new(file), remaining })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::{collection::vec, prelude::*};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn groups_equal_those_of_a_map(
            records in vec((vec(0..3u8, 0..3), vec(0..3u8, 0..3)), 0..200),
            bytes_max in 0..600usize,
        ) {
            let mut sorter = Sorter::new(&std::env::temp_dir(), bytes_max);
            let mut expected: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for (key, value) in records {
                expected.entry(key.clone()).or_default().insert(value.clone());
                sorter.push(key, value).unwrap();
                prop_assert!(sorter.runs.len() <= RUNS_MAX);
            }
            let mut sorted = sorter.finish().unwrap();
            for (key, values) in expected {
                prop_assert_eq!(sorted.next_group().unwrap(), Some((key, values.into_iter().collect())));
            }
            prop_assert_eq!(sorted.next_group().unwrap(), None);
        }
    }
}
