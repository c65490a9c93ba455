//! Human-readable description of an object: its sections and the size of each column.

use std::{collections::BTreeMap, fmt};

use skald_model::{SegmentFormat, Timestamp};

use crate::{
    encoding::{chunk_encoding, civil, codec},
    object::{
        directory::{CommitInfo, Directory},
        entry::{Level, SectionEntry},
        page::Column,
    },
    section::SectionIndex,
};

/// Size of one column of a section, or of its index region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnShare {
    /// Name of the column, including the key of a metadata column.
    pub column: String,
    /// Bytes in the object.
    pub stored: u64,
    /// Encoded bytes before compression.
    pub encoded: u64,
    /// The `encoding/codec` pairs that its pages use.
    pub encodings: String,
}

/// Description of an object. Print it with `Display`.
#[derive(Clone, Debug)]
pub struct Description {
    /// The log position of a flushed object.
    pub commit: Option<CommitInfo>,
    /// The format of the first section whose index was given. All sections of a folded object have the same format.
    pub format: Option<SegmentFormat>,
    /// Each section, with the sizes of its columns if its index was given.
    pub sections: Vec<(SectionEntry, Option<Vec<ColumnShare>>)>,
}

/// Describes an object from its directory and any of its section indexes.
pub fn describe(directory: &Directory, indexes: &[SectionIndex]) -> Description {
    let mut sections = Vec::with_capacity(directory.sections.len());
    for entry in &directory.sections {
        let index = indexes.iter().find(|index| index.key == entry.key && index.data_offset == entry.data.start);
        sections.push((entry.clone(), index.map(|index| shares(entry, index))));
    }
    Description { commit: directory.commit.clone(), format: indexes.first().map(SectionIndex::format), sections }
}

fn shares(entry: &SectionEntry, index: &SectionIndex) -> Vec<ColumnShare> {
    let mut by_column: BTreeMap<String, (u64, u64, Vec<String>)> = BTreeMap::new();
    for chunk in index.pages.iter().flat_map(|page| &page.chunks) {
        let name = match chunk.column {
            Column::Metadata(key) => format!("metadata {}", index.keys[key as usize]),
            // The number of a payload means something else in each page.
            Column::Payload(_) => "shapes and columns of lines".to_owned(),
            column => column.to_string(),
        };
        let (stored, encoded, encodings) = by_column.entry(name).or_default();
        *stored += chunk.stored_len;
        *encoded += chunk.raw_len;
        let way = format!("{}/{}", chunk_encoding::name(chunk.encoding), codec::name(chunk.codec));
        if !encodings.contains(&way) {
            encodings.push(way);
        }
    }
    if let Some(filters) = &index.filters {
        let (words, ids) = filters.bytes_by_table();
        by_column.insert("text filter, words".to_owned(), (words, words, Vec::new()));
        by_column.insert("text filter, identifiers".to_owned(), (ids, ids, Vec::new()));
    }
    let histogram = index.histogram_bytes();
    if histogram > 0 {
        by_column.insert("histogram".to_owned(), (histogram, histogram, Vec::new()));
    }
    let region = entry.index.end - entry.index.start - histogram;
    by_column.insert("index".to_owned(), (region, region, Vec::new()));
    let mut shares = Vec::with_capacity(by_column.len());
    for (column, (stored, encoded, encodings)) in by_column {
        shares.push(ColumnShare { column, stored, encoded, encodings: encodings.join(" ") });
    }
    shares.sort_by_key(|share| std::cmp::Reverse(share.stored));
    shares
}

impl fmt::Display for Description {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(commit) = &self.commit {
            writeln!(
                f,
                "log object {}/{}, flush {:032x}, row hash {:016x}",
                commit.position.writer, commit.position.seq, commit.flush_id, commit.row_hash
            )?;
            for receipt in &commit.receipts {
                let batches: u64 = receipt.batches.iter().map(|r| (r.end() - r.start()).saturating_add(1)).sum();
                writeln!(f, "  covers {batches} batches of {}", receipt.distributor)?;
            }
        }
        writeln!(f, "{} sections", self.sections.len())?;
        if let Some(format) = self.format {
            writeln!(f, "segment format {format}")?;
        }
        for (entry, shares) in &self.sections {
            describe_section(f, entry)?;
            for share in shares.iter().flatten() {
                let of_raw = 100.0 * share.stored as f64 / entry.raw_bytes.max(1) as f64;
                let of_stored = 100.0 * share.stored as f64 / entry.stored_bytes.max(1) as f64;
                writeln!(
                    f,
                    "    {:<28} {:>12} B  {of_stored:>5.1} % of stored  {of_raw:>6.2} % of raw  {}",
                    share.column, share.stored, share.encodings
                )?;
            }
        }
        Ok(())
    }
}

fn describe_section(f: &mut fmt::Formatter<'_>, entry: &SectionEntry) -> fmt::Result {
    let level = match entry.level {
        Level::FLUSHED => "flushed".to_owned(),
        Level::FOLDED => "folded".to_owned(),
        Level(other) => format!("level {other}"),
    };
    let ratio = entry.stored_bytes as f64 / entry.raw_bytes.max(1) as f64;
    writeln!(f, "section {} ({level}, run {:032x})", entry.key, entry.run_id)?;
    writeln!(f, "  {} rows in {} streams, {} to {}", entry.rows, entry.streams, Utc(entry.tmin), Utc(entry.tmax))?;
    writeln!(f, "  {} B raw, {} B stored ({ratio:.3} of raw)", entry.raw_bytes, entry.stored_bytes)?;
    writeln!(f, "  streams {} to {}", entry.first, entry.last)?;
    let sources: Vec<_> = entry.sources.iter().map(|(writer, seq)| format!("{writer}/{seq}")).collect();
    writeln!(f, "  pages at {:?}, index at {:?}, from {}", entry.data, entry.index, sources.join(" "))
}

/// An instant in RFC 3339 with milliseconds.
struct Utc(Timestamp);

impl fmt::Display for Utc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = Vec::with_capacity(24);
        civil::print(&mut text, self.0.as_nanos(), 3);
        f.write_str(&String::from_utf8_lossy(&text))
    }
}
