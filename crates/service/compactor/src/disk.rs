//! The disk of a filesystem store: how full it may get, and how much a job may write to it. No I/O.

use serde::Serialize;

/// Free space at which ingesters take pushes, whatever share of the disk is used.
const FREE_BYTES_FOR_PUSHES: u64 = 2 << 30;

/// One part of the disk in this many lies between the limit, the mark at which it is freed, and the end of pushes.
const MARGIN_DIVISOR: u64 = 20;
const MARGIN_BYTES_MAX: u64 = 1 << 30;

/// On a disk of up to this size, a whole pack is too large a part to be rewritten in the space that pushes leave.
const SMALL_DISK_BYTES: u64 = 1 << 30;

/// A job writes at most one part in this many of a small disk.
const SMALL_JOB_DIVISOR: u64 = 16;

/// The space of a file system, without the part that is reserved for its administrator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct DiskSpace {
    /// Bytes of all files.
    pub used_bytes: u64,
    /// Used and available bytes.
    pub size_bytes: u64,
}

impl DiskSpace {
    pub(crate) fn free_bytes(self) -> u64 {
        self.size_bytes.saturating_sub(self.used_bytes)
    }

    /// Whether a job can rewrite so many stored `bytes`. Its output may be larger, because a fold adds text filters.
    pub(crate) fn has_room_for(self, bytes: u64) -> bool {
        bytes.saturating_add(bytes / 4) <= self.free_bytes()
    }

    /// The stored bytes that one job may read, and so write. It leaves room for flushes and for another job.
    pub(crate) fn job_bytes_max(self) -> u64 {
        let is_small = self.size_bytes <= SMALL_DISK_BYTES;
        let share = if is_small { self.size_bytes / SMALL_JOB_DIVISOR } else { u64::MAX };
        share.min(self.free_bytes() / 2).max(1)
    }
}

/// The settings that decide how full a disk may get, in percent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskPolicy {
    /// Above this the oldest rows go. 0 sets no limit.
    pub(crate) limit: u32,
    /// From this on, ingesters on the same disk refuse pushes.
    pub(crate) refusal: u32,
}

impl DiskPolicy {
    /// The used bytes to which `disk` is brought down. Even a limit that is set higher leaves room for pushes.
    pub(crate) fn target_bytes(self, disk: DiskSpace) -> u64 {
        let limit = if self.limit == 0 { u64::MAX } else { percent_of(disk, self.limit) };
        limit.min(self.highest_mark(disk))
    }

    /// The used bytes above which `disk` is freed without waiting for the grace period.
    pub(crate) fn pressure_bytes(self, disk: DiskSpace) -> u64 {
        self.target_bytes(disk).saturating_add(disk.size_bytes / MARGIN_DIVISOR).min(self.highest_mark(disk))
    }

    /// The used bytes above which `disk` is really full: pushes are about to fail.
    pub(crate) fn highest_mark(self, disk: DiskSpace) -> u64 {
        let refusal = percent_of(disk, self.refusal).max(disk.size_bytes.saturating_sub(FREE_BYTES_FOR_PUSHES));
        refusal.saturating_sub((disk.size_bytes / MARGIN_DIVISOR).min(MARGIN_BYTES_MAX))
    }
}

fn percent_of(disk: DiskSpace, percent: u32) -> u64 {
    disk.size_bytes / 100 * u64::from(percent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_freed_before_pushes_are_refused() {
        const GIB: u64 = 1 << 30;
        // size, limit, refusal | target, pressure
        for (size_bytes, limit, refusal, target, pressure) in [
            (1000, 80, 90, 800, 850),
            (1000, 50, 90, 500, 550),
            (1000, 95, 90, 850, 850),
            (1000, 0, 90, 850, 850),
            (1000, 80, 70, 650, 650),
            (1000, 90, 100, 900, 950),
            (1000 * GIB, 95, 90, 950 * GIB, 997 * GIB),
            (1000 * GIB, 0, 90, 997 * GIB, 997 * GIB),
        ] {
            let (disk, policy) = (DiskSpace { used_bytes: 0, size_bytes }, DiskPolicy { limit, refusal });
            assert_eq!((policy.target_bytes(disk), policy.pressure_bytes(disk)), (target, pressure), "{policy:?}");
        }
    }
}
