//! A list of needles, of which one pass over a text finds the few that may be in it.

use aho_corasick::AhoCorasick;
use smallvec::SmallVec;

use super::needle::{Haystack, Needle, folded};

/// Up to this many needles are quicker to try one by one.
const FEW_NEEDLES_MAX: usize = 4;

#[derive(Clone, Debug)]
pub(super) struct List {
    needles: Vec<Needle>,
    /// Finds the longest piece of each needle, in lower case.
    pieces: Option<AhoCorasick>,
}

impl List {
    pub(super) fn new(needles: Vec<Needle>) -> Self {
        let longest = |needle: &Needle| folded(needle.pieces().max_by_key(|piece| piece.len()).unwrap_or_default());
        // Building fails only for more text than a search can have.
        let pieces = (needles.len() > FEW_NEEDLES_MAX).then(|| AhoCorasick::new(needles.iter().map(longest)).ok());
        Self { needles, pieces: pieces.flatten() }
    }

    pub(super) fn needles(&self) -> &[Needle] {
        &self.needles
    }

    /// Returns whether `is_found` holds for a needle and its number. It must need all pieces of the needle in `text`.
    pub(super) fn any(
        &self,
        text: &mut Haystack<'_>,
        mut is_found: impl FnMut(usize, &Needle, &mut Haystack<'_>) -> bool,
    ) -> bool {
        let mut needles = self.needles.iter().enumerate();
        let Some(pieces) = &self.pieces else { return needles.any(|(number, needle)| is_found(number, needle, text)) };
        let mut is_candidate: SmallVec<bool, 256> = std::iter::repeat_n(false, self.needles.len()).collect();
        let mut candidates: SmallVec<usize, 8> = SmallVec::new();
        for found in pieces.find_overlapping_iter(text.get(true)) {
            skald_job::spend(1);
            if !std::mem::replace(&mut is_candidate[found.pattern().as_usize()], true) {
                candidates.push(found.pattern().as_usize());
            }
        }
        candidates.into_iter().any(|number| is_found(number, &self.needles[number], text))
    }
}
