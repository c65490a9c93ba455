//! SQLite files with Loki's table of delete requests.

const PAGE_BYTES: usize = 512;

const SCHEMA: &str = "CREATE TABLE requests (\n id TEXT PRIMARY KEY,\n user_id TEXT NOT NULL,\n completed_at INT,\n \
                      start_time INT NOT NULL,\n end_time INT NOT NULL,\n query TEXT NOT NULL\n)";

/// Serial type and bytes of a column.
type Column = (usize, Vec<u8>);

/// Encodes an unpacked file from tenant, query, start and end of at least one request. Each has a leaf of its own.
pub fn sqlite_deletes(requests: &[(&str, &str, i64, i64)]) -> Vec<u8> {
    let text = |text: &str| (13 + 2 * text.len(), text.as_bytes().to_vec());
    let integer = |number: i64| (5, number.to_be_bytes()[2..].to_vec());
    let (mut file, mut leaves) = (vec![0; PAGE_BYTES], Vec::new());
    for &(tenant, query, from_ms, through_ms) in requests {
        let row = [text("id"), text(tenant), (0, Vec::new()), integer(from_ms), integer(through_ms), text(query)];
        let cell = leaf_cell(&mut file, &row);
        leaves.push(append(&mut file, &page(Vec::new(), &[cell], None)));
    }
    let right = leaves.pop();
    let cells: Vec<_> = leaves.iter().map(|leaf| [&leaf.to_be_bytes()[..], &[1]].concat()).collect();
    let root = append(&mut file, &page(Vec::new(), &cells, right));

    let schema = [text("table"), text("requests"), text("requests"), integer(root.into()), text(SCHEMA)];
    let mut header = [&b"SQLite format 3\0"[..], &(PAGE_BYTES as u16).to_be_bytes()].concat();
    header.resize(100, 0);
    let first = page(header, &[leaf_cell(&mut file, &schema)], None);
    file[..PAGE_BYTES].copy_from_slice(&first);
    file
}

/// Appends a page and returns its number.
fn append(file: &mut Vec<u8>, page: &[u8]) -> u32 {
    file.extend_from_slice(page);
    file.resize(file.len().next_multiple_of(PAGE_BYTES), 0);
    (file.len() / PAGE_BYTES) as u32
}

/// A leaf, or with a rightmost child an interior page.
fn page(mut page: Vec<u8>, cells: &[Vec<u8>], right: Option<u32>) -> Vec<u8> {
    page.extend([if right.is_some() { 0x05 } else { 0x0d }, 0, 0, 0, cells.len() as u8, 0, 0, 0]);
    page.extend(right.into_iter().flat_map(u32::to_be_bytes));
    let mut offset = page.len() + 2 * cells.len();
    for cell in cells {
        page.extend((offset as u16).to_be_bytes());
        offset += cell.len();
    }
    page.extend(cells.concat());
    assert!(page.len() <= PAGE_BYTES, "the cells do not fit");
    page.resize(PAGE_BYTES, 0);
    page
}

/// Encodes a cell, and appends its overflow pages to `file`.
fn leaf_cell(file: &mut Vec<u8>, row: &[Column]) -> Vec<u8> {
    let varint = |number: usize| [0x80 | (number >> 7) as u8, number as u8 & 0x7f];
    let mut payload = vec![1 + 2 * row.len() as u8];
    payload.extend(row.iter().flat_map(|(serial_type, _)| varint(*serial_type)));
    payload.extend(row.iter().flat_map(|(_, bytes)| bytes));
    // For pages of 512 bytes, a cell holds 39 to 477 bytes of a payload that overflows.
    let fitting = |local: &usize| *local <= 477;
    let local = Some(payload.len()).filter(fitting).or_else(|| Some(39 + (payload.len() - 39) % 508).filter(fitting));
    let (local, overflow) = payload.split_at(local.unwrap_or(39));
    let first = overflow.chunks(508).rev().fold(0u32, |next, part| append(file, &[&next.to_be_bytes(), part].concat()));
    [&varint(payload.len())[..], &[1], local, &first.to_be_bytes()[..if first == 0 { 0 } else { 4 }]].concat()
}
