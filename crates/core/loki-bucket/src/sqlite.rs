//! Scan of one table of an SQLite database file, the newer container of delete requests.

use std::io::{Read, Seek};

use skald_model::varint::Reader;

use crate::{
    FormatError,
    primitives::{BoundedFile, be_u32},
};

pub(crate) const MAGIC: &[u8; 16] = b"SQLite format 3\0";

/// Size of the file header, which precedes the content of page 1.
const HEADER_BYTES: usize = 100;

/// The least usable size of a page that the format allows.
const USABLE_BYTES_MIN: usize = 480;

/// Root page of the table that lists all tables.
const SCHEMA_ROOT: u32 = 1;

const INTERIOR_PAGE: u8 = 0x05;
const LEAF_PAGE: u8 = 0x0d;

/// Limit of a row. Loki's largest value is a query of 128 KB.
const ROW_BYTES_MAX: u64 = 1 << 20;

const MALFORMED: FormatError = FormatError::Malformed("SQLite page");

/// A column of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    Integer(i64),
    Text(&'a [u8]),
    /// Null, a float or a blob.
    Other,
}

/// Callback for a row.
type Visit<'a> = dyn FnMut(&[Value<'_>]) -> Result<(), FormatError> + 'a;

/// Calls `visit` with the `columns` of each row of `table`.
pub(crate) fn for_each_row(
    mut file: BoundedFile<impl Read + Seek>,
    table: &str,
    columns: &[&str],
    visit: &mut Visit<'_>,
) -> Result<(), FormatError> {
    let header = file.read(0, HEADER_BYTES as u64, "SQLite header")?;
    let page_bytes = match u16::from_be_bytes([header[16], header[17]]) {
        1 => 1 << 16,
        bytes => usize::from(bytes),
    };
    let usable_bytes = page_bytes.checked_sub(header[20].into()).filter(|&bytes| bytes >= USABLE_BYTES_MIN);
    let usable_bytes = usable_bytes.ok_or(FormatError::Malformed("SQLite header"))?;
    let mut database = Database { unread_pages: file.len() / page_bytes as u64, file, page_bytes, usable_bytes };

    let mut found = None;
    database.scan(SCHEMA_ROOT, &mut |row| {
        if let [Value::Text(b"table"), Value::Text(name), _, Value::Integer(root), Value::Text(sql)] = *row
            && name == table.as_bytes()
        {
            found = u32::try_from(root).ok().zip(column_numbers(&String::from_utf8_lossy(sql), columns));
        }
        Ok(())
    })?;
    let (root, numbers) = found.ok_or(FormatError::Malformed("SQLite schema"))?;
    database.scan(root, &mut |row| {
        visit(&numbers.iter().map(|&number| row.get(number).copied().unwrap_or(Value::Other)).collect::<Vec<_>>())
    })
}

/// Positions of `columns` in a `CREATE TABLE` statement without nested commas.
fn column_numbers(sql: &str, columns: &[&str]) -> Option<Vec<usize>> {
    let names = sql.split_once('(')?.1.split(',').map(|definition| definition.split_whitespace().next());
    columns.iter().map(|column| names.clone().position(|name| name == Some(column))).collect()
}

struct Database<F> {
    file: BoundedFile<F>,
    page_bytes: usize,
    /// Size of a page without its reserved end.
    usable_bytes: usize,
    /// Budget of all scans. Valid trees visit each page once, so cycles and shared pages exhaust it.
    unread_pages: u64,
}

impl<F: Read + Seek> Database<F> {
    fn scan(&mut self, root: u32, visit: &mut Visit<'_>) -> Result<(), FormatError> {
        let mut stack = vec![root];
        while let Some(number) = stack.pop() {
            let page = self.page(number)?;
            let header = &page[if number == SCHEMA_ROOT { HEADER_BYTES } else { 0 }..];
            let (is_leaf, count) = (header[0] == LEAF_PAGE, usize::from(u16::from_be_bytes([header[3], header[4]])));
            if !is_leaf {
                if header[0] != INTERIOR_PAGE {
                    return Err(MALFORMED);
                }
                stack.push(be_u32(&mut Reader::new(&header[8..])).ok_or(MALFORMED)?);
            }
            let pointers = header[if is_leaf { 8 } else { 12 }..].get(..2 * count).ok_or(MALFORMED)?;
            let mut unread = page.len();
            for &pointer in pointers.as_chunks().0 {
                let offset = usize::from(u16::from_be_bytes(pointer));
                let mut cell = Reader::new(page.get(offset..).ok_or(MALFORMED)?);
                if is_leaf {
                    visit(&decode_row(&self.payload(&mut cell)?).ok_or(FormatError::Malformed("SQLite row"))?)?;
                } else {
                    stack.push(be_u32(&mut cell).ok_or(MALFORMED)?);
                }
                // Cells that share their bytes would multiply the work.
                unread = unread.checked_sub(cell.position()).ok_or(MALFORMED)?;
            }
        }
        Ok(())
    }

    fn page(&mut self, number: u32) -> Result<Vec<u8>, FormatError> {
        self.unread_pages = self.unread_pages.checked_sub(1).ok_or(FormatError::Malformed("SQLite tree"))?;
        let index = u64::from(number.checked_sub(1).ok_or(MALFORMED)?);
        self.file.read(index * self.page_bytes as u64, self.usable_bytes as u64, "SQLite page")
    }

    /// Reads the payload of a leaf cell, with the part in overflow pages.
    fn payload(&mut self, cell: &mut Reader<'_>) -> Result<Vec<u8>, FormatError> {
        let (len, _row_id) = varint(cell).zip(varint(cell)).ok_or(MALFORMED)?;
        if len > ROW_BYTES_MAX {
            return Err(FormatError::TooLarge("an SQLite row", ROW_BYTES_MAX));
        }
        // The file format defines by these formulas how much of the payload is in the cell.
        let (len, usable) = (len as usize, self.usable_bytes);
        let (local_max, local_min) = (usable - 35, (usable - 12) * 32 / 255 - 23);
        let local = match len.checked_sub(local_min).map(|excess| local_min + excess % (usable - 4)) {
            _ if len <= local_max => len,
            Some(local) if local <= local_max => local,
            _ => local_min,
        };
        let mut payload = cell.take(local).ok_or(MALFORMED)?.to_vec();
        let mut next = if local < len { be_u32(cell) } else { None };
        while payload.len() < len {
            let page = self.page(next.ok_or(MALFORMED)?)?;
            next = be_u32(&mut Reader::new(&page));
            payload.extend_from_slice(&page[4..usable.min(4 + len - payload.len())]);
        }
        Ok(payload)
    }
}

fn decode_row(payload: &[u8]) -> Option<Vec<Value<'_>>> {
    let mut header = Reader::new(payload);
    let header_bytes = usize::try_from(varint(&mut header)?).ok()?;
    let (mut body, mut row) = (Reader::new(payload.get(header_bytes..)?), Vec::new());
    while header.position() < header_bytes {
        let serial_type = usize::try_from(varint(&mut header)?).ok()?;
        row.push(match serial_type {
            0 => Value::Other,
            1..=6 => {
                let bytes = body.take([1, 2, 3, 4, 6, 8][serial_type - 1])?;
                let sign = i64::from(bytes[0] as i8) >> 8;
                Value::Integer(bytes.iter().fold(sign, |number, &byte| number << 8 | i64::from(byte)))
            }
            7 => body.take(8).map(|_| Value::Other)?,
            8 | 9 => Value::Integer(serial_type as i64 - 8),
            _ => {
                let bytes = body.take(serial_type.checked_sub(12)? / 2)?;
                if serial_type % 2 == 1 { Value::Text(bytes) } else { Value::Other }
            }
        });
    }
    Some(row)
}

/// SQLite's varint: big-endian groups of seven bits, and all eight bits of a ninth byte.
fn varint(reader: &mut Reader<'_>) -> Option<u64> {
    let mut value = 0;
    for _ in 0..8 {
        let byte = reader.u8()?;
        value = value << 7 | u64::from(byte & 0x7f);
        if byte < 0x80 {
            return Some(value);
        }
    }
    Some(value << 8 | u64::from(reader.u8()?))
}
