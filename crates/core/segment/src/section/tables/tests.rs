use proptest::prelude::*;

use super::*;
use crate::{
    object::{
        chunks::{Content, Held},
        page::PAGE_SHAPES,
    },
    write::group::{GroupWriter, Policy},
};

/// A section whose chunks each consist of one repeated byte.
struct Section {
    data: Vec<u8>,
    pages: Vec<PageMeta>,
    ends: Vec<usize>,
}

/// Writes pages of 1000 rows whose payloads have the given key, values and length.
fn write(policy: Policy, page_bytes: usize, payloads: &[Vec<(u64, u32, usize)>]) -> Section {
    let mut groups = GroupWriter::new(policy, page_bytes);
    let (mut data, mut pages, mut offset) = (Vec::new(), Vec::new(), 0);
    for (page, payloads) in payloads.iter().enumerate() {
        let mut chunks = Vec::new();
        for (number, &(key, cells, len)) in payloads.iter().enumerate() {
            let bytes = vec![(page * 31 + number) as u8; len];
            chunks.push(Chunk {
                column: Column::Payload(number as u32),
                encoding: 0,
                codec: (number % 2) as u8,
                offset,
                stored_len: len as u64,
                raw_len: (len << (number % 2)) as u64,
                crc: crc32fast::hash(&bytes),
                range: None,
            });
            offset += len as u64;
            match groups.held() {
                Some(held) => held.push(Held { content: Some(Content::Column { key, cells }), bytes: bytes.into() }),
                None => data.extend(bytes),
            }
        }
        pages.push(PageMeta {
            rows: 1000,
            first_row: 1000 * page as u64,
            tmin: Timestamp(page as i64 % 3),
            tmax: Timestamp(7),
            first_stream: page as u32,
            last_stream: page as u32 + 1,
            encoding: PAGE_SHAPES,
            line_bytes: 5,
            head: vec![page as u8; page % 4].into(),
            chunks,
        });
        if groups.is_full(pages.len(), offset) {
            groups.end(&mut pages, offset, &mut data).unwrap();
        }
    }
    groups.end(&mut pages, offset, &mut data).unwrap();
    Section { data, pages, ends: groups.ends().to_vec() }
}

fn blocks(section: &Section) -> Vec<Bytes> {
    encode(&[], &section.pages, &section.ends).into_iter().map(|(_, content)| content.into()).collect()
}

proptest! {
    #[test]
    fn tables_lead_to_every_chunk(
        policy in prop::sample::select(vec![Policy::Page, Policy::Width, Policy::Column]),
        page_bytes in 1usize..4000,
        payloads in prop::collection::vec(prop::collection::vec((0..50u64, 1..4u32, prop_oneof![0..3usize, 990..1010usize]), 0..45), 1..12),
    ) {
        let section = write(policy, page_bytes, &payloads);
        let blocks = blocks(&section);
        let (_, pages) = decode(&blocks[0], &blocks[1..]).unwrap();
        prop_assert_eq!(&pages, &section.pages);
        for chunk in pages.iter().flat_map(|page| &page.chunks) {
            let stored = &section.data[chunk.offset as usize..][..chunk.stored_len as usize];
            prop_assert_eq!(crc32fast::hash(stored), chunk.crc);
        }
    }
}

#[test]
fn the_fullest_columns_are_contiguous_and_the_others_share_two_lanes() {
    let page: Vec<_> = (0..150).map(|key| (key, 1000 - key as u32, if key % 2 == 0 { 300 } else { 2000 })).collect();
    let section = write(Policy::Column, 1 << 20, &vec![page; 20]);
    for number in 0..32 {
        let mut pairs = section.pages.windows(2).map(|pair| (pair[0].chunks[number], pair[1].chunks[number]));
        assert!(pairs.all(|(a, b)| a.offset + a.stored_len == b.offset), "column {number}");
    }
    assert_eq!(lanes_of(&section.pages).into_iter().max(), Some(33));
    let bytes: usize = blocks(&section).iter().map(Bytes::len).sum();
    assert!(bytes < 13 * 150 * 20, "{bytes} bytes before compression");
}

#[test]
fn changed_tables_are_rejected_or_stay_within_the_data() {
    let section = write(Policy::Column, 1, &vec![vec![(1, 5, 3), (2, 9, 4)]; 5]);
    let blocks = blocks(&section);
    assert!(decode(&blocks[0], &blocks[2..]).is_err());
    for (number, block) in blocks.iter().enumerate() {
        for (at, value) in (0..block.len()).flat_map(|at| [0, 1, 2, 0x7f, 0x80, 0xff].map(|value| (at, value))) {
            let mut changed = block.to_vec();
            changed[at] = value;
            let mut blocks = blocks.clone();
            blocks[number] = changed.into();
            let Ok((_, pages)) = decode(&blocks[0], &blocks[1..]) else { continue };
            assert_eq!(crate::object::page::stored_end(&pages), section.data.len() as u64, "block {number}, byte {at}");
        }
    }
}
