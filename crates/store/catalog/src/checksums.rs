//! Checks the content of an object by its checksums alone.

use bytes::Bytes;
use skald_segment::{Directory, SectionEntry, SectionIndex};

/// Whether the directory of `body`, and the indexes and pages of its `sections`, match their checksums. Unlike
/// [`check_object`](crate::check_object), this decodes no page.
pub fn matches_checksums(sections: &[SectionEntry], body: &Bytes) -> bool {
    Directory::locate(body, body.len() as u64).is_ok() && sections.iter().all(|section| is_intact(section, body))
}

fn is_intact(section: &SectionEntry, body: &Bytes) -> bool {
    let stored = body.get(section.index.start as usize..section.index.end as usize);
    let Some(Ok(index)) = stored.map(|stored| SectionIndex::decode(section, &body.slice_ref(stored))) else {
        return false;
    };
    index.pages().iter().flat_map(|page| &page.chunks).all(|chunk| {
        let start = (section.data.start + chunk.offset) as usize;
        body.get(start..start + chunk.stored_len as usize).is_some_and(|stored| crc32fast::hash(stored) == chunk.crc)
    })
}
