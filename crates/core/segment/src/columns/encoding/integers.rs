//! A sequence of integers: numbers, instants, addresses, lengths or codes.
//!
//! Format 1 bit-packs them. Format 2 first applies a [`Transform`], and may then store each byte of the results as a
//! *plane* of its own, which a codec compresses. Numbers that repeat are stored once, with a code for each position.

use std::ops::Range;

use skald_model::{SegmentFormat, varint::unzigzag};

use super::{
    ENTRIES_MAX, packed,
    payload::{HeadReader, Payload, Payloads},
};
use crate::error::Fault;

const MALFORMED: Fault = Fault::Malformed("integers of a column");

/// The low half of a tag for bit-packed integers. Lower values are a number of planes.
pub(crate) const PACKED: u8 = 15;
/// The tag of distinct integers with codes.
pub(crate) const REPEATED: u8 = 0xff;

/// The relation between integers and the numbers that are stored for them. It is the high half of a tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Transform {
    None = 0,
    /// The zigzag difference from the previous integer.
    Differences = 1,
    /// For codes in the order of their first use: 0 at that use, and later the code plus 1.
    FirstUses = 2,
    /// Likewise, but later the distance back to an equal code.
    Distances = 3,
}

/// The head of a sequence of integers.
#[derive(Clone, Debug)]
pub(crate) enum Integers<'a> {
    /// `before` is the integer from which the first difference counts.
    Packed { transform: Transform, before: u64, payload: Payload<'a> },
    /// The bytes of each number's distance from `least`, the lowest first.
    Planes { transform: Transform, before: u64, least: u64, planes: Vec<Payload<'a>> },
    /// The `len` distinct integers, and the codes.
    Repeated { len: usize, parts: Box<[Self; 2]> },
}

impl<'a> Integers<'a> {
    pub(super) fn take(head: &mut HeadReader<'a>) -> Option<Self> {
        if head.format == SegmentFormat::V1 {
            return Some(Self::Packed { transform: Transform::None, before: 0, payload: head.payload()? });
        }
        let tag = head.reader.u8()?;
        if tag != REPEATED {
            return Self::take_tagged(tag, head);
        }
        let len = head.reader.usize().filter(|len| (1..=ENTRIES_MAX).contains(len))?;
        let entries = Self::take_tagged(head.reader.u8()?, head)?;
        let codes = Self::take_tagged(head.reader.u8()?, head)?;
        Some(Self::Repeated { len, parts: Box::new([entries, codes]) })
    }

    fn take_tagged(tag: u8, head: &mut HeadReader<'a>) -> Option<Self> {
        let transforms = [Transform::None, Transform::Differences, Transform::FirstUses, Transform::Distances];
        let transform = *transforms.get(usize::from(tag >> 4))?;
        let before = if transform == Transform::Differences { head.reader.u64()? } else { 0 };
        match tag & PACKED {
            PACKED => Some(Self::Packed { transform, before, payload: head.payload()? }),
            count @ 0..=8 => {
                let least = head.reader.u64()?;
                let planes = (0..count).map(|_| head.payload()).collect::<Option<_>>()?;
                Some(Self::Planes { transform, before, least, planes })
            }
            _ => None,
        }
    }

    /// Returns whether the head shows that all integers are 0.
    pub(super) fn are_zero(&self) -> bool {
        match self {
            Self::Packed { transform, payload, .. } => {
                *transform == Transform::None && *payload == Payload::Inline(&[])
            }
            Self::Planes { transform, least, planes, .. } => {
                (*transform, *least, planes.len()) == (Transform::None, 0, 0)
            }
            Self::Repeated { .. } => false,
        }
    }

    /// Returns the byte range of the integers in the chunk of a page of format 1.
    pub(super) fn range(&self) -> Option<Range<usize>> {
        let Self::Packed { payload, .. } = self else { return None };
        payload.range()
    }

    /// Decodes the codes of `count` values, of which `len` are distinct.
    pub(super) fn load_codes(&self, payloads: &mut Payloads, count: usize, len: usize) -> Result<Vec<u16>, Fault> {
        let codes = self.load(payloads, count, None)?;
        if len > count || codes.iter().any(|&code| code >= len as u64) {
            return Err(MALFORMED);
        }
        Ok(codes.into_iter().map(|code| code as u16).collect())
    }

    /// Decodes `count` integers. Given ascending `positions`, the integers at all other positions may be wrong.
    pub(super) fn load(
        &self,
        payloads: &mut Payloads,
        count: usize,
        positions: Option<&[u32]>,
    ) -> Result<Vec<u64>, Fault> {
        let (mut numbers, transform, before) = match self {
            Self::Packed { transform, before, payload } => {
                let bytes = payloads.load(payload)?;
                let numbers = match positions {
                    Some(positions) if *transform == Transform::None => packed::take_at(&bytes, count, positions),
                    _ => packed::take(&bytes, count),
                };
                (numbers.ok_or(MALFORMED)?, transform, before)
            }
            Self::Planes { transform, before, least, planes } => {
                (join_planes(planes, *least, count, payloads)?, transform, before)
            }
            Self::Repeated { len, parts } if *len <= count => {
                let entries = parts[0].load(payloads, *len, None)?;
                let mut numbers = parts[1].load(payloads, count, None)?;
                for number in &mut numbers {
                    *number = *entries.get(*number as usize).ok_or(MALFORMED)?;
                }
                return Ok(numbers);
            }
            Self::Repeated { .. } => return Err(MALFORMED),
        };
        transform.undo(*before, &mut numbers).ok_or(MALFORMED)?;
        Ok(numbers)
    }
}

fn join_planes(planes: &[Payload<'_>], least: u64, count: usize, payloads: &mut Payloads) -> Result<Vec<u64>, Fault> {
    let mut numbers = vec![least; count];
    for (plane, byte) in planes.iter().zip(0..) {
        let plane = payloads.load(plane)?;
        if plane.len() != count {
            return Err(MALFORMED);
        }
        for (number, &part) in numbers.iter_mut().zip(&plane[..]) {
            *number = number.wrapping_add(u64::from(part) << (8 * byte));
        }
    }
    Ok(numbers)
}

impl Transform {
    /// Replaces stored `numbers` with their integers.
    fn undo(self, mut before: u64, numbers: &mut [u64]) -> Option<()> {
        let mut next = 0;
        match self {
            Self::None => {}
            Self::Differences => {
                for number in numbers {
                    before = before.wrapping_add_signed(unzigzag(*number));
                    *number = before;
                }
            }
            // Neither loop branches on first uses, which are unpredictable.
            Self::FirstUses => {
                for number in numbers {
                    let is_first = *number == 0;
                    *number = if is_first { next } else { *number - 1 };
                    next += u64::from(is_first);
                }
            }
            Self::Distances => {
                for at in 0..numbers.len() {
                    let distance = std::mem::replace(&mut numbers[at], next);
                    numbers[at] = numbers[at.checked_sub(distance as usize)?];
                    next += u64::from(distance == 0);
                }
            }
        }
        Some(())
    }
}
