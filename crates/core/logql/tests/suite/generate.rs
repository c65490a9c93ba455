//! Queries and data made from a list of numbers, so that shorter lists and smaller numbers mean simpler
//! cases and a failing case shrinks by itself.

mod coverage;
mod data;
pub(crate) mod forms;
mod metric;
mod stages;
mod words;

pub(crate) use coverage::Coverage;
pub(crate) use data::rows;
pub(crate) use metric::metric;
pub(crate) use stages::log;

/// Numbers to choose by; when they are used up, every choice is the first one.
pub(crate) struct Choices<'a> {
    numbers: &'a [u16],
    pub(crate) coverage: &'a mut Coverage,
}

impl<'a> Choices<'a> {
    pub(crate) fn new(numbers: &'a [u16], coverage: &'a mut Coverage) -> Self {
        Self { numbers, coverage }
    }

    /// A number below `bound`; 0 is the simplest.
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        match self.numbers.split_first() {
            Some((first, rest)) => {
                self.numbers = rest;
                usize::from(*first) % bound
            }
            None => 0,
        }
    }

    /// True once in `times`; false is simpler.
    pub(crate) fn once_in(&mut self, times: usize) -> bool {
        self.below(times) == times - 1
    }

    /// One of a list; the first is the simplest.
    pub(crate) fn pick<T: Copy>(&mut self, list: &[T]) -> T {
        list[self.below(list.len())]
    }

    /// Some of a list, at least one.
    pub(crate) fn some<T: Copy + PartialEq>(&mut self, list: &[T], most: usize) -> Vec<T> {
        let mut out = Vec::new();
        for _ in 0..=self.below(most) {
            let one = self.pick(list);
            if !out.contains(&one) {
                out.push(one);
            }
        }
        out
    }

    /// Notes that a construct was made.
    pub(crate) fn note(&mut self, construct: &'static str) {
        self.coverage.note(construct);
    }
}
