//! Decides when a tenant's rows are encoded as memory sections, and which of these a flush keeps. Pure.
//!
//! Encoding is free if it only anticipates the flush. Otherwise it waits until queries have spent as much as it costs,
//! so it at most doubles their cost even if they stop at that moment. A *cost* is the number of bytes that could be
//! encoded in the same time.
//!
//! Bytes between processes cost money, and a querier caches a section but no rows. So rows are also encoded once queries
//! have sent about as many bytes for them as their section would have.

/// Fewer bytes are cheaper to send as rows than to read as a section.
pub(super) const SECTION_BYTES_MIN: u64 = 128 << 10;
/// Fewer bytes take about one packet once they are compressed, as the offer of their section would.
pub(super) const RESENT_BYTES_MIN: u64 = 16 << 10;
/// Bytes of rows whose section is as large as one byte of sent rows is after its compression. Rows and stubs shrink to
/// about a seventh, and a section to about a fifteenth.
const ENCODED_PER_SENT_BYTE: u64 = 2;
/// Factor on the cost of a join if queriers in other processes must then read its rows again.
const REMOTE_JOIN_FACTOR: u64 = 3;
/// Rows of this size gain little from a larger section, so they are never encoded again.
const LARGE_BYTES: u64 = 16 << 20;
/// A flush copies objects from this size on. Only queries can pay for joining them.
const COPIED_BYTES_MIN: u64 = 8 << 20;
/// Cost of one more object in a query.
const OFFER_COST: u64 = 32 << 10;
/// Cost of a new object apart from its rows, including its first read.
const OBJECT_COST: u64 = 256 << 10;

/// Rows that are encoded as one object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Encoded {
    /// Bytes of their batches.
    pub(super) bytes: u64,
    /// Number of queries that were offered the object.
    pub(super) offers: u64,
}

/// The effort of queries for some rows.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Spent {
    /// See [`Recent::read_cost`].
    pub(crate) cost: u64,
    /// See [`Recent::sent_bytes`].
    pub(crate) sent_bytes: u64,
}

/// The rows that are in no memory section.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recent {
    /// Bytes of their batches.
    pub(super) bytes: u64,
    /// Whether a flush would complete their section even if nobody queried it.
    pub(super) is_adopted: bool,
    /// Cost of the queries that have read them.
    pub(super) read_cost: u64,
    /// Bytes of them that queries have sent to other processes, before compression.
    pub(super) sent_bytes: u64,
    /// True if queriers in other processes have read the tenant.
    pub(super) is_read_remotely: bool,
    /// True if the rows have waited for longer than a dashboard takes to refresh.
    pub(super) is_old: bool,
    /// Whether the tenant has stopped pushing.
    pub(super) is_paused: bool,
}

/// Returns how many of the `encoded` objects stay if the others and the `recent` rows should now become one object.
pub(super) fn next_encoding(encoded: &[Encoded], recent: Recent) -> Option<usize> {
    let mut kept = is_due(encoded, recent).then_some(encoded.len());
    let mut cost = OBJECT_COST + recent.bytes;
    let mut spent = recent.read_cost;
    for (at, object) in encoded.iter().enumerate().rev().take_while(|(_, object)| object.bytes < LARGE_BYTES) {
        cost += object.bytes * if recent.is_read_remotely { REMOTE_JOIN_FACTOR } else { 1 };
        if spent >= cost {
            kept = Some(at);
        }
        // Queries are spared an object only if it joins an older one.
        spent += object.offers * OFFER_COST;
    }
    kept
}

/// Returns whether the recent rows should become an object of their own.
fn is_due(encoded: &[Encoded], recent: Recent) -> bool {
    if recent.bytes >= RESENT_BYTES_MIN && recent.sent_bytes >= OBJECT_COST.max(recent.bytes / ENCODED_PER_SENT_BYTE) {
        return true;
    }
    if recent.bytes < SECTION_BYTES_MIN {
        return false;
    }
    // The threshold grows, so that a tenant that pushes in bursts is not stored in many small sections.
    let encoded_bytes: u64 = encoded.iter().map(|object| object.bytes).sum();
    let is_final = recent.is_adopted && recent.bytes >= encoded_bytes.min(LARGE_BYTES);
    let is_paid = recent.read_cost >= OBJECT_COST + recent.bytes;
    let is_ready = recent.is_paused || recent.bytes >= LARGE_BYTES;
    // The panels of a refresh come at once, and would all get the rows before their cost has led to a section.
    let is_awaited = recent.is_read_remotely && recent.is_old && recent.bytes >= COPIED_BYTES_MIN;
    is_paid || is_awaited || (recent.is_paused && is_final) || (is_ready && recent.read_cost > 0)
}

/// Returns how many of the `encoded` objects a flush copies. It encodes the others again, together with the recent
/// rows.
pub(super) fn copied_by_flush(encoded: &[Encoded], recent_bytes: u64, is_queried: bool) -> usize {
    let large = encoded.iter().rposition(|object| object.bytes >= COPIED_BYTES_MIN).map_or(0, |at| at + 1);
    let has_nothing_to_join = recent_bytes == 0 && encoded.len() == large + 1;
    if !is_queried || has_nothing_to_join { encoded.len() } else { large }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1 << 20;

    /// Objects from their megabytes and offers.
    fn objects(sizes: &[(u64, u64)]) -> Vec<Encoded> {
        sizes.iter().map(|&(megabytes, offers)| Encoded { bytes: megabytes * MB, offers }).collect()
    }

    #[test]
    fn rows_are_encoded_when_that_is_free_or_paid_for() {
        let busy = Recent { bytes: 12 * MB, is_adopted: true, ..Recent::default() };
        let paused = Recent { is_paused: true, ..busy };
        let cases: [(&[(u64, u64)], Recent, Option<usize>); 24] = [
            (&[], busy, None),
            (&[], Recent { bytes: 20 * MB, ..busy }, None),
            (&[], Recent { bytes: 20 * MB, read_cost: 1, ..busy }, Some(0)),
            (&[], paused, Some(0)),
            (&[], Recent { is_adopted: false, ..paused }, None),
            (&[(14, 0)], paused, None),
            (&[], Recent { is_adopted: false, read_cost: 1, ..paused }, Some(0)),
            (&[], Recent { bytes: 1000, read_cost: 99 * MB, ..paused }, None),
            (&[], Recent { read_cost: 11 * MB, ..busy }, None),
            (&[(4, 0)], Recent { read_cost: 13 * MB, ..busy }, Some(1)),
            (&[], Recent { sent_bytes: 5 * MB, ..busy }, None),
            (&[(4, 0)], Recent { sent_bytes: 999 * MB, ..busy }, Some(1)),
            (&[], Recent { bytes: 20_000, sent_bytes: 100_000, ..busy }, None),
            (&[], Recent { bytes: 20_000, sent_bytes: MB, ..busy }, Some(0)),
            (&[], Recent { bytes: 1000, sent_bytes: 99 * MB, ..busy }, None),
            (&[(1, 99), (1, 99)], Recent { is_read_remotely: true, ..Recent::default() }, None),
            (&[(1, 999), (1, 999)], Recent { is_read_remotely: true, ..Recent::default() }, Some(0)),
            (&[], Recent { is_read_remotely: true, is_old: true, ..busy }, Some(0)),
            (&[], Recent { is_read_remotely: true, is_old: true, bytes: 7 * MB, ..busy }, None),
            (&[], Recent { is_read_remotely: true, ..busy }, None),
            (&[], Recent { is_old: true, ..busy }, None),
            (&[(1, 9999)], Recent::default(), None),
            (&[(12, 99), (1, 99), (1, 99)], Recent::default(), Some(1)),
            (&[(20, 9999), (12, 9999), (1, 9999)], Recent::default(), Some(1)),
        ];
        for (encoded, recent, kept) in cases {
            assert_eq!(next_encoding(&objects(encoded), recent), kept, "{encoded:?} {recent:?}");
        }
    }

    #[test]
    fn a_flush_joins_only_the_small_objects_of_queried_tenants() {
        let cases: [(&[(u64, u64)], u64, bool, usize); 5] = [
            (&[], MB, true, 0),
            (&[(4, 0), (4, 0)], MB, false, 2),
            (&[(20, 1), (9, 1), (4, 1)], MB, true, 2),
            (&[(20, 1), (4, 1)], 0, true, 2),
            (&[(4, 1), (1, 1)], 0, true, 0),
        ];
        for (encoded, recent_bytes, is_queried, copied) in cases {
            assert_eq!(copied_by_flush(&objects(encoded), recent_bytes, is_queried), copied, "{encoded:?}");
        }
    }
}
