//! Adds up sections, one at a time, and encodes their summary.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skald_model::{Labels, Rows, SERVICE_NAME_LABEL, TimeSet, Timestamp};

use super::{
    HEADER, HOURS, MAGIC, MINUTES, Resolution, Summary,
    header::{Header, SectionSpan},
};
use crate::{
    encoding::{
        blocks,
        codec::{Codec, Compressor},
    },
    error::{SegmentError, WriteError},
    indexes::{
        histogram::{Histogram, HistogramCell, encode_groups},
        streams::{StreamMeta, Streams},
    },
    section::{SectionIndex, streams as stream_index},
};

/// With more cells by service and minute, that histogram is left out. They take about 2 MB in the object.
const MINUTE_CELLS_MAX: usize = 512 << 10;
/// Inexact times are joined into at most this many time ranges.
const INEXACT_RANGES_MAX: usize = 256;
/// Approximate memory of an entry in a map, apart from its texts and cells.
const ENTRY_BYTES: usize = 192;

/// The cells of one group, ascending.
#[derive(Default)]
struct Cells(Vec<HistogramCell>);

impl Cells {
    /// Returns the number of new cells.
    fn add(&mut self, cell: HistogramCell) -> usize {
        match self.0.binary_search_by_key(&(cell.until, cell.level), |known| (known.until, known.level)) {
            Ok(at) => {
                self.0[at].rows += cell.rows;
                self.0[at].line_bytes += cell.line_bytes;
                0
            }
            Err(at) => {
                self.0.insert(at, cell);
                1
            }
        }
    }
}

/// A summary in the making.
pub struct SummaryWriter {
    sections: Vec<SectionSpan>,
    inexact: TimeSet,
    metadata_keys: BTreeSet<Arc<str>>,
    levels: Vec<Vec<u8>>,
    /// Each stream with its hours.
    streams: BTreeMap<Labels, (StreamMeta, Cells)>,
    /// The minutes of each service, unless they are too many.
    services: Option<BTreeMap<String, Cells>>,
    hour_cells: usize,
    minute_cells: usize,
    /// Memory of streams, keys and levels.
    table_bytes: usize,
}

impl Default for SummaryWriter {
    fn default() -> Self {
        Self {
            sections: Vec::new(),
            inexact: TimeSet::new(),
            metadata_keys: BTreeSet::new(),
            levels: vec![Vec::new()],
            streams: BTreeMap::new(),
            services: Some(BTreeMap::new()),
            hour_cells: 0,
            minute_cells: 0,
            table_bytes: 0,
        }
    }
}

impl SummaryWriter {
    /// Continues `summary`.
    ///
    /// # Errors
    /// If one of its histograms is damaged.
    pub fn resume(summary: &Summary) -> Result<Self, SegmentError> {
        let sections = summary.sections().to_vec();
        let mut builder = Self { sections, inexact: summary.inexact().clone(), ..Self::default() };
        let labels = builder.add_tables(summary.streams(), summary.metadata_keys());
        for resolution in [Resolution::StreamHours, Resolution::ServiceMinutes] {
            match summary.histogram(resolution)? {
                Some(histogram) => builder.add_histogram(resolution, &labels, &histogram),
                None => builder.services = None,
            }
        }
        Ok(builder)
    }

    /// The sections so far, in no particular order.
    pub fn sections(&self) -> &[SectionSpan] {
        &self.sections
    }

    /// Adds a section. Returns false if its index has no counts by stream. All its rows must then be passed to
    /// [`SummaryWriter::add_rows`].
    #[must_use]
    pub fn add_section(&mut self, section: SectionSpan, index: &SectionIndex) -> bool {
        self.sections.push(section);
        let labels = self.add_tables(index.streams(), index.metadata_keys());
        let histogram = index.histogram().ok().flatten();
        let Some(histogram) = histogram.filter(|histogram| histogram.groups() == index.streams().len()) else {
            return false;
        };
        self.add_histogram(Resolution::StreamHours, &labels, &histogram);
        self.add_histogram(Resolution::ServiceMinutes, &labels, &histogram);
        true
    }

    /// Counts rows of an added section. They need their levels and the lengths of their lines.
    pub fn add_rows(&mut self, rows: &Rows) {
        for (labels, range) in rows.streams() {
            let mut cells = Cells::default();
            for row in range {
                let until = Histogram::minute(Timestamp(rows.timestamps[row]));
                let level = self.level_number(rows.metadata.value(Histogram::LEVEL_KEY, row));
                cells.add(HistogramCell { until, level, rows: 1, line_bytes: rows.lines.get(row).len() as u64 });
            }
            self.add_cells(Resolution::StreamHours, labels, cells.0.iter().copied());
            self.add_cells(Resolution::ServiceMinutes, labels, cells.0.into_iter());
        }
    }

    /// Adds to [`Summary::inexact`].
    pub fn add_inexact(&mut self, times: &TimeSet) {
        let all = self.inexact.ranges().iter().chain(times.ranges());
        self.inexact = TimeSet::union(all.copied()).coarser(0, INEXACT_RANGES_MAX);
    }

    /// Returns the approximate heap size.
    pub fn heap_bytes(&self) -> usize {
        self.table_bytes + (self.hour_cells + self.minute_cells) * size_of::<HistogramCell>() * 3 / 2
    }

    /// Returns the number of distinct streams.
    pub fn streams(&self) -> usize {
        self.streams.len()
    }

    /// Encodes the object.
    ///
    /// # Errors
    /// If compression fails.
    pub fn finish(mut self) -> Result<Vec<u8>, WriteError> {
        self.sections.sort_unstable();
        let metadata_keys = self.metadata_keys.into_iter().collect();
        let header = Header { sections: self.sections, inexact: self.inexact, metadata_keys };
        let (streams, hours): (Vec<StreamMeta>, Vec<Cells>) = self.streams.into_values().unzip();
        let hours = encode_groups(&self.levels, None, hours.into_iter().map(|cells| cells.0.into_iter()));
        let mut contents = vec![(HEADER, header.encode())];
        contents.extend(stream_index::encode(&streams));
        contents.push((HOURS, hours));
        if let Some(mut services) = self.services {
            let groups: Vec<_> = streams.chunk_by(|a, b| service_of(&a.labels) == service_of(&b.labels)).collect();
            let sizes: Vec<u64> = groups.iter().map(|group| group.len() as u64).collect();
            let cells = groups.iter().map(|group| services.remove(service_of(&group[0].labels)).unwrap_or_default());
            contents.push((MINUTES, encode_groups(&self.levels, Some(&sizes), cells.map(|cells| cells.0.into_iter()))));
        }
        let blocks = blocks::encode(&contents, Codec::default(), &mut Compressor::new()?)?;
        Ok([MAGIC, blocks.as_slice()].concat())
    }

    /// Returns the labels of `streams`, which share their memory with the builder's labels.
    fn add_tables(&mut self, streams: &Streams, metadata_keys: &[Arc<str>]) -> Vec<Labels> {
        for key in metadata_keys {
            if self.metadata_keys.insert(key.clone()) {
                self.table_bytes += ENTRY_BYTES + key.len();
            }
        }
        streams.iter().map(|stream| self.add_stream(stream.to_meta())).collect()
    }

    fn add_stream(&mut self, stream: StreamMeta) -> Labels {
        let Some((sum, _)) = self.streams.get_mut(&stream.labels) else {
            let labels = stream.labels.clone();
            self.table_bytes += ENTRY_BYTES + labels.heap_bytes();
            self.streams.insert(labels.clone(), (stream, Cells::default()));
            return labels;
        };
        sum.rows += stream.rows;
        sum.raw_bytes += stream.raw_bytes;
        sum.tmin = sum.tmin.min(stream.tmin);
        sum.tmax = sum.tmax.max(stream.tmax);
        sum.labels.clone()
    }

    /// Adds a histogram whose groups and cells are at least as fine as `resolution`.
    fn add_histogram(&mut self, resolution: Resolution, streams: &[Labels], histogram: &Histogram) {
        let levels: Vec<u8> = histogram.levels().iter().map(|level| self.level_number(level.as_bytes())).collect();
        for group in 0..histogram.groups() {
            let labels = &streams[histogram.streams_of(group).start as usize];
            let cells = histogram.cells(group).iter();
            let cells = cells.map(|cell| HistogramCell { level: levels[usize::from(cell.level)], ..*cell });
            self.add_cells(resolution, labels, cells);
        }
    }

    fn add_cells(&mut self, resolution: Resolution, stream: &Labels, cells: impl Iterator<Item = HistogramCell>) {
        let (group, count) = match resolution {
            Resolution::StreamHours => (self.streams.get_mut(stream).map(|(_, hours)| hours), &mut self.hour_cells),
            Resolution::ServiceMinutes => {
                let service = self.services.as_mut().map(|all| all.entry(service_of(stream).to_owned()).or_default());
                (service, &mut self.minute_cells)
            }
        };
        let Some(group) = group else { return };
        for cell in cells {
            *count += group.add(HistogramCell { until: resolution.cell_end(cell.until), ..cell });
        }
        if self.minute_cells > MINUTE_CELLS_MAX {
            self.services = None;
            self.minute_cells = 0;
        }
    }

    /// A level that a histogram cannot store makes all counts inexact. Its key is then used for something else.
    fn level_number(&mut self, level: &[u8]) -> u8 {
        if let Some(number) = self.levels.iter().position(|known| known == level) {
            return number as u8;
        }
        let Some(number) = u8::try_from(self.levels.len()).ok().filter(|_| std::str::from_utf8(level).is_ok()) else {
            self.inexact = TimeSet::union([(Timestamp::MIN, Timestamp::MAX)]);
            return 0;
        };
        self.table_bytes += level.len();
        self.levels.push(level.to_vec());
        number
    }
}

fn service_of(stream: &Labels) -> &str {
    stream.get(SERVICE_NAME_LABEL).unwrap_or_default()
}
