//! Sets of streams, as ranges of their numbers.

use std::ops::Range;

/// Some streams of a table. Its size follows the number of gaps, not the size of the table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamSet {
    /// Ascending, not empty, and with gaps between them.
    ranges: Vec<Range<u32>>,
}

impl StreamSet {
    /// Returns the number of streams.
    pub fn len(&self) -> usize {
        self.ranges.iter().map(Range::len).sum()
    }

    /// True if it has no stream.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Returns the size of its ranges in memory.
    pub fn heap_bytes(&self) -> usize {
        self.ranges.capacity() * size_of::<Range<u32>>()
    }

    /// Returns the numbers, ascending.
    pub fn iter(&self) -> impl Iterator<Item = usize> + Clone {
        self.ranges.iter().flat_map(widen)
    }

    /// Returns the numbers in `range`, ascending.
    pub fn within(&self, range: Range<usize>) -> impl Iterator<Item = usize> + Clone {
        self.parts(range).flatten()
    }

    /// True if it has the stream `number`.
    pub fn contains(&self, number: usize) -> bool {
        self.overlaps(number..number + 1)
    }

    /// True if it has a stream in `range`.
    pub fn overlaps(&self, range: Range<usize>) -> bool {
        self.parts(range).next().is_some()
    }

    /// True if it has all streams in `range`, which must not be empty.
    pub fn covers(&self, range: Range<usize>) -> bool {
        self.parts(range.clone()).next() == Some(range)
    }

    /// Returns the streams that `keep` accepts. It sees them in ascending order.
    pub fn filter(&self, mut keep: impl FnMut(usize) -> bool) -> Self {
        let mut kept = Self::default();
        self.iter().filter(|&number| keep(number)).for_each(|number| kept.push(number..number + 1));
        kept
    }

    /// Returns the streams that are also in `other`.
    pub fn intersection(&self, other: &Self) -> Self {
        let mut common = Self::default();
        self.ranges.iter().flat_map(|range| other.parts(widen(range))).for_each(|part| common.push(part));
        common
    }

    /// Returns the streams that are not in `other`.
    pub fn without(&self, other: &Self) -> Self {
        let mut rest = Self::default();
        for range in self.ranges.iter().map(widen) {
            let mut start = range.start;
            for removed in other.parts(range.clone()) {
                rest.push(start..removed.start);
                start = removed.end;
            }
            rest.push(start..range.end);
        }
        rest
    }

    /// Adds streams that follow all others.
    ///
    /// # Panics
    /// If they do not.
    pub fn push(&mut self, range: Range<usize>) {
        if range.is_empty() {
            return;
        }
        let (start, end) = (range.start as u32, range.end as u32);
        match self.ranges.last_mut() {
            Some(last) if last.end == start => last.end = end,
            last => {
                assert!(last.is_none_or(|last| last.end < start), "streams are added in ascending order");
                self.ranges.push(start..end);
            }
        }
    }

    /// Returns the parts of its ranges that lie in `range`.
    fn parts(&self, Range { start, end }: Range<usize>) -> impl Iterator<Item = Range<usize>> + Clone {
        let first = self.ranges.partition_point(|range| range.end as usize <= start);
        let cut = self.ranges[first..].iter().map(widen).map(move |range| range.start.max(start)..range.end.min(end));
        cut.take_while(|part| !part.is_empty())
    }
}

fn widen(range: &Range<u32>) -> Range<usize> {
    range.start as usize..range.end as usize
}

impl From<Range<usize>> for StreamSet {
    fn from(range: Range<usize>) -> Self {
        let mut set = Self::default();
        set.push(range);
        set
    }
}

/// The numbers may come in any order, and more than once.
impl FromIterator<usize> for StreamSet {
    fn from_iter<I: IntoIterator<Item = usize>>(numbers: I) -> Self {
        let mut numbers: Vec<usize> = numbers.into_iter().collect();
        numbers.sort_unstable();
        numbers.dedup();
        let mut set = Self::default();
        numbers.into_iter().for_each(|number| set.push(number..number + 1));
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_bits() {
        let set = |bits: u32| (0..6).rev().filter(|bit| bits >> bit & 1 == 1).collect::<StreamSet>();
        for (a, b) in (0..64).flat_map(|a| (0..64).map(move |b| (a, b))) {
            assert_eq!(set(a).intersection(&set(b)), set(a & b));
            assert_eq!(set(a).without(&set(b)), set(a & !b));
            assert_eq!(set(a).filter(|number| set(b).contains(number)), set(a & b));
            assert_eq!(set(a).len(), a.count_ones() as usize);

            let range = b as usize / 8..b as usize % 8;
            let mask: u32 = range.clone().map(|bit| 1 << bit).sum();
            assert_eq!(StreamSet::from_iter(set(a).within(range.clone())), set(a & mask));
            assert_eq!(set(a).overlaps(range.clone()), a & mask != 0);
            assert_eq!(set(a).covers(range), mask != 0 && a & mask == mask);
        }
    }
}
