//! Stored bytes that are not those that were written.
//!
//! A job that meets them fails, changes nothing, and is tried again: it may have been the way. If it was not, one
//! damaged page must not keep everything else from being folded for ever. So after some attempts what cannot be read
//! of an object is left out. Replicas may hold the rows; nobody can read these any more in any case. An object that was
//! restored has as many attempts as any other.

use std::{collections::HashMap, ops::Range, sync::Arc};

use parking_lot::Mutex;
use skald_segment::{Fault, SegmentError};

use crate::error::CompactError;

/// Jobs that fail by one object before its damaged parts are left out: minutes, in which somebody can restore it.
const ATTEMPTS: u32 = 10;

/// The damaged objects by which jobs have failed. All clones are one.
#[derive(Clone, Debug, Default)]
pub(super) struct Damage(Arc<Mutex<HashMap<String, Failures>>>);

/// What is known of a damaged object.
#[derive(Debug, Default)]
struct Failures {
    /// Jobs that have failed by it.
    jobs: u32,
    /// Where the last of them met the damage, in bytes from the start of the object.
    offset: u64,
}

impl Damage {
    /// Remembers why a job has failed.
    pub(super) fn record(&self, error: &CompactError) {
        if let CompactError::Segment { object, source: SegmentError { fault: Fault::Checksum, place } } = error {
            let mut damaged = self.0.lock();
            let failures = damaged.entry(object.clone()).or_default();
            failures.jobs += 1;
            failures.offset = place.offset;
        }
    }

    /// A part of `object` as it was decoded from the bytes at `ranges`; `None` when it is damaged and to be left out.
    /// Parts that only a later release can read are never left out.
    ///
    /// # Errors
    /// What is wrong with it.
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
    use skald_segment::Place;

    use super::*;

    #[test]
    fn a_restored_object_has_all_its_attempts_again() {
        let failure = |fault, offset| SegmentError { fault, place: Place { offset, ..Place::default() } };
        let fail =
            |damage: &Damage, offset| damage.record(&CompactError::damaged("o")(failure(Fault::Checksum, offset)));
        let damage = Damage::default();
        let read = |offset: u64, part| damage.clone().part("o", &[0..1, offset..offset + 10], part);
        let is_left_out = || matches!(read(50, Err(failure(Fault::Checksum, 50))), Ok(None));
        for _ in 1..ATTEMPTS {
            fail(&damage, 50);
        }
        assert!(!is_left_out());
        // Another part of it says nothing of the damage.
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
