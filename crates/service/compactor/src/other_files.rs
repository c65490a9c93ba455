//! The space that other programs have taken lately on the disk of a filesystem store. No I/O.
//!
//! A file that grows passes through every size at which removing lines would still free the disk. By the time that it
//! reaches the limit alone, all history would be gone. So only files that have stayed for a while may displace lines.

use std::{collections::VecDeque, time::Duration};

use crate::disk::DiskSpace;

/// Time after which other files count as lasting.
const LASTING_AFTER: Duration = Duration::from_hours(1);

/// Other files may grow by one part of the disk in this many at once. They include Skald's own WAL and caches.
const GROWTH_DIVISOR: u64 = 20;

/// Measurements beyond this number are not remembered.
const LOWS_MAX: usize = 4096;

/// The lowest sizes of other files: pairs of a time and a size that has not been undercut since. Both ascend.
#[derive(Debug, Default)]
pub(crate) struct OtherFiles(VecDeque<(Duration, u64)>);

impl OtherFiles {
    /// Notes that other files take `bytes` at the monotonic time `now`. Returns whether they have grown suddenly.
    pub(crate) fn have_grown(&mut self, bytes: u64, disk: DiskSpace, now: Duration) -> bool {
        let kept = self.0.partition_point(|(_, low)| *low < bytes);
        let since = self.0.get(kept).map_or(now, |(since, _)| *since);
        self.0.truncate(kept);
        if kept < LOWS_MAX {
            self.0.push_back((since, bytes));
        }
        while self.0.get(1).is_some_and(|(since, _)| *since + LASTING_AFTER <= now) {
            self.0.pop_front();
        }
        self.0.front().is_some_and(|(_, lasting)| bytes > lasting + disk.size_bytes / GROWTH_DIVISOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_sudden_until_it_has_lasted_an_hour() {
        // Minutes, percent of the disk, and whether that is sudden.
        let histories: [&[(u64, u64, bool)]; 4] = [
            &[(0, 10, false), (1, 14, false), (2, 18, true), (3, 60, true), (4, 10, false)],
            &[(0, 10, false), (500, 40, true), (559, 41, true), (560, 40, false)],
            &[(0, 10, false), (10, 40, true), (30, 10, false), (40, 40, true), (80, 40, true), (100, 40, false)],
            &[(0, 50, false), (70, 54, false), (140, 58, false), (210, 62, false)],
        ];
        for history in histories {
            let mut files = OtherFiles::default();
            for &(minutes, percent, expect) in history {
                let (disk, now) = (DiskSpace { used_bytes: 0, size_bytes: 100 }, Duration::from_mins(minutes));
                assert_eq!(files.have_grown(percent, disk, now), expect, "{history:?} at {minutes}");
            }
        }
    }
}
