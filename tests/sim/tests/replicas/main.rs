//! Seeded simulation of owners and standbys, one message at a time.
//!
//! The trackers, the receipts and the readers' check are those of `skald-replica`. Around them are models of the WAL,
//! the flush and the bucket, so a history takes milliseconds and any two steps can meet. `disasters` runs the same
//! protocol in the real services.
//!
//! - `variant`: the protocol, and broken ones that must be caught.
//! - `history`: the client, the network and the faults. `ingester`, `reader`, `bucket`: the models.
//!
//! A failure prints its seed, and the seed determines the history.

mod bucket;
mod history;
mod ingester;
mod reader;
mod variant;

use skald_sim::is_caught;
use variant::Variant;

const HISTORIES: u64 = 150;

/// Histories of each broken variant, and how many of them must fail.
const BROKEN_HISTORIES: u64 = 600;
const CAUGHT_MIN: usize = 3;

#[test]
fn every_answer_has_each_acknowledged_line_once() {
    for (variant, ingesters, histories) in [
        (Variant::Protocol, 4, HISTORIES),
        (Variant::Protocol, 9, HISTORIES / 3),
        (Variant::QuorumOnly, 4, HISTORIES / 2),
        (Variant::QuorumOnly, 9, HISTORIES / 6),
    ] {
        let seeds = skald_effort::seeds(histories);
        let histories = seeds.end - seeds.start;
        let mut answers = 0;
        for seed in seeds {
            let answered = history::run(seed, variant, ingesters);
            answers +=
                answered.unwrap_or_else(|error| panic!("{variant:?}, seed {seed} with {ingesters} ingesters: {error}"));
        }
        assert!(answers > histories * 10, "only {answers} reads of {ingesters} ingesters were answered");
    }
}

#[test]
fn broken_variants_are_caught() {
    let unnoticed = Variant::BROKEN.into_iter().filter(|variant| {
        !is_caught(variant, &recorded_seeds(*variant), BROKEN_HISTORIES, |seed| {
            history::run(seed, *variant, 4).is_err()
        })
    });
    assert_eq!(Vec::from_iter(unnoticed), []);
}

/// Seeds whose histories have caught `variant`.
fn recorded_seeds(variant: Variant) -> [u64; CAUGHT_MIN] {
    match variant {
        Variant::Protocol | Variant::QuorumOnly => unreachable!("it is not broken"),
        Variant::OneCopy => [0, 1, 2],
        Variant::Watermark => [14, 30, 39],
        Variant::ReceiptForRefused => [0, 1, 2],
        Variant::CoveredByFirstPart => [0, 2, 3],
        Variant::NoNeedForCovered => [0, 5, 6],
        Variant::ReplicasByRing => [25, 32, 34],
        Variant::IgnoreProgress => [5, 9, 16],
        Variant::TrustAcrossRestarts => [6, 12, 19],
        Variant::RefreezeAtReplay => [0, 6, 8],
        Variant::DeduplicateByFrame => [0, 1, 2],
        Variant::AddViewToMemory => [0, 1, 2],
    }
}
