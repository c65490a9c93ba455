//! Traversal of a bbolt file, the container of boltdb-shipper's index and of delete requests.

use std::io::{Read, Seek};

use crate::{FormatError, primitives::BoundedFile};

const MAGIC: u32 = 0xed0c_daed;
const META_BYTES: u64 = 72;

/// Size of a page header, of an element, and of the header of a bucket's value.
const HEADER_BYTES: usize = 16;

const BRANCH_PAGE: u16 = 1;
const LEAF_PAGE: u16 = 2;
const BUCKET_ELEMENT: u32 = 1;

/// Limit of a page with its overflow pages. Loki's largest value is a query of 128 KB.
const PAGE_BYTES_MAX: u64 = 16 << 20;

/// Limit of the depth of a tree. Real ones have fewer than ten levels.
const DEPTH_MAX: u64 = 32;

const PART: &str = "bbolt page";

/// Callback for a key and its value.
type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> Result<(), FormatError> + 'a;

/// Calls `visit` for each key and value of all top-level buckets.
pub(crate) fn for_each_pair(mut file: BoundedFile<impl Read + Seek>, visit: &mut Visit<'_>) -> Result<(), FormatError> {
    let first = Meta::read(&mut file, 0)?;
    let second = Meta::read(&mut file, first.page_bytes)?;
    let meta = if second.transaction > first.transaction { second } else { first };
    let unread_bytes = file.len();
    let mut tree = Tree { file, page_bytes: meta.page_bytes, unread_bytes, visit };
    tree.walk_page(meta.root, Scope::Root, 0)
}

struct Meta {
    page_bytes: u64,
    root: u64,
    transaction: u64,
}

impl Meta {
    fn read(file: &mut BoundedFile<impl Read + Seek>, offset: u64) -> Result<Self, FormatError> {
        let page = file.read(offset, META_BYTES, "bbolt meta page")?;
        let page_bytes = u64::from(le_u32(&page, 24)?);
        if le_u32(&page, 16)? != MAGIC || page_bytes < META_BYTES {
            return Err(FormatError::Malformed("bbolt meta page"));
        }
        Ok(Self { page_bytes, root: le_u64(&page, 32)?, transaction: le_u64(&page, 64)? })
    }
}

/// The tree that a page belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// The tree of top-level buckets.
    Root,
    /// The tree of one bucket.
    Bucket,
}

struct Tree<'a, 'v, F> {
    file: BoundedFile<F>,
    page_bytes: u64,
    /// Budget of the traversal. A valid tree visits each page once, so cycles and shared pages exhaust it.
    unread_bytes: u64,
    visit: &'a mut Visit<'v>,
}

impl<F: Read + Seek> Tree<'_, '_, F> {
    fn walk_page(&mut self, number: u64, scope: Scope, depth: u64) -> Result<(), FormatError> {
        let offset = number.checked_mul(self.page_bytes).ok_or(FormatError::Malformed(PART))?;
        let header = self.file.read(offset, HEADER_BYTES as u64, PART)?;
        let len = (u64::from(le_u32(&header, 12)?) + 1) * self.page_bytes;
        if len > PAGE_BYTES_MAX {
            return Err(FormatError::TooLarge("a bbolt page", PAGE_BYTES_MAX));
        }
        self.unread_bytes = self.unread_bytes.checked_sub(len).ok_or(FormatError::Malformed("bbolt tree"))?;
        let page = self.file.read(offset, len, PART)?;
        self.walk(&page, scope, depth)
    }

    fn walk(&mut self, page: &[u8], scope: Scope, depth: u64) -> Result<(), FormatError> {
        if depth > DEPTH_MAX {
            return Err(FormatError::TooLarge("the depth of a bbolt tree", DEPTH_MAX));
        }
        let (flags, count) = (u16::from_le_bytes(array(page, 8)?), u16::from_le_bytes(array(page, 10)?));
        let mut unread = page.len();
        for element in (1..=usize::from(count)).map(|number| number * HEADER_BYTES) {
            match flags {
                BRANCH_PAGE => self.walk_page(le_u64(page, element + 8)?, scope, depth + 1)?,
                LEAF_PAGE => {
                    let (is_bucket, key, value) = leaf_element(page, element)?;
                    // Elements that share their bytes would multiply the work.
                    unread = unread.checked_sub(key.len() + value.len()).ok_or(FormatError::Malformed(PART))?;
                    match (scope, is_bucket) {
                        (Scope::Root, true) => self.walk_bucket(value, depth + 1)?,
                        (Scope::Bucket, false) => (self.visit)(key, value)?,
                        (Scope::Root, false) | (Scope::Bucket, true) => {}
                    }
                }
                _ => return Err(FormatError::Malformed(PART)),
            }
        }
        Ok(())
    }

    fn walk_bucket(&mut self, value: &[u8], depth: u64) -> Result<(), FormatError> {
        match le_u64(value, 0)? {
            // A small bucket has its only page inside the value.
            0 => self.walk(value.get(HEADER_BYTES..).ok_or(FormatError::Malformed(PART))?, Scope::Bucket, depth),
            root => self.walk_page(root, Scope::Bucket, depth),
        }
    }
}

/// Returns whether the element is a bucket, its key and its value.
fn leaf_element(page: &[u8], element: usize) -> Result<(bool, &[u8], &[u8]), FormatError> {
    let field = |number: usize| le_u32(page, element + 4 * number);
    let key_start = element + field(1)? as usize;
    let value_start = key_start + field(2)? as usize;
    let value_end = value_start + field(3)? as usize;
    let (key, value) =
        page.get(key_start..value_start).zip(page.get(value_start..value_end)).ok_or(FormatError::Malformed(PART))?;
    Ok((field(0)? & BUCKET_ELEMENT != 0, key, value))
}

fn array<const N: usize>(bytes: &[u8], offset: usize) -> Result<[u8; N], FormatError> {
    bytes.get(offset..).and_then(<[u8]>::first_chunk).copied().ok_or(FormatError::Malformed(PART))
}

fn le_u32(bytes: &[u8], offset: usize) -> Result<u32, FormatError> {
    array(bytes, offset).map(u32::from_le_bytes)
}

fn le_u64(bytes: &[u8], offset: usize) -> Result<u64, FormatError> {
    array(bytes, offset).map(u64::from_le_bytes)
}
