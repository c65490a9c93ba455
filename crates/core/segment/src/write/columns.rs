//! Encodes the lines of a page as shapes and columns. `docs/format/segment-2-lines.md` specifies the result.
//!
//! How lines are cut is the writer's policy, on which no reader relies. [`encode`] lists the steps:
//!
//! - `containers`: chooses the irregular objects and arrays that stay one value.
//! - `structures`: cuts JSON and `logfmt` at their keys, and finds the long messages in JSON.
//! - `skeleton`: cuts quoted strings and words with a digit out of plain text and messages.
//! - `generalise`: merges rare skeletons, so that a page has few shapes.
//! - `shapes`, `keys`: give each row its shape, and each slot the key of its column.
//! - `gather`: finds constant slots, gathers the cells of each column, and pools the columns with few of them.
//! - `values`, `integers`, `output`: encode one column.
//! - `objects`: gives the frequent keys of objects in one slot columns of their own.
//! - `sizes`: decides whether the result is small enough, and how much a path index may add.
//! - `paths`: writes the path index, and extracts columns from objects.
//! - `sketch`: adds the values to the sketches of the section.
//!
//! # Reading path
//!
//! A page of format 2, as ingesters and compactors write it. `docs/format/columns.md` explains the terms.
//!
//! 1. [`crate::write::columns`]: `encode()` lists the steps, and keeps the result only if `restored()` gives back every
//!    byte.
//! 2. [`crate::write::columns::structures`]: `of()` cuts JSON and `logfmt`. `containers.rs` chooses the objects and
//!    arrays that stay one value.
//! 3. [`crate::write::columns::skeleton`]: `cut_line()` cuts text. `generalise.rs` merges rare skeletons.
//! 4. [`crate::write::columns::gather`]: `of()` finds constants, and gathers the cells of each column by the keys from
//!    `keys.rs`.
//! 5. [`crate::write::columns::values`]: `put()` chooses the encoding of a column, and `integers.rs` the packing of its
//!    numbers.
//! 6. [`crate::write::columns::sizes`]: `room()` leaves a very irregular page as text, and `budget()` limits its
//!    path index.
//! 7. [`crate::write::columns::paths`]: `encode()` writes that path index (`docs/format/paths.md`), and extracts the
//!    frequent values within objects into columns.

mod containers;
mod gather;
mod generalise;
mod integers;
mod keys;
mod objects;
mod output;
mod paths;
mod shapes;
mod sizes;
mod skeleton;
mod sketch;
mod structures;
mod values;

use std::rc::Rc;

use bytes::Bytes;
use skald_model::{ColumnBuilder, varint};

use crate::{
    columns::{
        CELLS_MAX, ONE_BYTE_SHAPES_MAX, SharedOffsets,
        description::{HAS_SKETCHES, HAS_WHOLE_LINES, IN_HEAD, IN_PAYLOAD, PageDescription, SHORT_BYTES_MAX},
        encoding::{POOLED, Payloads},
        page_head::PageHead,
        paths::PageOutline,
    },
    encoding::{
        codec::{self, Codec, Compressor},
        extract::Extractor,
        format::EXPANDED_BYTES_MAX,
    },
    error::WriteError,
    execute::{OpenPage, Selection},
    indexes::sketch::SketchWriter,
    object::chunks::{Content, Payload},
};
use gather::Columns;
use output::Output;
pub(crate) use paths::EncodedPaths;
use paths::PageValues;
use shapes::Shaped;
use sizes::Sizes;
use structures::Structures;
use values::Form;

/// Descriptions that are not short and exceed this part of their lines are payloads. They would weigh on the index, which
/// every query reads.
const HEAD_BYTES_DIVISOR: usize = 128;
/// Shapes do not pay off if less than this part of the bytes has one.
const SHAPED_BYTES_DIVISOR: usize = 4;

/// The byte range of a value in the lines of a page.
type Cell = (u32, u32);

/// The codec, and the buffers that a writer reuses between pages.
pub(crate) struct Tools<'a> {
    pub(crate) codec: Codec,
    pub(crate) compressor: &'a mut Compressor,
    pub(crate) extractor: &'a mut Extractor,
}

/// The lines of a page, encoded.
pub(crate) struct EncodedLines {
    pub(crate) head: Bytes,
    /// In the order of their numbers.
    pub(crate) payloads: Vec<Payload>,
    pub(crate) paths: Option<EncodedPaths>,
}

/// Encodes `lines`, and adds their values to `sketches`. Returns `None` if all of them should stay whole.
pub(crate) fn encode(
    lines: &ColumnBuilder,
    timestamps: &[i64],
    tools: Tools<'_>,
    sketches: &mut SketchWriter,
) -> Result<Option<EncodedLines>, WriteError> {
    assert_eq!(timestamps.len(), lines.ends.len(), "every line has a timestamp");
    // Readers reject columns that expand beyond this size.
    if lines.bytes.len() > EXPANDED_BYTES_MAX / 2 {
        return Ok(None);
    }
    let shaped = Shaped::of(lines, &Structures::of(lines));
    let shaped_bytes = lines.bytes.len() - shaped.whole_bytes;
    if shaped.shapes.is_empty()
        || shaped_bytes * SHAPED_BYTES_DIVISOR < lines.bytes.len()
        || shaped.cells.len() > CELLS_MAX
    {
        return Ok(None);
    }
    let columns = Columns::of(&lines.bytes, &shaped);

    let mut out = Output::new(tools);
    let has_sketches = sketch::is_useful(&shaped);
    let flags = u8::from(columns.has_whole_lines) * HAS_WHOLE_LINES + u8::from(has_sketches) * HAS_SKETCHES;
    out.description.push(flags);
    columns.put_shapes(&mut out.description);
    put_codes(&shaped, columns.has_whole_lines, &mut out)?;
    let forms = put_columns(&columns, timestamps, has_sketches, &mut out)?;

    // The page is restored before it is stored, so that a fault of the encoder cannot lose data.
    let description = Bytes::from(std::mem::take(&mut out.description));
    let decoded = PageDescription::decode(&description, SharedOffsets::default());
    let Some(mut page) = decoded.as_ref().and_then(|decoded| restored(decoded, &out.payloads, lines, timestamps))
    else {
        debug_assert!(false, "the columns do not restore the lines");
        return Ok(None);
    };
    let is_apart = description.len() > SHORT_BYTES_MAX.max(lines.bytes.len() / HEAD_BYTES_DIVISOR);
    let head = if is_apart { put_apart(&description, &mut out)? } else { [&[IN_HEAD], &description[..]].concat() };

    let mut paths = None;
    let sizes = Sizes { shaped: &shaped, lines: &lines.bytes, head: &head };
    let Some(room) = sizes.room(&columns, &mut out)? else { return Ok(None) };
    if sizes.needs_path_index(&description, &columns) {
        let budget = sizes.budget(room, &mut out)?;
        let Ok((head, codes)) = page.head().and_then(|head| Ok((head, page.codes()?))) else { return Ok(None) };
        let outline = PageOutline::of(&head, &codes.sizes);
        let values = PageValues { outline: &outline, lines, codes: &shaped.codes, columns: &columns };
        paths = paths::encode(values, budget, &mut out)?;
    }
    if has_sketches && !is_apart {
        sketch::add(&columns, &forms, sketches);
    }
    Ok(Some(EncodedLines { head: head.into(), payloads: out.payloads, paths }))
}

/// Writes the code of each row, unless all have the same.
fn put_codes(shaped: &Shaped, has_whole_lines: bool, out: &mut Output<'_>) -> Result<(), WriteError> {
    if shaped.shapes.len() + usize::from(has_whole_lines) > 1 {
        out.put_codes(&shaped.codes.iter().map(|&code| code as u8).collect::<Vec<_>>())?;
    }
    if shaped.shapes.len() > ONE_BYTE_SHAPES_MAX {
        out.put_codes(&shaped.codes.iter().map(|&code| (code >> 8) as u8).collect::<Vec<_>>())?;
    }
    out.end_column(Content::Shapes);
    Ok(())
}

/// Writes the columns and their pool. Returns the form of each column.
fn put_columns<'l>(
    columns: &Columns<'l>,
    timestamps: &[i64],
    has_sketches: bool,
    out: &mut Output<'_>,
) -> Result<Vec<Form<'l>>, WriteError> {
    let mut forms = Vec::with_capacity(columns.columns.len());
    let mut pool = Vec::new();
    for column in &columns.columns {
        let form = if column.is_pooled {
            out.head.push(POOLED);
            pool.extend_from_slice(&column.texts);
            Form::Texts
        } else if column.has_objects && objects::put(&column.texts, out)? {
            Form::Texts
        } else {
            values::put(&column.texts, Some(&|position| timestamps[column.rows[position] as usize]), out)?
        };
        if has_sketches && form != Form::Listed {
            varint::put_u64(&mut out.head, sketch::key(column).into());
        }
        out.end_column(Content::Column { key: column.key, cells: column.texts.len() as u32 });
        forms.push(form);
    }
    if !pool.is_empty() {
        values::put_texts(&pool, out)?;
        out.end_column(output::MIXED);
    }
    Ok(forms)
}

/// Returns the page that a description and its payloads give, if it restores exactly `lines`.
fn restored<'d>(
    description: &'d PageDescription,
    payloads: &[Payload],
    lines: &ColumnBuilder,
    timestamps: &[i64],
) -> Option<OpenPage<'d>> {
    let chunks = payloads.iter().map(|payload| Some((payload.stored.clone().into(), crc32fast::hash(&payload.stored))));
    let all = Selection::all(timestamps.to_vec());
    let head = Rc::new(PageHead::read(description.page(), 0)?);
    let mut page = OpenPage::new(Some(head), Payloads::numbered(chunks), all.len(), lines.bytes.len() as u64).ok()?;
    page.restores(&all, lines).then_some(page)
}

/// Makes the description the last payload. Returns the head.
fn put_apart(description: &[u8], out: &mut Output<'_>) -> Result<Vec<u8>, WriteError> {
    let Output { tools, payloads, .. } = out;
    let (codec, stored) = tools.compressor.compress(tools.codec, description)?;
    let mut head = vec![IN_PAYLOAD + codec];
    varint::put_u64(&mut head, payloads.len() as u64);
    varint::put_u64(&mut head, description.len() as u64);
    payloads.push(Payload {
        content: Content::Shapes,
        codec: codec::NONE,
        stored: stored.to_vec(),
        raw_len: stored.len(),
    });
    Ok(head)
}

/// Returns the byte range of the line in `row`.
fn line(lines: &ColumnBuilder, row: usize) -> Cell {
    (row.checked_sub(1).map_or(0, |before| lines.ends[before]), lines.ends[row])
}

/// Returns the value in a byte range of `lines`.
#[inline(always)]
fn text(lines: &[u8], (start, end): Cell) -> &[u8] {
    &lines[start as usize..end as usize]
}

/// Combines two hashes.
#[inline]
fn mix(hash: u64, other: u64) -> u64 {
    (hash.rotate_left(23) ^ other).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
