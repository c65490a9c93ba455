//! The findings of a staged read, which a page keeps so that its shapes are analysed only once for a query.

use std::{any::Any, sync::Arc};

use skald_model::ShapeUse;

use super::places::Places;

/// The findings about a page for one query.
#[derive(Debug)]
pub(crate) struct Analysis {
    /// The [identity](skald_model::FieldReader::identity) of the query's readers.
    pub(super) reader: Arc<dyn Any + Send + Sync>,
    /// The query's use of each code, if it was needed.
    pub(super) uses: Option<Vec<Option<Arc<ShapeUse>>>>,
    /// The same for its line filters.
    pub(super) filtered: Option<Vec<Option<Arc<ShapeUse>>>>,
    /// For each of its line tests, the places of each literal. Empty if they were not needed.
    pub(super) places: Vec<Vec<Places>>,
    pub(super) needs: Needs,
}

/// The chunks that an operation on a page reads, apart from its description.
#[derive(Clone, Debug, Default)]
pub(crate) struct Needs {
    /// The numbers of payloads, ascending.
    pub(crate) payloads: Vec<usize>,
    pub(crate) exact_timestamps: bool,
}
