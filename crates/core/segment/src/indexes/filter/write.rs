//! Builds the filters of a section: the tables as each page is written, and the stripes at the end.

use std::sync::Arc;

use skald_model::{ColumnBuilder, case, escapes};

use super::{
    TextFilters,
    blocks::{PageSink, Portable, Simd},
    grams::Short,
    header::{ALL_KEPT, FilterHeader, PageTables, STRIPES_MAX, StripeShare, Stripes, Table},
    ribbon::{Builder, PLANES_MAX, VALUE_PLANES},
    scan::Scanner,
    values::ValueKeys,
};
use crate::error::WriteError;

/// A smaller page counts as this many bytes of text. Its keys would otherwise be too dense for tables, and a page without
/// tables makes every search open its section, whatever the window filters say.
const PAGE_BYTES_MIN: usize = 4096;
/// Planes of the words table, by the number of word keys per MiB of lines.
///
/// Ordinary logs have a thousand keys, prose ten thousand. Beyond the last entry the lines have no vocabulary, and a
/// table would not pay off. A short absent word has only two or three keys, and these must exclude the thousand pages
/// in a GB.
const WORD_BITS: [(u64, u8); 4] = [(2048, PLANES_MAX), (4096, 3), (16 << 10, 2), (64 << 10, 1)];
/// Planes of the identifiers table. Many keys of one bit are more selective than a few keys of many bits.
const ID_BITS: u8 = 1;
/// Identifier keys kept per MiB of lines. A 32-digit identifier in every 130-byte line yields 100 000, and pure base64
/// yields 300 000.
const ID_KEYS_PER_MIB: u64 = 120_000;
/// The same where the tables cover metadata, whose values are often nothing but an identifier. Dropping half of the keys makes
/// a hundred times as many pages pass falsely.
const ID_KEYS_PER_MIB_WITH_METADATA: u64 = 240_000;
/// Keys per MiB of lines for each kind of [`Short`]. A page with many grams has fewer keys for each, or none. Real logs
/// are stored in about 400 000 bits per MiB, and a key takes one.
const SHORT_KEYS_PER_MIB: [u64; Short::ALL.len()] = [64_000, 24_000, 48_000, 32_000];
/// Minimum size of a stripe. Smaller ones would cost more in checksums and requests than they save in bytes read.
const STRIPE_BYTES: usize = 2048;
/// The same in large tables, of which a search over many sections fetches single stripes.
const FINE_STRIPE_BYTES: usize = 512;
const LARGE_TABLES_BYTES: usize = 128 << 10;

/// Collects the tables of the section being written.
#[derive(Debug)]
pub(crate) struct FilterWriter {
    kinds: TextFilters,
    /// False for the filters of label values.
    covers_metadata: bool,
    /// The metadata values of the next page.
    metadata: ColumnBuilder,
    /// The lines and values of the next page that have optional escapes, with these resolved.
    resolved: ColumnBuilder,
    /// The least size that a page counts as.
    text_bytes_min: usize,
    scanner: Scanner,
    builder: Builder,
    keys: Vec<u32>,
    grams: Vec<u32>,
    pages: Vec<PageTables>,
    /// The concatenated tables of all pages.
    words: Vec<u8>,
    ids: Vec<u8>,
    values: Vec<u8>,
    value_keys: ValueKeys,
    covered: Vec<Vec<u32>>,
}

impl FilterWriter {
    /// Returns `None` for [`TextFilters::None`].
    pub(crate) fn new(kinds: TextFilters) -> Option<Self> {
        (kinds != TextFilters::None).then(|| Self {
            kinds,
            covers_metadata: true,
            metadata: ColumnBuilder::default(),
            resolved: ColumnBuilder::default(),
            text_bytes_min: PAGE_BYTES_MIN,
            scanner: Scanner::new(),
            builder: Builder::default(),
            keys: Vec::new(),
            grams: Vec::new(),
            pages: Vec::new(),
            words: Vec::new(),
            ids: Vec::new(),
            values: Vec::new(),
            value_keys: ValueKeys::default(),
            covered: Vec::new(),
        })
    }

    /// Returns the collector for the next page's metadata, or `None` if values tables are not built.
    pub(crate) fn value_keys(&mut self) -> Option<&mut ValueKeys> {
        (self.kinds == TextFilters::Full).then_some(&mut self.value_keys)
    }

    /// Adds the tables of the next page.
    pub(crate) fn add(&mut self, lines: &ColumnBuilder, metadata: &[(Arc<str>, ColumnBuilder)]) {
        self.metadata.clear();
        metadata.iter().for_each(|(_, values)| collect_values(values, &mut self.metadata));
        self.resolved.clear();
        if self.kinds == TextFilters::Full {
            [lines, &self.metadata].into_iter().for_each(|texts| collect_resolved(texts, &mut self.resolved));
        }
        #[cfg(target_arch = "x86_64")]
        if let Some(avx2) = super::avx2::Avx2::detect() {
            return avx2.add(self, lines);
        }
        self.add_with(lines, Portable);
    }

    /// Passes the section's filters to `write` in order and returns their header, or `None` if no page has a table.
    /// `offset` is their position in the section's data.
    pub(crate) fn finish(
        &mut self,
        offset: u64,
        mut write: impl FnMut(&[u8]) -> Result<(), WriteError>,
    ) -> Result<Option<FilterHeader>, WriteError> {
        let mut pages = std::mem::take(&mut self.pages);
        let words = std::mem::take(&mut self.words);
        let ids = std::mem::take(&mut self.ids);
        let values = std::mem::take(&mut self.values);
        let covered = std::mem::take(&mut self.covered);
        if values.is_empty() {
            pages.iter_mut().for_each(|page| page.values.bits = 0);
        }
        if values.is_empty() && pages.iter().all(|page| page.words.bits == 0 && page.ids.bits == 0) {
            return Ok(None);
        }
        let covers_metadata = self.covers_metadata;
        let mut header = FilterHeader { offset, covers_metadata, pages, ..FilterHeader::default() };
        if !values.is_empty() {
            header.values = stripe(&header.pages, Table::Values, &values, 0, &mut write)?;
            header.offset += header.value_bytes();
            header.covered = covered;
        }
        header.words = stripe(&header.pages, Table::Words, &words, 0, &mut write)?;
        header.ids = stripe(&header.pages, Table::Ids, &ids, words.len() as u64, &mut write)?;
        Ok(Some(header))
    }
}

/// Returns the filters of one page whose lines are the label `values` of a section.
pub(super) fn of_labels(values: &ColumnBuilder) -> Option<(FilterHeader, Vec<u8>)> {
    let mut writer = FilterWriter::new(TextFilters::Full)?;
    writer.covers_metadata = false;
    // Distinct values have more keys for their size than lines may have, but they stand for a whole section.
    writer.text_bytes_min = 1 << 20;
    writer.add(values, &[]);
    let mut area = Vec::new();
    let header = writer.finish(0, |stripe| {
        area.extend_from_slice(stripe);
        Ok(())
    });
    Some((header.ok()??, area))
}

impl FilterWriter {
    /// Adds the keys of short grams to the identifier keys of a page, if the page has kept all its identifier keys.
    #[inline(always)]
    fn add_short_keys(&mut self, tables: &mut PageTables, lines: &ColumnBuilder, text_bytes: usize) {
        let is_extended = tables.ids_kept == ALL_KEPT;
        let counts = Short::ALL.map(|kind| {
            self.scanner.short[kind as usize].drain(&mut self.grams);
            let affordable = SHORT_KEYS_PER_MIB[kind as usize] / per_mib(self.grams.len(), text_bytes).max(1);
            let count = if is_extended { affordable.min(kind.keys_max().into()) as u8 } else { 0 };
            self.scanner.ids.extend(self.grams.iter().flat_map(|&gram| Short::keys(gram, count)));
            count
        });
        if is_extended {
            // The builder takes distinct keys in about their order.
            self.scanner.ids.extend(self.keys.iter().copied());
            self.scanner.ids.drain(&mut self.keys);
            let texts = [lines, &self.metadata, &self.resolved];
            let has_folded = texts.iter().any(|texts| case::has_folded_to_ascii(&texts.bytes));
            tables.ids_kept = PageTables::extended(counts, has_folded);
        }
    }
}

impl PageSink for FilterWriter {
    /// All expensive work is inlined here, so that it is compiled with the caller's target features.
    #[inline(always)]
    fn add_with(&mut self, lines: &ColumnBuilder, simd: impl Simd) {
        let mut tables = PageTables::default();
        let text_bytes = (lines.bytes.len() + self.metadata.bytes.len()).max(self.text_bytes_min);
        for texts in [lines, &self.metadata, &self.resolved].into_iter().filter(|texts| !texts.bytes.is_empty()) {
            self.scanner.scan(texts, self.kinds == TextFilters::Full, simd);
        }
        self.scanner.words.drain(&mut self.keys);
        let density = per_mib(self.keys.len(), text_bytes);
        if let Some(&(_, bits)) = WORD_BITS.iter().find(|(keys, _)| density <= *keys) {
            tables.words = self.builder.build(&self.keys, Table::Words.key_bits(), bits, &mut self.words);
        }
        if self.kinds == TextFilters::Full {
            self.scanner.ids.drain(&mut self.keys);
            let density_max = if self.covers_metadata { ID_KEYS_PER_MIB_WITH_METADATA } else { ID_KEYS_PER_MIB };
            let density = per_mib(self.keys.len(), text_bytes).max(1);
            tables.ids_kept = (density_max * 256 / density).clamp(1, 256) as u16;
            if !tables.keeps(u32::MAX) {
                self.keys.retain(|&key| tables.keeps(key));
            }
            self.add_short_keys(&mut tables, lines, text_bytes);
            tables.ids = self.builder.build(&self.keys, Table::Ids.key_bits(), ID_BITS, &mut self.ids);
        }
        let ValueKeys { mut keys, mut covered } = std::mem::take(&mut self.value_keys);
        keys.sort_unstable();
        keys.dedup();
        covered.sort_unstable();
        tables.values = self.builder.build(&keys, Table::Values.key_bits(), VALUE_PLANES, &mut self.values);
        self.covered.push(covered);
        self.pages.push(tables);
    }
}

/// Appends the `values` of a metadata key to `out`. Most keys keep their value over many rows, and need it only once.
fn collect_values(values: &ColumnBuilder, out: &mut ColumnBuilder) {
    let mut previous: &[u8] = &[];
    let mut start = 0;
    for &end in &values.ends {
        let value = &values.bytes[start..end as usize];
        start = end as usize;
        if !value.is_empty() && value != previous {
            out.push(value);
            previous = value;
        }
    }
}

/// Appends to `out` each of `texts` that has optional escapes, with these resolved once, and again if any remain.
fn collect_resolved(texts: &ColumnBuilder, out: &mut ColumnBuilder) {
    if !escapes::has_optional(&texts.bytes) {
        return;
    }
    let mut buffers: [Vec<u8>; escapes::LEVELS_MAX] = Default::default();
    let mut start = 0;
    for &end in &texts.ends {
        let mut text = &texts.bytes[std::mem::replace(&mut start, end as usize)..end as usize];
        for buffer in &mut buffers {
            if !escapes::has_optional(text) {
                break;
            }
            escapes::resolve(text, buffer);
            out.push(buffer);
            text = buffer;
        }
    }
}

/// Writes the tables of all pages stripe by stripe.
fn stripe(
    pages: &[PageTables],
    table: Table,
    tables: &[u8],
    start: u64,
    write: &mut impl FnMut(&[u8]) -> Result<(), WriteError>,
) -> Result<Stripes, WriteError> {
    let stripe_bytes = if tables.len() < LARGE_TABLES_BYTES { STRIPE_BYTES } else { FINE_STRIPE_BYTES };
    let target = (tables.len() / stripe_bytes).max(1);
    let count = (1u64 << target.ilog2()).min(STRIPES_MAX as u64);
    let mut stripes = Stripes { bounds: vec![start], crcs: Vec::with_capacity(count as usize) };
    let mut out = Vec::with_capacity(tables.len() / count as usize * 2);
    for number in 0..count {
        out.clear();
        let share = StripeShare::new(number, count);
        let mut base = 0;
        for page in pages {
            let size = table.of(page);
            let groups = share.groups(size);
            let from = base + (groups.start * size.group_bytes()) as usize;
            let to = base + (groups.end * size.group_bytes()) as usize;
            out.extend_from_slice(&tables[from..to]);
            base += size.bytes() as usize;
        }
        stripes.crcs.push(crc32fast::hash(&out));
        stripes.bounds.push(stripes.bounds[number as usize] + out.len() as u64);
        write(&out)?;
    }
    Ok(stripes)
}

/// Returns the number of keys per MiB of text.
fn per_mib(keys: usize, text_bytes: usize) -> u64 {
    ((keys as u64) << 20) / text_bytes as u64
}
