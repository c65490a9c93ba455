//! The arrays of a line from which a label has its elements.

use smallvec::SmallVec;

/// The arrays along a path such as `orders[*].items[*].qty`. The default is that of a label without elements.
#[derive(Clone, Debug, Default)]
pub(crate) struct Nesting {
    /// A number for each `[*]`, outermost first. Paths into the same array share it.
    pub(crate) ids: SmallVec<u64, 2>,
    /// The length of each array, in the order in which they begin in the line. An absent array has the length 0.
    pub(crate) lens: SmallVec<u32, 4>,
}
