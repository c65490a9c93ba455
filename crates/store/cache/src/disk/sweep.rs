//! Removes files at a fixed age, so that lines which have left the bucket leave the disk too.
//!
//! Names are hashes, so nobody can tell which files hold such lines. The age is that of a file's last modification,
//! which neither a hit nor a restart changes. Sweeps list the directory, and so also find files that the table lacks.

use std::{
    io,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use super::{Shared, bundles, files::Listed};

/// Maximum age of a file of a running [`DiskCache`](crate::DiskCache).
pub const DISK_AGE_MAX: Duration = Duration::from_hours(16);

/// Time between sweeps. Writes wait during one.
const INTERVAL: Duration = Duration::from_mins(30);

/// A sweep removes the files of this age, since the next one may come late.
const REMOVAL_AGE: Duration = DISK_AGE_MAX.saturating_sub(INTERVAL.saturating_mul(2));

/// A file that is dated further ahead was written under another clock, and may have any age.
const SKEW_MAX: Duration = Duration::from_mins(5);

impl Shared {
    /// Sweeps, and enters the remaining files of an earlier run into the table. Returns the time of the sweep.
    pub(super) fn recover(&self) -> SystemTime {
        self.sweep(|file| self.recover_file(file))
    }

    /// Sweeps if that is due. Returns the time of the latest sweep.
    pub(super) fn sweep_if_due(&self, last: SystemTime) -> SystemTime {
        if has_passed(INTERVAL, last, self.now()) { self.sweep(|_| Ok(())) } else { last }
    }

    /// Removes the old files, and passes the others to `keep`.
    fn sweep(&self, keep: impl Fn(Listed) -> io::Result<()>) -> SystemTime {
        let now = self.now();
        let visit = |file: Listed| {
            if !has_passed(REMOVAL_AGE, file.modified, now) {
                return keep(file);
            }
            self.forget(file.name);
            self.files.remove(file.name)
        };
        let outcomes = self.files.list().map(|file| file.and_then(visit));
        let errors = outcomes.chain([self.files.remove_temporary()]).filter_map(Result::err);
        let errors = errors.filter(|error| error.kind() != io::ErrorKind::NotFound);
        if let Some(error) = errors.inspect(|_| self.counters.failed()).last() {
            tracing::warn!(
                %error,
                "some files of the disk cache cannot be read or removed, so it may exceed its size; check the disk \
                 and the permissions of cache.disk.directory"
            );
        }
        now
    }

    fn recover_file(&self, Listed { name, bytes, .. }: Listed) -> io::Result<()> {
        if name.is_bundle() {
            let members = self.files.open(name).and_then(|file| bundles::read_members(file, bytes));
            let members = members.inspect_err(|_| self.remove(name))?;
            self.bundles.lock().add(name, &members);
        }
        self.insert(name, bytes);
        Ok(())
    }

    fn now(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_nanos(self.clock.now_ns().unsigned_abs())
    }
}

/// Returns true if `time` has passed between `since` and `now`, or the clock cannot tell.
fn has_passed(time: Duration, since: SystemTime, now: SystemTime) -> bool {
    match now.duration_since(since) {
        Ok(elapsed) => elapsed >= time,
        Err(ahead) => ahead.duration() > SKEW_MAX,
    }
}
