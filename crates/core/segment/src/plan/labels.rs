//! Plans the stream labels and the structured metadata that a query reads in a page.

use skald_model::{FieldReader, MetadataUse};

use super::inputs::{Inputs, MetadataHandle};
use crate::select::PageRead;

/// The stream labels and the metadata of a page that a query reads.
#[derive(Debug, Default)]
pub(crate) struct LabelPlan {
    /// The names of both, sorted.
    pub(crate) names: Vec<Box<str>>,
    pub(crate) metadata: Vec<(MetadataHandle, MetadataUse)>,
}

impl LabelPlan {
    /// Begins the page for `reader`. Its labels and metadata keys can rename fields, so this comes before the fields.
    pub(super) fn new(read: &PageRead, reader: &mut dyn FieldReader, inputs: &mut Inputs) -> Self {
        let names = read.names();
        reader.begin_page(&names);
        let of_streams = read.selection.names();
        let use_of = |name: &str| {
            let used = reader.label_use(name);
            // Beside a stream label of its name, metadata is renamed, or stands for that label if it is demoted.
            let is_label = of_streams.binary_search(&name).is_ok();
            if is_label && (used.is_some() || reader.profile().separates_streams) {
                return Some(MetadataUse::COMPARED);
            }
            used
        };
        let mut metadata = Vec::new();
        for (position, planned) in read.chunks.iter().enumerate() {
            if let Some(used) = planned.key.as_deref().and_then(use_of) {
                metadata.push((inputs.metadata(read, position), used));
            }
        }
        Self { names: names.into_iter().filter(|name| use_of(name).is_some()).map(Box::from).collect(), metadata }
    }
}
