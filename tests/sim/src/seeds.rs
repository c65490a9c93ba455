//! The search for histories that catch a broken variant.

use std::fmt::Debug;

/// Returns whether as many histories of `variant` fail as there are `recorded` seeds.
///
/// Those come first. A change to the code can give a seed another history, so the seeds below `limit` follow. The ones
/// that it finds are printed, to be recorded in their place.
pub fn is_caught(variant: impl Debug, recorded: &[u64], limit: u64, fails: impl Fn(u64) -> bool) -> bool {
    assert!(recorded.is_sorted_by(|a, b| a < b), "the seeds of {variant:?} must ascend, or one could count twice");
    let seeds = recorded.iter().copied().chain((0..limit).filter(|seed| !recorded.contains(seed)));
    let mut failing: Vec<u64> = seeds.filter(|seed| fails(*seed)).take(recorded.len()).collect();
    failing.sort_unstable();
    if failing != recorded {
        println!("record other seeds: Variant::{variant:?} => {failing:?},");
    }
    failing.len() == recorded.len()
}
