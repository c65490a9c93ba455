//! Divides missed rows into pieces that fit in memory, in the order of their arrival. Pure.

use std::collections::{BTreeMap, btree_map::Entry};

use skald_model::Labels;

use super::span::RowSpan;

/// Maximum number of slots. Beyond it, each slot takes twice as many arrival numbers.
const SLOTS_MAX: usize = 1024;

/// Rows with adjacent arrival numbers.
#[derive(Debug)]
pub(super) struct Piece {
    pub(super) span: RowSpan,
    pub(super) rows: u64,
    bytes: usize,
    /// Timestamps and streams of some of the rows: one for each slot.
    pub(super) examples: Vec<(i64, Labels)>,
}

impl Piece {
    fn add(&mut self, span: RowSpan, rows: u64, bytes: usize) {
        self.span = self.span.union(span);
        self.rows += rows;
        self.bytes += bytes;
    }
}

/// A histogram of rows by arrival number, of bounded size.
#[derive(Debug, Default)]
pub(super) struct Planner {
    /// A row's slot is its arrival number without this many low bits.
    shift: u32,
    slots: BTreeMap<u64, Piece>,
}

impl Planner {
    pub(super) fn add(&mut self, stream: &Labels, arrival: u64, timestamp_ns: i64, bytes: usize) {
        let span = RowSpan::of_row(arrival, timestamp_ns);
        self.slots.entry(arrival >> self.shift).and_modify(|slot| slot.add(span, 1, bytes)).or_insert_with(|| Piece {
            span,
            rows: 1,
            bytes,
            examples: vec![(timestamp_ns, stream.clone())],
        });
        while self.slots.len() > SLOTS_MAX {
            self.widen_slots();
        }
    }

    fn widen_slots(&mut self) {
        self.shift += 1;
        for (number, slot) in std::mem::take(&mut self.slots) {
            match self.slots.entry(number / 2) {
                Entry::Occupied(mut wider) => wider.get_mut().add(slot.span, slot.rows, slot.bytes),
                Entry::Vacant(vacant) => _ = vacant.insert(slot),
            }
        }
    }

    /// Returns false if all rows have the same arrival number.
    pub(super) fn is_divisible(&self) -> bool {
        self.slots.len() > 1
    }

    /// Joins the slots into pieces of at most `bytes_max`. A larger slot is a piece that must be divided again.
    pub(super) fn pieces(self, bytes_max: usize) -> Vec<Piece> {
        let mut pieces: Vec<Piece> = Vec::new();
        for slot in self.slots.into_values() {
            match pieces.last_mut() {
                Some(piece) if piece.bytes + slot.bytes <= bytes_max => {
                    piece.add(slot.span, slot.rows, slot.bytes);
                    piece.examples.extend(slot.examples);
                }
                _ => pieces.push(slot),
            }
        }
        pieces
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_count_each_row_once() {
        // Arrival numbers in no order: dense with repeats, sparse, and over the whole range.
        for modulus in [700, 1 << 30, u64::MAX] {
            let arrivals: Vec<u64> = (0..5_000_u64).map(|i| i.wrapping_mul(0x9e37_79b9_7f4a_7c15) % modulus).collect();
            let mut planner = Planner::default();
            arrivals.iter().for_each(|&arrival| planner.add(&Labels::empty(), arrival, 0, 1));
            assert!(planner.slots.len() <= SLOTS_MAX);
            let pieces = planner.pieces(400);
            assert!(pieces.is_sorted_by(|a, b| a.span.last_arrival < b.span.first_arrival));
            assert_eq!(pieces.iter().map(|piece| piece.rows).sum::<u64>(), 5_000);
            for piece in pieces {
                let rows = arrivals.iter().filter(|&&arrival| piece.span.has_arrival(arrival)).count();
                assert!(rows as u64 == piece.rows && rows <= 400, "{modulus}: {piece:?}");
            }
        }
    }
}
