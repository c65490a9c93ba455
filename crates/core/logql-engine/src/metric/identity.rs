//! The form in which hashed series leave a shard: with the labels that the query reads, and a hash of all labels.
//!
//! Under `avg by (route)`, nearly every line is a series with dozens of labels. The merge needs only to recognise a
//! series that two shards have. So the hash becomes one more label, under a name that no other label can have.

use super::LabelEncoder;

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
