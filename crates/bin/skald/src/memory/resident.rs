//! Resident memory of the process, as the kernel counts it.

use std::{fs::File, os::unix::fs::FileExt};

/// `/proc/self/statm`, kept open because it is read a hundred times a second.
pub(super) struct Resident(Option<File>);

impl Resident {
    pub(super) fn open() -> Self {
        Self(File::open("/proc/self/statm").ok())
    }

    /// Resident bytes without file-backed pages, which the kernel can drop. `None` if unavailable.
    pub(super) fn bytes(&self) -> Option<u64> {
        let mut text = [0; 128];
        let len = self.0.as_ref()?.read_at(&mut text, 0).ok()?;
        let mut pages = std::str::from_utf8(&text[..len]).ok()?.split_whitespace().map(str::parse::<u64>);
        let (resident, of_files) = (pages.nth(1)?.ok()?, pages.next()?.ok()?);
        Some(resident.saturating_sub(of_files) * rustix::param::page_size() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_pages_are_counted() {
        let resident = Resident::open();
        let before = resident.bytes().unwrap();
        let filled = vec![1u8; 64 << 20];
        let after = resident.bytes().unwrap();
        assert!(after > before + (48 << 20), "{before} {after} {}", filled.len());
    }
}
