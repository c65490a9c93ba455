//! Sorts many streams by their labels.
//!
//! A full memtable may have 100 000 streams whose labels share a prefix: the same service, cluster and namespace.
//! Pairwise comparison would reread these prefixes from scattered memory. Instead, the labels are copied into
//! contiguous keys. The common prefix of a group is skipped once, and the next eight bytes, compared as an integer,
//! split the group.

use skald_model::Labels;

/// Groups up to this size are sorted by pairwise comparison.
const GROUP_MIN: usize = 16;

/// A stream being sorted.
#[derive(Clone, Copy)]
struct Item {
    /// The eight bytes of its key that are being compared.
    prefix: u64,
    index: u32,
}

/// Sorts `items` by the label sets that `labels` returns. The sort is unstable.
pub(crate) fn sort_by_labels<'l, T: Copy>(items: &mut [T], labels: impl Fn(&T) -> &'l Labels) {
    if items.len() <= GROUP_MIN || u32::try_from(items.len()).is_err() {
        return items.sort_unstable_by(|a, b| labels(a).cmp(labels(b)));
    }
    let (mut bytes, mut ends) = (Vec::new(), Vec::with_capacity(items.len()));
    for item in &*items {
        labels(item).sort_key(&mut bytes);
        ends.push(bytes.len());
    }
    let key = |index: u32| {
        let start = index.checked_sub(1).map_or(0, |before| ends[before as usize]);
        &bytes[start..ends[index as usize]]
    };
    let sorted = order(items.len() as u32, key);
    let found: Vec<T> = sorted.iter().map(|item| items[item.index as usize]).collect();
    items.copy_from_slice(&found);
}

/// Returns the indexes below `count`, sorted by their keys.
fn order<'k>(count: u32, key: impl Fn(u32) -> &'k [u8]) -> Vec<Item> {
    let mut items: Vec<Item> = (0..count).map(|index| Item { prefix: 0, index }).collect();
    // Unsorted groups, each with the length of its keys' common prefix.
    let mut groups = vec![(0..items.len(), 0)];
    while let Some((range, depth)) = groups.pop() {
        let group = &mut items[range.clone()];
        let rest = |item: &Item| &key(item.index)[depth..];
        if group.len() <= GROUP_MIN {
            group.sort_unstable_by(|a, b| rest(a).cmp(rest(b)));
            continue;
        }
        let first = rest(&group[0]);
        let common =
            group[1..].iter().fold(first.len(), |common, item| common_prefix_len(&first[..common], rest(item)));
        for item in &mut *group {
            item.prefix = prefix(&key(item.index)[depth + common..]);
        }
        group.sort_unstable_by_key(|item| item.prefix);
        let mut start = range.start;
        for same in group.chunk_by(|a, b| a.prefix == b.prefix) {
            let part = start..start + same.len();
            start = part.end;
            if same.len() > 1 {
                groups.push((part, depth + common));
            }
        }
        // Keys that end here or continue with zeros have equal prefixes, so another round would not split them.
        if let Some((part, _)) = groups.last()
            && *part == range
        {
            groups.pop();
            items[range].sort_unstable_by(|a, b| key(a.index).cmp(key(b.index)));
        }
    }
    items
}

/// Returns the length of the common prefix of `a` and `b`.
fn common_prefix_len(a: &[u8], b: &[u8]) -> usize {
    if b.starts_with(a) { a.len() } else { a.iter().zip(b).take_while(|(a, b)| a == b).count() }
}

/// Returns the first eight bytes, padded with zeros, as an integer with the same ordering.
fn prefix(bytes: &[u8]) -> u64 {
    let mut prefix = [0; 8];
    let len = bytes.len().min(prefix.len());
    prefix[..len].copy_from_slice(&bytes[..len]);
    u64::from_be_bytes(prefix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_label_sets() {
        // Short numbers, so that many share a prefix, and some are equal or prefixes of others.
        let value = |n: u64| format!("{:b}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (50 + n % 14));
        for count in [0, 1, 15, 16, 17, 300, 5000] {
            let labels: Vec<Labels> = (0..count)
                .map(|n| {
                    let (service, pod) = (value(n % 7), value(n).replace('1', if n % 3 == 0 { "\0" } else { "1" }));
                    let zeros = "\0".repeat(n as usize % 40);
                    Labels::from_pairs([("service_name", service), ("cluster", "c".repeat(30)), ("pod", pod + &zeros)])
                })
                .collect();
            let mut items: Vec<&Labels> = labels.iter().collect();
            sort_by_labels(&mut items, |&labels| labels);
            let mut expect: Vec<&Labels> = labels.iter().collect();
            expect.sort();
            assert_eq!(items, expect, "{count}");
        }
    }
}
