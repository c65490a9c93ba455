//! Policy for keeping freed memory or returning it to the system.
//!
//! A returned page costs a page fault when it is used again. A busy process soon reuses freed memory, so it keeps that
//! memory as long as this does not raise its peak. Keeping up to 208 MiB regardless would save 3 to 8 % of the CPU
//! time from push to fold, but raise the peak by a tenth.

/// Maximum consecutive checks without a trim. A peak is remembered for as many checks.
const CHECKS_MAX: usize = 20;

/// Headroom below a recent peak, as one part in this many. A busy process grows that much between two checks.
const MARGIN: u64 = 10;

/// Recent sizes of the process without its freed memory.
#[derive(Debug, Default)]
pub(super) struct TrimPolicy {
    /// Resident bytes after the trim of each recent check; 0 for a check without a trim.
    needed: [u64; CHECKS_MAX],
    check: usize,
}

impl TrimPolicy {
    /// Starts a check. Returns whether to trim: the process is near its recent peak, or its size is unknown.
    pub(super) fn is_due(&mut self, resident: Option<u64>) -> bool {
        self.check = (self.check + 1) % CHECKS_MAX;
        self.needed[self.check] = 0;
        resident.is_none_or(|resident| self.needed.iter().all(|&needed| resident > needed - needed / MARGIN))
    }

    /// Records the size of the process after a trim.
    pub(super) fn record_trim(&mut self, resident: Option<u64>) {
        self.needed[self.check] = resident.unwrap_or(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_memory_is_kept_below_a_recent_peak_and_not_for_long() {
        let mut policy = TrimPolicy::default();
        assert!(policy.is_due(Some(220)));
        policy.record_trim(Some(200));
        assert!(!policy.is_due(Some(180)));
        assert!(policy.is_due(Some(181)));
        policy.record_trim(Some(50));
        assert!(policy.is_due(None));
        let kept = (0..100).take_while(|_| !policy.is_due(Some(150))).count();
        assert_eq!(kept, CHECKS_MAX - 4);
    }
}
