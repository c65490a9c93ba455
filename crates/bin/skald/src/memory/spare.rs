//! The choice between keeping freed memory and giving it back.
//!
//! Each page that was given back costs a fault when it is needed again. A busy process needs again what it just freed, so
//! it keeps that as long as its peak does not grow by it.

/// Chances to give memory back that may pass in a row, and for which a peak is remembered.
const CHANCES_MAX: usize = 20;

/// The part of a recent peak that stays clear of freed memory: a busy process grows by that from one chance to the next.
const MARGIN: u64 = 10;

/// Recent sizes of the process without its freed memory.
#[derive(Debug, Default)]
pub(super) struct Spare {
    /// Resident bytes right after memory was given back, for each of the last chances; 0 where it was kept.
    needed: [u64; CHANCES_MAX],
    chance: usize,
}

impl Spare {
    /// Takes a chance to give memory back: true when the process is nearly as large as it lately had to be, or of unknown size.
    pub(super) fn is_due(&mut self, resident: Option<u64>) -> bool {
        self.chance = (self.chance + 1) % CHANCES_MAX;
        self.needed[self.chance] = 0;
        resident.is_none_or(|resident| self.needed.iter().all(|&needed| resident > needed - needed / MARGIN))
    }

    /// Notes the size of the process after memory was given back.
    pub(super) fn returned(&mut self, resident: Option<u64>) {
        self.needed[self.chance] = resident.unwrap_or(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_memory_is_kept_below_a_recent_peak_and_not_for_long() {
        let mut spare = Spare::default();
        assert!(spare.is_due(Some(220)));
        spare.returned(Some(200));
        assert!(!spare.is_due(Some(180)));
        assert!(spare.is_due(Some(181)));
        spare.returned(Some(50));
        assert!(spare.is_due(None));
        let kept = (0..100).take_while(|_| !spare.is_due(Some(150))).count();
        assert_eq!(kept, CHANCES_MAX - 4);
    }
}
