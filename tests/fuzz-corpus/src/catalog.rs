//! Catalog objects: roots, pages and seals.

use std::sync::LazyLock;

use skald_catalog::{Entry, PageRef, Root, decode_page, decode_seal, encode_page, encode_seal, is_seal};
use xxhash_rust::xxh3::xxh3_128;

/// Magic numbers of roots, pages and seals, and their common version.
const KINDS: [&[u8; 8]; 3] = [b"SKALDROO", b"SKALDPAG", b"SKALDEND"];
const VERSION: u8 = 1;

/// An arbitrary page reference. Cached, because building it takes longer than decoding an input.
static REFERENCE: LazyLock<PageRef> =
    LazyLock::new(|| encode_page(1, &[crate::seeds::entry("log/ing-0/00000000000000000001", "t")]).0);

/// Decodes the input as each kind of object, both unchanged and wrapped in a valid envelope.
pub fn catalog_root(data: &[u8]) {
    read(data);
    for kind in KINDS {
        let mut sealed = [&kind[..], &[VERSION], data].concat();
        sealed.extend_from_slice(&crc32fast::hash(&sealed).to_le_bytes());
        read(&sealed);
    }
}

fn read(bytes: &[u8]) {
    if let Ok(root) = Root::decode(bytes) {
        let again = root.encode();
        assert_eq!(Root::decode(&again).as_ref(), Ok(&root));
        page(&root.added);
    }
    if let Ok(position) = decode_seal(bytes) {
        assert_eq!(decode_seal(&encode_seal(&position)), Ok(position));
        assert!(is_seal(bytes));
    }
    // A page is validated against its reference. Only the hash of that reference is known here.
    let reference = PageRef { hash: xxh3_128(bytes), ..REFERENCE.clone() };
    if let Ok(table) = decode_page(&reference, bytes) {
        page(table.entries());
    }
}

/// Checks that decoded entries, which are always sorted, survive a round trip through a page.
fn page(entries: &[Entry]) {
    if entries.is_empty() {
        return;
    }
    let (reference, bytes) = encode_page(1, entries);
    let table = decode_page(&reference, &bytes).expect("own encoding");
    assert_eq!(table.entries(), entries);
    for entry in entries {
        let at = entry.section.tmin;
        let _ = table.find(entry.tenant(), at..at).count();
    }
}
