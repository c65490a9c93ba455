//! Finds and packs identifiers: runs of random hexadecimal digits.
//!
//! A codec can at best halve them, at a cost in time, and they break up the text around them. Packing two digits per
//! byte gives the same size, and the result is incompressible.
//!
//! Identifiers that occur more than once in a page stay in the text, where the codec can refer back to the first.

use std::ops::Range;

use skald_model::masks::{BLOCK, all_of, for_each_block, mask};

/// Minimum digits of an identifier. Shorter runs save less than their marker costs.
pub(super) const DIGITS_MIN: usize = 16;
/// Maximum digits that a one-byte kind can describe. Longer runs are split.
const DIGITS_MAX: usize = 510;
/// Kind of an identifier in the form 8-4-4-4-12. Any other kind is the length of the packed digits in bytes.
pub(crate) const UUID: u8 = 0;
pub(crate) const UUID_LEN: usize = 36;
const UUID_BYTES: usize = 16;

/// An identifier found in the lines.
#[derive(Clone, Copy, Debug)]
pub(super) struct FoundIdentifier {
    pub(super) start: usize,
    pub(super) kind: u8,
    /// Whether another identifier has the same digits.
    pub(super) repeated: bool,
}

impl FoundIdentifier {
    pub(super) fn end(self) -> usize {
        self.start + if self.kind == UUID { UUID_LEN } else { usize::from(self.kind) * 2 }
    }

    fn packed_len(self) -> usize {
        packed_len(self.kind)
    }
}

/// Returns the packed size of an identifier in bytes.
pub(crate) fn packed_len(kind: u8) -> usize {
    if kind == UUID { UUID_BYTES } else { kind.into() }
}

/// Maps lowercase hexadecimal digits to 0..=15 and all other bytes to 16.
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

/// Returns the value of a lowercase hexadecimal digit.
pub(crate) fn digit_value(byte: u8) -> Option<u8> {
    is_digit(byte).then(|| DIGIT[usize::from(byte)])
}

/// Like [`is_digit`], but without a table or a branch, so that loops over it are vectorised.
#[inline(always)]
pub(crate) fn is_digit_branchless(byte: u8) -> bool {
    (byte.wrapping_sub(b'0') < 10) | (byte.wrapping_sub(b'a') < 6)
}

/// Finds UUIDs and runs of digits with at least one letter, in ascending order. Purely decimal runs are skipped: they
/// resemble each other, so the codec handles them well.
pub(super) fn find(lines: &[u8], found: &mut Vec<FoundIdentifier>) {
    /// Length of a UUID's last group, which is the shortest run of interest.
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

/// Calls `visit` with the start and end of each run of at least `len_min` digits.
#[inline(always)]
fn for_each_run(text: &[u8], len_min: usize, mut visit: impl FnMut(usize, usize)) {
    // The mask of the previous block, and the start of the current run.
    let mut before = 0u64;
    let mut open = None;
    for_each_block(text, 0, |start, block| {
        let here = mask(block, is_digit_branchless);
        // Bit `n` is set if the `len_min` bytes before byte `n` are digits. Bit 64 is for the next block's first byte.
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

/// Adds the identifier that a run of digits forms or ends, unless it begins before `floor`. Returns the end of the last
/// identifier.
#[inline(always)]
fn add(lines: &[u8], Range { start, end }: Range<usize>, floor: usize, found: &mut Vec<FoundIdentifier>) -> usize {
    let run = &lines[start..end];
    let id = if run.len() >= DIGITS_MIN && has_letter(run) {
        FoundIdentifier { start, kind: (run.len() / 2) as u8, repeated: false }
    } else if run.len() == 12
        && let Some(first) = end.checked_sub(UUID_LEN).filter(|&first| first >= floor)
        && is_uuid(&lines[first..end])
    {
        FoundIdentifier { start: first, kind: UUID, repeated: false }
    } else {
        return floor;
    };
    found.push(id);
    id.end()
}

/// Returns whether `digits` contains a letter. Letters have bit 6 set, so the first 16 bytes are tested at once.
#[inline(always)]
fn has_letter(digits: &[u8]) -> bool {
    let first = digits.first_chunk().map_or(0, |first| u128::from_le_bytes(*first));
    first & u128::from_le_bytes([0x40; 16]) != 0 || digits.iter().any(u8::is_ascii_lowercase)
}

pub(crate) fn is_uuid(text: &[u8]) -> bool {
    text[UUID_LEN - 13] == b'-'
        && text.iter().enumerate().all(|(i, &b)| if matches!(i, 8 | 13 | 18 | 23) { b == b'-' } else { is_digit(b) })
}

/// Marks identifiers that occur more than once, comparing their digits in `packed`.
pub(super) fn mark_repeated(packed: &[u8], found: &mut [FoundIdentifier], table: &mut Vec<Seen>) {
    const EMPTY: u32 = u32::MAX;
    let slots = (found.len() * 2).next_power_of_two();
    table.clear();
    table.resize(slots, Seen { id: EMPTY, at: 0 });
    let mut at = 0;
    for i in 0..found.len() {
        let id = &packed[at..at + found[i].packed_len()];
        // Every identifier has at least eight bytes. Random ones differ at the start, others at the end.
        let hash =
            (first_word(id) ^ first_word(&id[id.len() - 8..]).rotate_left(29)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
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

#[inline]
fn first_word(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or(0, |chunk| u64::from_le_bytes(*chunk))
}

/// Hash table entry: the first identifier with given digits, and its offset in the packed digits.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    id: u32,
    at: u32,
}

/// Replaces `out` with the digits of `found`, two per byte.
pub(super) fn pack_all(lines: &[u8], found: &[FoundIdentifier], out: &mut Vec<u8>) {
    out.clear();
    out.reserve(found.iter().map(|id| id.packed_len()).sum());
    for id in found {
        pack_one(&lines[id.start..id.end()], id.kind, out);
    }
}

/// Appends the digits of one identifier, two per byte.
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
        // Letters have bit 6 set, and their value is 9 plus their low four bits.
        let values = (text & 0x0f0f_0f0f_0f0f_0f0f) + 9 * (text >> 6 & 0x0101_0101_0101_0101);
        let pairs = (values << 4 | values >> 8) & 0x00ff_00ff_00ff_00ff;
        let fours = (pairs | pairs >> 8) & 0x0000_ffff_0000_ffff;
        out.extend_from_slice(&((fours | fours >> 16) as u32).to_le_bytes());
    }
    out.extend(rest.as_chunks().0.iter().map(|&[high, low]| DIGIT[usize::from(high)] << 4 | DIGIT[usize::from(low)]));
}

/// Prints a packed identifier at the start of `out`. Returns its length, or `None` if `out` is too short.
pub(crate) fn unpack(packed: &[u8], kind: u8, out: &mut [u8]) -> Option<usize> {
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

/// Prints two hexadecimal digits for each byte of `packed`.
#[inline]
fn print(packed: &[u8], out: &mut [u8]) {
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
    for (to, &byte) in out.as_chunks_mut().0.iter_mut().zip(packed) {
        *to = PAIRS[usize::from(byte)];
    }
}
