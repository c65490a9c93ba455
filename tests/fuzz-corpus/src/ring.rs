//! Gossip messages with the ring state of other processes.

use skald_ring::{Rings, decode, decode_tokens, encode_tokens};

/// A time later than every timestamp in the seeds.
const NOW_MS: u64 = 1_700_000_000_000;

/// Decodes a message, merges it into an empty state and again into the result, and checks that the delta is complete.
pub fn ring_message(data: &[u8]) {
    if let Ok(tokens) = decode_tokens(data) {
        assert_eq!(decode_tokens(&encode_tokens(&tokens)).as_ref(), Ok(&tokens));
    }
    let Ok(message) = decode(data) else { return };
    let bytes = message.encode();
    let again = decode(&bytes).expect("own encoding");
    assert_eq!(again.encode(), bytes);

    let mut rings = Rings::new();
    let delta = rings.merge(&message, NOW_MS);
    assert!(rings.merge(&message, NOW_MS).is_empty(), "what was merged is known");
    let mut other = Rings::new();
    other.merge(&delta, NOW_MS);
    assert_eq!(other.encode(), rings.encode(), "a delta carries all that changed");
    let items = rings.items();
    let (part, taken) = rings.extract(&items, 1200);
    assert!(taken <= items.len());
    assert!(decode(&part.encode()).is_ok());
    rings.prune(NOW_MS, 1000);
}
