//! Handling of objects with checksum errors.
//!
//! A job that reads damaged bytes fails without changing anything and is retried, because the damage may have happened
//! in transit. But one damaged page must not block all folding forever, so after several attempts the unreadable parts
//! of the object are skipped. Replicas may hold the same rows, and this object's are lost in any case. Restoring the
//! object resets its count of attempts.

use std::{collections::HashMap, ops::Range, sync::Arc};

use parking_lot::Mutex;
use skald_segment::{Fault, SegmentError};

use crate::error::CompactError;

/// Failed jobs per object before its damaged parts are skipped. This gives an operator minutes to restore it.
const ATTEMPTS: u32 = 10;

/// The damaged objects that made jobs fail. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(super) struct Damage(Arc<Mutex<HashMap<String, Failures>>>);

/// Failures caused by one object.
#[derive(Debug, Default)]
struct Failures {
    /// Number of failed jobs.
    jobs: u32,
    /// Byte offset in the object at which the last job found damage.
    offset: u64,
}

impl Damage {
    /// Records the error of a failed job, if it is a checksum error.
    pub(super) fn record(&self, error: &CompactError) {
        if let CompactError::Segment { object, source: SegmentError { fault: Fault::Checksum, location } } = error {
            let mut damaged = self.0.lock();
            let failures = damaged.entry(object.clone()).or_default();
            failures.jobs += 1;
            failures.offset = location.offset;
        }
    }

    /// Checks the result of decoding `ranges` of `object`. Returns `None` if the part is damaged and should be skipped.
    /// Parts that only a newer release can read are never skipped.
    ///
    /// # Errors
    /// The decoding error, unless the part is skipped.
    pub(super) fn part<T>(
        &self,
        object: &str,
        ranges: &[Range<u64>],
        part: Result<T, SegmentError>,
    ) -> Result<Option<T>, SegmentError> {
        let mut damaged = self.0.lock();
        let Some(failures) = damaged.get(object) else { return part.map(Some) };
        match part {
            Err(error) if error.fault == Fault::Checksum && failures.jobs >= ATTEMPTS => {
                tracing::error!(object, %error, "left out: rows are lost unless another ingester has flushed them, too");
                Ok(None)
            }
            Ok(_) if ranges.iter().any(|range| range.contains(&failures.offset)) => {
                tracing::info!(object, "can be read again");
                damaged.remove(object);
                part.map(Some)
            }
            part => part.map(Some),
        }
    }
}

#[cfg(test)]
mod tests {
    use skald_segment::Location;

    use super::*;

    #[test]
    fn a_restored_object_has_all_its_attempts_again() {
        let failure = |fault, offset| SegmentError { fault, location: Location { offset, ..Location::default() } };
        let fail =
            |damage: &Damage, offset| damage.record(&CompactError::damaged("o")(failure(Fault::Checksum, offset)));
        let damage = Damage::default();
        let read = |offset: u64, part| damage.clone().part("o", &[0..1, offset..offset + 10], part);
        let is_left_out = || matches!(read(50, Err(failure(Fault::Checksum, 50))), Ok(None));
        for _ in 1..ATTEMPTS {
            fail(&damage, 50);
        }
        assert!(!is_left_out());
        // Reading another part does not reset the count.
        read(60, Ok(())).unwrap();
        fail(&damage, 50);
        assert!(is_left_out());
        assert!(read(50, Err::<(), _>(failure(Fault::UnknownCodec(9), 50))).is_err(), "a later release can read it");
        read(45, Ok(())).unwrap();
        for _ in 0..ATTEMPTS {
            assert!(!is_left_out());
            fail(&damage, 50);
        }
        assert!(is_left_out());
    }
}
