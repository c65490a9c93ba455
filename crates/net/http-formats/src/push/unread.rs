//! The unreadable entries of an otherwise valid body.

use std::fmt;

use super::PushBodyError;

/// Number of errors that a response describes. Further ones are only counted.
const FAULTS_MAX: usize = 10;

/// The entries that could not be read. Its `Display` output is for the client, and lists the first errors by path.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Unread {
    /// Number of entries. A part of the body that cannot be split into entries counts as one.
    pub entries: u64,
    /// Their size in the body, in bytes.
    pub bytes: u64,
    faults: Vec<String>,
    /// Number of errors beyond [`FAULTS_MAX`].
    more: u64,
}

/// A value that could not be read.
#[derive(Debug)]
pub(super) struct Lost {
    pub(super) error: PushBodyError,
    /// Its size in the body, in bytes.
    pub(super) bytes: usize,
}

impl Unread {
    /// The rejection reason, as a label for metrics and logs.
    pub const REASON: &'static str = "unreadable_entry";

    /// Records `entries` unreadable entries at the given path.
    pub(super) fn add(&mut self, entries: u64, place: impl FnOnce() -> String, lost: &Lost) {
        self.entries += entries;
        self.bytes += lost.bytes as u64;
        match self.faults.len() < FAULTS_MAX {
            true => self.faults.push(format!("{}: {}", place(), lost.error)),
            false => self.more += 1,
        }
    }

    /// Adds the unreadable entries of another part of the body.
    pub(super) fn append(&mut self, other: Self) {
        self.entries += other.entries;
        self.bytes += other.bytes;
        self.more += other.more;
        let room = FAULTS_MAX - self.faults.len();
        self.more += other.faults.len().saturating_sub(room) as u64;
        self.faults.extend(other.faults.into_iter().take(room));
    }

    /// Whether all entries were readable.
    pub fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }
}

impl fmt::Display for Unread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.faults.join("\n"))?;
        match self.more {
            0 => Ok(()),
            more => write!(f, "\nand {more} more that cannot be read"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_faults_are_counted() {
        let mut all = Unread::default();
        for stream in 0..4 {
            let mut unread = Unread::default();
            for entry in 0..3 {
                let lost = Lost { error: PushBodyError::invalid("odd"), bytes: 5 };
                unread.add(2, || format!("[{stream}][{entry}]"), &lost);
            }
            all.append(unread);
        }
        assert_eq!((all.entries, all.bytes), (24, 60));
        let text = all.to_string();
        assert!(text.starts_with("[0][0]: odd\n[0][1]: odd\n"), "{text}");
        assert!(text.ends_with("[3][0]: odd\nand 2 more that cannot be read"), "{text}");
    }
}
