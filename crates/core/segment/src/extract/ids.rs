//! Identifiers: random hexadecimal digits that a codec can only halve, at a price, and that break up the
//! text around them. Packed two a byte they take as much as that, and nothing compresses them.
//!
//! Identifiers that a page has more than once are left alone: there a codec refers to the first one.

use std::ops::Range;

use crate::masks::{BLOCK, Block, all_of, for_each_block, mask};

/// Shorter runs of digits gain less than their marker costs.
pub(super) const DIGITS_MIN: usize = 16;
/// What a kind of one byte can count; longer runs are cut.
const DIGITS_MAX: usize = 510;
/// The kind of an identifier in the form 8-4-4-4-12. Other kinds are the number of bytes of packed digits.
pub(crate) const UUID: u8 = 0;
pub(crate) const UUID_LEN: usize = 36;
const UUID_BYTES: usize = 16;

/// An identifier in the lines.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found {
    pub(super) start: usize,
    pub(super) kind: u8,
    /// Another one has the same digits.
    pub(super) repeated: bool,
}

impl Found {
    pub(super) fn end(self) -> usize {
        self.start + if self.kind == UUID { UUID_LEN } else { usize::from(self.kind) * 2 }
    }

    fn packed_len(self) -> usize {
        packed_len(self.kind)
    }
}

/// Bytes that the digits of an identifier take.
pub(crate) fn packed_len(kind: u8) -> usize {
    if kind == UUID { UUID_BYTES } else { kind.into() }
}

/// 0 to 15 for digits in lower case, 16 for other bytes.
const DIGIT: [u8; 256] = {
    let mut table = [16; 256];
    let mut value = 0;
    while value < 16 {
        table[b"0123456789abcdef"[value as usize] as usize] = value;
        value += 1;
    }
    table
};

pub(crate) fn is_digit(byte: u8) -> bool {
    DIGIT[usize::from(byte)] < 16
}

/// Runs of digits with at least one letter (numbers in decimals resemble one another, and a codec sees
/// that), and UUIDs; in ascending order.
pub(super) fn find(lines: &[u8], found: &mut Vec<Found>) {
    /// Digits of the last group of a UUID, the shortest run that matters.
    const RUN_MIN: usize = 12;
    found.clear();
    let mut floor = 0;
    for_each_run(lines, RUN_MIN, |mut start, run_end| {
        while run_end - start > DIGITS_MAX {
            floor = add(lines, start..start + DIGITS_MAX, floor, found);
            start += DIGITS_MAX;
        }
        floor = add(lines, start..run_end, floor, found);
    });
}

/// Calls `visit` with start and end of each run of at least `least` digits.
#[inline(always)]
fn for_each_run(text: &[u8], len_min: usize, mut visit: impl FnMut(usize, usize)) {
    let digits = |block: &Block| mask(block, |byte| (byte.wrapping_sub(b'0') < 10) | (byte.wrapping_sub(b'a') < 6));
    // The mask of the block before, and the start of a run that has not ended.
    let (mut before, mut open) = (0u64, None);
    for_each_block(text, 0, |start, block| {
        let here = digits(block);
        // Bit `n`: the `least` bytes before the block's byte `n` are digits. One bit more says so of the next block.
        let in_run = all_of(u128::from(before) | u128::from(here) << BLOCK, len_min) >> (BLOCK - len_min);
        let mut changes = (in_run ^ in_run >> 1) as u64;
        while changes != 0 {
            let at = start + changes.trailing_zeros() as usize;
            changes &= changes - 1;
            match open.take() {
                None => open = Some(at + 1 - len_min),
                Some(first) => visit(first, at),
            }
        }
        before = here;
    });
}

/// Adds the identifier that a run of digits is or ends, unless it begins before `floor`. Returns the end of the last one.
#[inline(always)]
fn add(lines: &[u8], Range { start, end }: Range<usize>, floor: usize, found: &mut Vec<Found>) -> usize {
    let run = &lines[start..end];
    let id = if run.len() >= DIGITS_MIN && has_letter(run) {
        Found { start, kind: (run.len() / 2) as u8, repeated: false }
    } else if run.len() == 12
        && let Some(first) = end.checked_sub(UUID_LEN).filter(|&first| first >= floor)
        && is_uuid(&lines[first..end])
    {
        Found { start: first, kind: UUID, repeated: false }
    } else {
        return floor;
    };
    found.push(id);
    id.end()
}

/// True when `digits` are not all decimal. Letters have bit 6; the first 16 are looked at together.
#[inline(always)]
fn has_letter(digits: &[u8]) -> bool {
    let first = digits.first_chunk().map_or(0, |first| u128::from_le_bytes(*first));
    first & u128::from_le_bytes([0x40; 16]) != 0 || digits.iter().any(u8::is_ascii_lowercase)
}

pub(crate) fn is_uuid(text: &[u8]) -> bool {
    text[UUID_LEN - 13] == b'-'
        && text.iter().enumerate().all(|(i, &b)| if matches!(i, 8 | 13 | 18 | 23) { b == b'-' } else { is_digit(b) })
}

/// Marks identifiers that stand more than once, by their digits in `packed`.
pub(super) fn mark_repeated(packed: &[u8], found: &mut [Found], table: &mut Vec<Seen>) {
    const EMPTY: u32 = u32::MAX;
    let slots = (found.len() * 2).next_power_of_two();
    table.clear();
    table.resize(slots, Seen { id: EMPTY, at: 0 });
    let mut at = 0;
    for i in 0..found.len() {
        let id = &packed[at..at + found[i].packed_len()];
        // All have eight bytes; random ones differ in them, others by what follows.
        let word = |bytes: &[u8]| bytes.first_chunk().map_or(0, |chunk| u64::from_le_bytes(*chunk));
        let hash = (word(id) ^ word(&id[id.len() - 8..]).rotate_left(29)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut slot = (hash >> 32) as usize & (slots - 1);
        loop {
            let seen = &mut table[slot];
            if seen.id == EMPTY {
                *seen = Seen { id: i as u32, at: at as u32 };
                break;
            }
            let first = &mut found[seen.id as usize];
            let start = seen.at as usize;
            if packed[start..start + first.packed_len()] == *id {
                first.repeated = true;
                found[i].repeated = true;
                break;
            }
            slot = (slot + 1) & (slots - 1);
        }
        at += found[i].packed_len();
    }
}

/// The first identifier with some digits, and where these stand among the packed ones.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    id: u32,
    at: u32,
}

/// Appends the digits of `found`, two a byte.
pub(super) fn pack_all(lines: &[u8], found: &[Found], out: &mut Vec<u8>) {
    out.clear();
    out.reserve(found.iter().map(|id| id.packed_len()).sum());
    for id in found {
        pack_one(&lines[id.start..id.end()], id.kind, out);
    }
}

/// Appends the digits of one identifier, two a byte.
#[inline]
pub(crate) fn pack_one(text: &[u8], kind: u8, out: &mut Vec<u8>) {
    if kind == UUID {
        [0..8, 9..13, 14..18, 19..23, 24..36].into_iter().for_each(|part| pack(&text[part], out));
    } else {
        pack(text, out);
    }
}

fn pack(digits: &[u8], out: &mut Vec<u8>) {
    let (eights, rest) = digits.as_chunks::<8>();
    for eight in eights {
        let text = u64::from_le_bytes(*eight);
        // Letters have bit 6, and 9 more than their low four bits.
        let values = (text & 0x0f0f_0f0f_0f0f_0f0f) + 9 * (text >> 6 & 0x0101_0101_0101_0101);
        let pairs = (values << 4 | values >> 8) & 0x00ff_00ff_00ff_00ff;
        let fours = (pairs | pairs >> 8) & 0x0000_ffff_0000_ffff;
        out.extend_from_slice(&((fours | fours >> 16) as u32).to_le_bytes());
    }
    let pair = |pair: &[u8; 2]| DIGIT[usize::from(pair[0])] << 4 | DIGIT[usize::from(pair[1])];
    out.extend(rest.as_chunks().0.iter().map(pair));
}

/// Writes the identifier of this kind that was packed to the start of `out`: its length, if there is room.
pub(crate) fn unpack(packed: &[u8], kind: u8, out: &mut [u8]) -> Option<usize> {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    const PAIRS: [[u8; 2]; 256] = {
        let mut pairs = [[0; 2]; 256];
        let mut byte = 0;
        while byte < 256 {
            pairs[byte] = [DIGITS[byte >> 4], DIGITS[byte & 15]];
            byte += 1;
        }
        pairs
    };
    let print = |packed: &[u8], out: &mut [u8]| {
        for (to, &byte) in out.as_chunks_mut().0.iter_mut().zip(packed) {
            *to = PAIRS[usize::from(byte)];
        }
    };
    if kind != UUID {
        let out = out.get_mut(..packed.len() * 2)?;
        print(packed, out);
        return Some(out.len());
    }
    let out = out.get_mut(..UUID_LEN)?;
    out.fill(b'-');
    for (bytes, digits) in [(0..4, 0..8), (4..6, 9..13), (6..8, 14..18), (8..10, 19..23), (10..16, 24..36)] {
        print(&packed[bytes], &mut out[digits]);
    }
    Some(UUID_LEN)
}
