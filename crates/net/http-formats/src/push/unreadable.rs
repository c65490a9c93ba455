//! The unreadable entries of an otherwise valid body.

use std::fmt;

use super::PushBodyError;

/// Number of errors that a response describes. Further ones are only counted.
const ERRORS_MAX: usize = 10;

/// The entries that could not be read. Its `Display` output is for the client, and lists the first errors by path.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct UnreadableEntries {
    /// Number of entries. A part of the body that cannot be split into entries counts as one.
    pub entries: u64,
    /// Their size in the body, in bytes.
    pub bytes: u64,
    errors: Vec<String>,
    /// Number of errors beyond [`ERRORS_MAX`].
    more: u64,
}

/// A value that could not be read.
#[derive(Debug)]
pub(super) struct Unreadable {
    pub(super) error: PushBodyError,
    /// Its size in the body, in bytes.
    pub(super) bytes: usize,
}

impl UnreadableEntries {
    /// Records `entries` unreadable entries at the given path.
    pub(super) fn add(&mut self, entries: u64, path: impl FnOnce() -> String, unreadable: &Unreadable) {
        self.entries += entries;
        self.bytes += unreadable.bytes as u64;
        match self.errors.len() < ERRORS_MAX {
            true => self.errors.push(format!("{}: {}", path(), unreadable.error)),
            false => self.more += 1,
        }
    }

    /// Adds the unreadable entries of another part of the body.
    pub fn append(&mut self, other: Self) {
        self.entries += other.entries;
        self.bytes += other.bytes;
        self.more += other.more;
        let room = ERRORS_MAX - self.errors.len();
        self.more += other.errors.len().saturating_sub(room) as u64;
        self.errors.extend(other.errors.into_iter().take(room));
    }

    /// Whether all entries were readable.
    pub fn is_empty(&self) -> bool {
        self.errors.is_empty()
    }
}

impl fmt::Display for UnreadableEntries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.errors.join("\n"))?;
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
    fn excess_errors_are_counted() {
        let mut all = UnreadableEntries::default();
        for stream in 0..4 {
            let mut unread = UnreadableEntries::default();
            for entry in 0..3 {
                let unreadable = Unreadable { error: PushBodyError::invalid("odd"), bytes: 5 };
                unread.add(2, || format!("[{stream}][{entry}]"), &unreadable);
            }
            all.append(unread);
        }
        assert_eq!((all.entries, all.bytes), (24, 60));
        let text = all.to_string();
        assert!(text.starts_with("[0][0]: odd\n[0][1]: odd\n"), "{text}");
        assert!(text.ends_with("[3][0]: odd\nand 2 more that cannot be read"), "{text}");
    }
}
