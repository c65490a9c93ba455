//! Encodings of integers that change little between rows: timestamps, arrivals and metadata.

use skald_model::varint::{self, Reader};

use super::{TRAILING_BYTES, TRUNCATED};
use crate::{
    encoding::bits::{self, BLOCK, Unpacker},
    error::Fault,
};

/// One number for all rows.
pub(crate) const CONSTANT: u8 = 1;
/// A scale, then each number as the signed delta from its predecessor, divided by the scale.
pub(crate) const DELTAS: u8 = 2;
/// The same deltas, bit-packed in blocks of 128. A block has its minimum, a bit width, the low bits of each delta's
/// offset from the minimum, and the upper bits of the few offsets that exceed the width.
pub(crate) const PACKED: u8 = 6;

/// Largest scale. Clients send whole seconds, milliseconds or microseconds more often than nanoseconds.
const SCALE_MAX: i64 = 1_000_000_000;

/// Encodes signed numbers as a constant or as deltas, and returns the encoding. Suits numbers whose deltas are smaller
/// than the numbers themselves.
pub(crate) fn put(out: &mut Vec<u8>, values: &[i64]) -> u8 {
    let first = values.first().copied().unwrap_or(0);
    if values.iter().all(|&v| v == first) {
        varint::put_i64(out, first);
        return CONSTANT;
    }
    let scale = scale(values);
    varint::put_u64(out, scale as u64);
    varint::put_i64(out, first);
    differences(values, scale).for_each(|delta| varint::put_i64(out, delta));
    DELTAS
}

/// Encodes numbers as bit-packed deltas. Suits numbers that a codec cannot shrink.
pub(crate) fn put_packed(out: &mut Vec<u8>, values: &[i64]) -> u8 {
    let scale = scale(values);
    varint::put_u64(out, scale as u64);
    varint::put_i64(out, values.first().copied().unwrap_or(0));
    let mut block = [0i64; BLOCK];
    let mut rest = differences(values, scale);
    loop {
        let mut len = 0;
        for (place, delta) in block.iter_mut().zip(&mut rest) {
            *place = delta;
            len += 1;
        }
        let Some(&least) = block[..len].iter().min() else { return PACKED };
        // Offsets from the minimum are never negative, and need fewer bits.
        let offsets = block[..len].iter().map(|delta| delta.wrapping_sub(least) as u64);
        let width = width(offsets.clone());
        let low = u64::MAX.checked_shr(64 - width).unwrap_or(0);
        // The upper bits of outliers are stored apart, so that they do not widen the whole block.
        let uppers = offsets.clone().map(|offset| offset.checked_shr(width).unwrap_or(0));
        varint::put_i64(out, least);
        out.push(width as u8);
        out.push(uppers.clone().filter(|&upper| upper > 0).count() as u8);
        bits::pack(out, width, offsets.map(|offset| offset & low));
        for (position, upper) in uppers.enumerate().filter(|&(_, upper)| upper > 0) {
            out.push(position as u8);
            varint::put_u64(out, upper);
        }
    }
}

/// Returns the cheapest bit width for `values` (at most 128 of them). Wider values are stored as exceptions.
fn width(values: impl Iterator<Item = u64>) -> u32 {
    let mut of_width = [0u32; 65];
    values.for_each(|value| of_width[64 - value.leading_zeros() as usize] += 1);
    let count: u32 = of_width.iter().sum();
    let mut best = 64;
    let mut least = u32::MAX;
    let mut exceptions = 0;
    let mut exception_bits = 0;
    for width in (0..=64).rev() {
        // An exception costs a position byte and a varint of its upper bits.
        let cost = width * count + exceptions * 8 + exception_bits - exceptions * width + exceptions * 8;
        if cost <= least {
            best = width;
            least = cost;
        }
        exceptions += of_width[width as usize];
        exception_bits += of_width[width as usize] * width;
    }
    best
}

/// Returns the largest power of 1000, up to `SCALE_MAX`, that divides all deltas.
fn scale(values: &[i64]) -> i64 {
    let mut scale = SCALE_MAX;
    for pair in values.windows(2) {
        let delta = pair[1].wrapping_sub(pair[0]);
        while scale > 1 && delta % scale != 0 {
            scale /= 1000;
        }
        if scale == 1 {
            break;
        }
    }
    scale
}

fn differences(values: &[i64], scale: i64) -> impl Iterator<Item = i64> {
    values.windows(2).map(move |pair| {
        let delta = pair[1].wrapping_sub(pair[0]);
        if scale == 1 { delta } else { delta / scale }
    })
}

/// Encodes numbers in the shortest encoding, prefixed with its tag.
pub(crate) fn put_tagged(out: &mut Vec<u8>, values: &[i64]) {
    let at = out.len();
    out.push(0);
    let mut encoding = put(out, values);
    if encoding == DELTAS {
        let mut packed = Vec::new();
        put_packed(&mut packed, values);
        if packed.len() < out.len() - at - 1 {
            out.truncate(at + 1);
            out.extend_from_slice(&packed);
            encoding = PACKED;
        }
    }
    out[at] = encoding;
}

/// Decodes the output of [`put_tagged`].
pub(crate) fn take_tagged(reader: &mut Reader<'_>, count: usize) -> Result<Vec<i64>, Fault> {
    let encoding = reader.u8().ok_or(TRUNCATED)?;
    take_from(encoding, reader, count)
}

/// Decodes `rows` numbers, which must fill `bytes` exactly.
pub(crate) fn take(encoding: u8, bytes: &[u8], rows: usize) -> Result<Vec<i64>, Fault> {
    let mut reader = Reader::new(bytes);
    let values = take_from(encoding, &mut reader, rows)?;
    if reader.remaining() == 0 { Ok(values) } else { Err(TRAILING_BYTES) }
}

fn take_from(encoding: u8, reader: &mut Reader<'_>, rows: usize) -> Result<Vec<i64>, Fault> {
    if encoding == CONSTANT {
        return Ok(vec![reader.i64().ok_or(TRUNCATED)?; rows]);
    }
    if !matches!(encoding, DELTAS | PACKED) {
        return Err(Fault::UnknownEncoding(encoding.into()));
    }
    let scale = reader.u64().ok_or(TRUNCATED)? as i64;
    let first = reader.i64().ok_or(TRUNCATED)?;
    if encoding == DELTAS {
        return take_deltas(reader, first, scale, rows.max(1)).ok_or(TRUNCATED);
    }
    let mut values = Vec::with_capacity(rows);
    values.push(first);
    let rest = rows.saturating_sub(1);
    let mut unpacker = Unpacker::new();
    for start in (0..rest).step_by(BLOCK) {
        let count = BLOCK.min(rest - start);
        let least = reader.i64().ok_or(TRUNCATED)?;
        let width = usize::from(reader.u8().filter(|&width| width <= 64).ok_or(TRUNCATED)?);
        let exceptions = reader.u8().ok_or(TRUNCATED)?;
        let bytes = reader.take((count * width).div_ceil(8)).ok_or(TRUNCATED)?;
        let above = unpacker.unpack(bytes, width, count);
        for _ in 0..exceptions {
            let place = usize::from(reader.u8().ok_or(TRUNCATED)?);
            let upper = reader.u64().ok_or(TRUNCATED)?;
            *above.get_mut(place).ok_or(TRUNCATED)? |= upper.checked_shl(width as u32).unwrap_or(0);
        }
        // The closure owns the sum, so that it stays in a register.
        let mut sum = values.last().copied().unwrap_or(first);
        values.extend(above.iter().map(move |&above| {
            sum = sum.wrapping_add(least.wrapping_add(above as i64).wrapping_mul(scale));
            sum
        }));
    }
    Ok(values)
}

/// Decodes the deltas that follow `first`, up to `count` numbers in total.
///
/// The arrival numbers of a push are consecutive, so runs of deltas of 1 are decoded a word at a time.
fn take_deltas(reader: &mut Reader<'_>, first: i64, scale: i64, count: usize) -> Option<Vec<i64>> {
    const RUN_MAX: usize = 8;
    const ONES: u64 = u64::from_le_bytes([varint::zigzag(1) as u8; RUN_MAX]);
    let mut values = Vec::with_capacity(count);
    let mut last = first;
    values.push(first);
    // A copy stays in registers.
    let mut rest = *reader;
    while values.len() < count {
        let delta = rest.i64()?;
        last = last.wrapping_add(delta.wrapping_mul(scale));
        values.push(last);
        let mut run = if delta == 1 { RUN_MAX } else { 0 };
        while run == RUN_MAX && values.len() + RUN_MAX <= count {
            let word = { rest }.take(RUN_MAX).and_then(<[u8]>::first_chunk).map_or(0, |word| u64::from_le_bytes(*word));
            run = (word ^ ONES).trailing_zeros() as usize / 8;
            values.extend_from_slice(&std::array::from_fn::<_, RUN_MAX, _>(|at| advance(last, scale, at + 1)));
            values.truncate(values.len() - (RUN_MAX - run));
            last = advance(last, scale, run);
            rest.take(run)?;
        }
    }
    *reader = rest;
    Some(values)
}

/// Returns the number that follows `from` after `steps` deltas of 1.
#[inline(always)]
fn advance(from: i64, scale: i64, steps: usize) -> i64 {
    from.wrapping_add(scale.wrapping_mul(steps as i64))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn runs_of_consecutive_numbers_round_trip(
            runs in prop::collection::vec((-300..300i64, 1..20i64), 1..20),
            scale in prop::sample::select(vec![1, 1000]),
        ) {
            let values: Vec<i64> = runs.iter().flat_map(|&(from, len)| from..from + len).map(|n| n * scale).collect();
            let mut out = Vec::new();
            let encoding = put(&mut out, &values);
            prop_assert_eq!(take(encoding, &out, values.len()), Ok(values.clone()));
            prop_assert!(encoding == CONSTANT || take(encoding, &out, values.len() - 1).is_err());
        }

        #[test]
        fn any_numbers_round_trip(few in prop::collection::vec(any::<i64>(), 1..300), bits in 0..64u32) {
            let values: Vec<i64> = few.iter().map(|value| value >> bits).collect();
            let mut packed = Vec::new();
            put_packed(&mut packed, &values);
            prop_assert_eq!(take(PACKED, &packed, values.len()).unwrap(), values);
        }
    }

    #[test]
    fn numbers_round_trip() {
        let many: Vec<i64> = (0..1000).map(|i: i64| i * 1_000_003 + (i * 7919 % 1013)).collect();
        let jumps: Vec<i64> = (0..500).map(|i: i64| i * 37 + i / 40 * 9_000_000_001 - i / 130 * (1 << 50)).collect();
        let cases: &[(&[i64], u8)] = &[
            (&[7], CONSTANT),
            (&[5, 5, 5], CONSTANT),
            (&[1_000_000, 3_000_000, 2_000_000], DELTAS),
            (&[i64::MIN, i64::MAX, 0, -1], DELTAS),
            (&[1, 1_000_000_001, 2_000_000_001], DELTAS),
            (&many, DELTAS),
            (&jumps, DELTAS),
        ];
        for (values, encoding) in cases {
            let mut out = Vec::new();
            assert_eq!(put(&mut out, values), *encoding, "{values:?}");
            assert_eq!(take(*encoding, &out, values.len()).unwrap(), *values);
            let mut packed = Vec::new();
            put_packed(&mut packed, values);
            assert_eq!(take(PACKED, &packed, values.len()).unwrap(), *values, "{values:?}");
            assert!(values.len() == 1 || take(PACKED, &packed[..packed.len() - 1], values.len()).is_err());
            let mut tagged = Vec::new();
            put_tagged(&mut tagged, values);
            assert_eq!(take_tagged(&mut Reader::new(&tagged), values.len()).unwrap(), *values);
        }
    }
}
