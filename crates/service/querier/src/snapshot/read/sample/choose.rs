//! Page sampling for surveys: pages with rare shapes and values, plus a random sample of the others.

use std::collections::HashMap;

use skald_segment::PageFeatures;
use xxhash_rust::xxh3::xxh3_64;

/// Number of pages to read per feature. In the first ones the feature may belong to unselected rows.
const TRIES: u8 = 3;
/// Maximum number of tracked features of one kind. Further ones count as common.
const FEATURES_MAX: usize = 1 << 17;

/// Samples `pages`, given as (cost, selected rows). Returns for each page the number of rows that one of its rows
/// represents, or 0 to skip it. The total cost exceeds `budget` by at most one page.
pub(super) fn weights<E>(
    pages: &[(u64, u64)],
    budget: u64,
    mut features: impl FnMut(usize) -> Result<PageFeatures, E>,
) -> Result<Vec<f64>, E> {
    if pages.iter().map(|(cost, _)| cost).sum::<u64>() <= budget {
        return Ok(vec![1.0; pages.len()]);
    }
    let mut order: Vec<usize> = (0..pages.len()).collect();
    order.sort_by_cached_key(|&page| xxh3_64(&(page as u64).to_le_bytes()));
    let mut rare = Vec::new();
    let mut shapes = HashMap::new();
    let mut values = HashMap::new();
    for &page in &order {
        let features = features(page)?;
        let shape = rarest(&mut shapes, &features.shapes);
        let value = rarest(&mut values, &features.values);
        if shape.min(value) < TRIES {
            rare.push(((shape.min(value), shape), page));
        }
    }
    // A random sample would miss rare features, so their pages get up to half the budget and stand for themselves.
    rare.sort_by_key(|(rank, _)| *rank);
    let mut weights = vec![0.0; pages.len()];
    let mut spent = 0;
    for (_, page) in rare {
        if spent + pages[page].0 <= budget / 2 {
            spent += pages[page].0;
            weights[page] = 1.0;
        }
    }
    // The rest of the budget goes to random pages, which stand for all the others.
    order.retain(|&page| weights[page] == 0.0);
    let last = order.iter().position(|&page| {
        spent += pages[page].0;
        spent >= budget
    });
    let sample = last.map_or(&order[..], |last| &order[..=last]);
    let weight = total_rows(pages, &order) / total_rows(pages, sample);
    sample.iter().for_each(|&page| weights[page] = weight);
    Ok(weights)
}

/// Returns the rows of the pages with these `numbers`, and at least 1.
fn total_rows(pages: &[(u64, u64)], numbers: &[usize]) -> f64 {
    numbers.iter().map(|&page| pages[page].1).sum::<u64>().max(1) as f64
}

/// Counts the `features` of a page. Returns how many earlier pages had the rarest of them.
fn rarest(counts: &mut HashMap<u64, u8>, features: &[u64]) -> u8 {
    let mut least = TRIES;
    for feature in features {
        if counts.len() < FEATURES_MAX || counts.contains_key(feature) {
            let count = counts.entry(*feature).or_default();
            least = least.min(*count);
            *count = count.saturating_add(1);
        }
    }
    least
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_pages_stand_for_themselves_and_a_sample_for_the_others() {
        let features = |page| {
            Ok::<_, ()>(PageFeatures { shapes: vec![u64::from(page == 123)], values: vec![u64::from(page == 877)] })
        };
        let weights = weights(&[(10, 7); 1000], 200, features).unwrap();
        assert_eq!((weights[123], weights[877]), (1.0, 1.0));
        assert_eq!(weights.iter().filter(|&&weight| weight > 0.0).count(), 20);
        assert_eq!(weights.iter().sum::<f64>().round(), 1000.0);
    }
}
