//! The form in which hashed series leave a shard: with the labels that the query reads, and a hash of all labels.
//!
//! Under `avg by (route)`, nearly every line is a series with dozens of labels. The merge needs only to recognise a
//! series that two shards have. So the hash becomes one more label, under a name that no other label can have.

use super::{LabelEncoder, encoded_pairs};
use crate::row::{Names, label_hash};

/// It sorts before all other names.
const NAME: &[u8] = b"";

/// Returns the encoded labels `kept`, with the label for `hash`.
pub(crate) fn with_identity<'a, 'e>(
    hash: u128,
    kept: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    encoder: &'e mut LabelEncoder,
) -> &'e [u8] {
    // Values must be UTF-8, so a byte has seven bits of the hash.
    let value: [u8; u128::BITS.div_ceil(7) as usize] = std::array::from_fn(|at| (hash >> (7 * at)) as u8 & 0x7f);
    encoder.clear();
    encoder.push(NAME, &value);
    kept.for_each(|(name, value)| encoder.push(name, value));
    encoder.finish()
}

/// Brings encoded labels into that form. A querier of an older release sends all labels instead.
pub(crate) fn as_hashed<'a>(encoded: &'a [u8], kept: &[String], encoder: &'a mut LabelEncoder) -> &'a [u8] {
    if encoded_pairs(encoded).next().is_some_and(|(name, _)| name == NAME) {
        return encoded;
    }
    let hash_of = |(name, value)| label_hash(Names::hash_of(&String::from_utf8_lossy(name)), value);
    let hash = encoded_pairs(encoded).map(hash_of).fold(0, u128::wrapping_add);
    let pairs = encoded_pairs(encoded).filter(|(name, _)| kept.iter().any(|kept| kept.as_bytes() == *name));
    with_identity(hash, pairs, encoder)
}
