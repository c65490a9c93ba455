//! Decoding of a [`StreamBatch`] into [`Rows`].

use super::{Rows, StreamRun};
use crate::{LineColumn, MetadataCollector, MetadataColumn, StreamBatch, lines::push_ends};

impl StreamBatch {
    /// Decodes the rows, in arrival order. Lines and metadata share the encoded bytes.
    pub fn rows(&self) -> Rows {
        self.parse().expect("decode has checked these bytes")
    }

    fn parse(&self) -> Option<Rows> {
        let columns = self.columns();
        let mut timestamps = Vec::with_capacity(self.len());
        columns.push_timestamps(self.len(), &mut timestamps)?;
        let shared = |lens, values| -> Option<LineColumn> {
            let mut ends = Vec::with_capacity(self.len());
            push_ends(lens, self.len(), 0, &mut ends)?;
            LineColumn::new(self.bytes().slice_ref(values), ends)
        };
        let mut metadata = MetadataCollector::default();
        for &(name, lens, values) in &columns.metadata {
            metadata.push(MetadataColumn { name: name.into(), values: shared(lens, values)? });
        }
        let metadata = metadata.finish(self.len())?;
        Some(Rows {
            runs: vec![StreamRun { labels: self.labels().clone(), end: self.len() as u32 }],
            timestamps,
            arrivals: self.arrivals().collect(),
            lines: shared(columns.line_lens, columns.lines)?,
            metadata,
        })
    }
}
