//! The times at which the result of a request may lack lines, and the warnings that say so.
//!
//! Every task reports them anew, including the tasks that validate cached results. So no warning is ever cached.

use std::sync::Arc;

use parking_lot::Mutex;
use skald_http_formats::MAY_LACK_LINES;
use skald_model::{TimeSet, time_range_ns};
use skald_wire::pb::{self, omission::Cause};

/// The omissions that the tasks of one request have reported. Clones share them.
#[derive(Clone)]
pub(crate) struct Omissions {
    reported: Arc<Mutex<Vec<pb::Omission>>>,
    /// Says that the request has probably not asked for the times that its sender meant.
    misread_time: Option<Arc<str>>,
}

impl Omissions {
    pub(crate) fn new(misread_time: Option<&str>) -> Self {
        Self { reported: Arc::default(), misread_time: misread_time.map(Arc::from) }
    }

    /// Adds the omissions of a task. Validators span more time than the query, so their reads do not count.
    pub(crate) fn add(&self, reported: Vec<pb::Omission>, is_for_result: bool) {
        let mut known = self.reported.lock();
        for mut omission in reported {
            omission.is_read &= is_for_result;
            if !known.contains(&omission) {
                known.push(omission);
            }
        }
    }

    /// Notes that the result covers `times`, although no task may have read them yet.
    pub(crate) fn cover(&self, times: &TimeSet) {
        let mut known = self.reported.lock();
        for omission in known.iter_mut().filter(|omission| omission.cause() != Cause::IngestersDown) {
            omission.is_read |= times.overlaps(time_range_ns(omission.from_ns, omission.to_ns));
        }
    }

    /// Returns whether a task has done without the ingesters.
    pub(crate) fn lack_ingesters(&self) -> bool {
        self.reported.lock().iter().any(|omission| omission.cause() == Cause::IngestersDown)
    }

    /// Returns one warning for each cause that concerns the result.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let known = self.reported.lock();
        let mut warnings = Vec::from_iter(self.misread_time.iter().map(|text| format!("{MAY_LACK_LINES}: {text}")));
        for cause in [Cause::GivenUp, Cause::Forgotten, Cause::IngestersDown] {
            let read = known.iter().filter(|omission| omission.is_read && omission.cause() == cause);
            let ranges = read.map(|omission| (omission.from_ns, omission.to_ns));
            let Some((from_ns, to_ns)) = ranges.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1))) else { continue };
            let times = describe_times(from_ns, to_ns);
            warnings.push(match cause {
                Cause::GivenUp => format!("{MAY_LACK_LINES} {times}, which were lost and have been given up"),
                Cause::Forgotten => format!("{MAY_LACK_LINES} {times}, which only forgotten ingesters had"),
                Cause::IngestersDown => format!(
                    "{MAY_LACK_LINES} that are not flushed yet: too many ingesters are down, so only the bucket was read"
                ),
            });
        }
        warnings
    }
}

/// Names a time range, widened to whole seconds.
pub(crate) fn describe_times(from_ns: i64, to_ns: i64) -> String {
    const SECOND_NS: i64 = 1_000_000_000;
    let time = |seconds| jiff::Timestamp::from_second(seconds).expect("every i64 of nanoseconds is in jiff's range");
    let end = time(to_ns.saturating_add(SECOND_NS - 1).div_euclid(SECOND_NS));
    if from_ns == i64::MIN {
        return format!("before {end}");
    }
    format!("between {} and {end}", time(from_ns.div_euclid(SECOND_NS)))
}
