//! The stamps that freshness tasks return, and the times that have not changed between two tasks. Pure.

use std::collections::HashMap;

use prost::Message;
use skald_model::{
    Stretch, TimeSet, Timestamp,
    varint::{self, Reader},
};
use skald_wire::pb;

/// The stamps of each tenant of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Freshness(Vec<pb::Stamps>);

impl Freshness {
    /// Takes the stamps within `part` from each tenant's outcome.
    pub(crate) fn of(outcomes: &[pb::FreshnessOutcome], (from, to): Stretch) -> Self {
        let whole = pb::Stamp { from_ns: from.0, to_ns: to.0, fingerprint: 0, is_sum: false };
        let tenants = outcomes.iter().map(|outcome| {
            let all = outcome.stamps.iter().flat_map(|all| &all.stamps);
            pb::Stamps { stamps: all.filter_map(|stamp| clip(stamp, &whole)).collect() }
        });
        Self(tenants.collect())
    }

    /// Returns whether no result can be validated.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.iter().any(|tenant| tenant.stamps.is_empty())
    }

    /// Returns the times at which all tenants have the same rows as they had at `earlier`.
    pub(crate) fn unchanged_since(&self, earlier: &Self) -> TimeSet {
        if self.0.len() != earlier.0.len() {
            return TimeSet::new();
        }
        let tenants = self.0.iter().zip(&earlier.0).map(|(now, earlier)| unchanged(&now.stamps, &earlier.stamps));
        tenants.reduce(|a, b| a.intersection(&b)).unwrap_or_default()
    }

    pub(crate) fn drop_sums(&mut self) {
        self.0.iter_mut().for_each(|tenant| tenant.stamps.retain(|stamp| !stamp.is_sum));
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.0.len() as u64);
        for tenant in &self.0 {
            varint::put_bytes(out, &tenant.encode_to_vec());
        }
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        (0..reader.count()?).map(|_| pb::Stamps::decode(reader.bytes()?).ok()).collect::<Option<_>>().map(Self)
    }
}

fn unchanged(now: &[pb::Stamp], earlier: &[pb::Stamp]) -> TimeSet {
    let mut by_fingerprint: HashMap<u64, Vec<&pb::Stamp>> = HashMap::new();
    for stamp in earlier {
        by_fingerprint.entry(stamp.fingerprint).or_default().push(stamp);
    }
    let mut times = Vec::new();
    for stamp in now {
        let equal = by_fingerprint.get(&stamp.fingerprint).into_iter().flatten();
        let common = equal.filter_map(|other| clip(stamp, other));
        times.extend(common.map(|common| (Timestamp(common.from_ns), Timestamp(common.to_ns))));
    }
    TimeSet::union(times)
}

/// Restricts `stamp` to the times of `other`.
fn clip(stamp: &pb::Stamp, other: &pb::Stamp) -> Option<pb::Stamp> {
    let from_ns = stamp.from_ns.max(other.from_ns);
    let to_ns = stamp.to_ns.min(other.to_ns);
    (from_ns < to_ns).then_some(pb::Stamp { from_ns, to_ns, ..*stamp })
}

#[cfg(test)]
mod tests {
    use super::*;

    type Tenants<'a> = &'a [&'a [(i64, i64, u64)]];

    fn freshness(tenants: Tenants<'_>) -> Freshness {
        let tenants = tenants.iter().map(|stamps| {
            let stamps = stamps.iter().map(|&(from_ns, to_ns, fingerprint)| pb::Stamp {
                from_ns,
                to_ns,
                fingerprint,
                is_sum: false,
            });
            pb::Stamps { stamps: stamps.collect() }
        });
        Freshness(tenants.collect())
    }

    #[test]
    fn a_time_is_unchanged_if_one_stamp_of_each_tenant_says_so() {
        let cases: [(Tenants<'_>, Tenants<'_>, &[(i64, i64)]); 6] = [
            (&[&[(0, 9, 1)]], &[&[(0, 3, 1), (3, 5, 2), (5, 12, 1)]], &[(0, 3), (5, 9)]),
            (&[&[(0, 9, 7), (0, 4, 1), (4, 9, 2)]], &[&[(0, 9, 7)]], &[(0, 9)]),
            (&[&[(0, 4, 1), (4, 9, 2)]], &[&[(0, 4, 2), (4, 9, 1)]], &[]),
            (&[&[(0, 9, 1)], &[(0, 9, 2)]], &[&[(0, 6, 1)], &[(2, 9, 2)]], &[(2, 6)]),
            (&[&[(0, 9, 1)], &[(0, 9, 1)]], &[&[(0, 9, 1)], &[]], &[]),
            (&[&[(0, 9, 1)]], &[&[(0, 9, 1)], &[(0, 9, 1)]], &[]),
        ];
        for (earlier, now, expected) in cases {
            let expected = TimeSet::union(expected.iter().map(|&(from, to)| (Timestamp(from), Timestamp(to))));
            assert_eq!(freshness(now).unchanged_since(&freshness(earlier)), expected, "{earlier:?} {now:?}");
        }
    }
}
