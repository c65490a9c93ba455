//! Chooses the sections of a day's next unit. Pure.
//!
//! A search pays its requests for each unit, and a unit is written whole. So units of similar size are joined: a day then has
//! few, and the tables of a section are copied a few times.

/// Limits of a unit. It then has about 1.3 GB, and an identifier takes 60 MB of that.
const RAW_BYTES_MAX: u64 = 96 << 30;
const SECTIONS_MAX: usize = 4096;
/// A unit is joined with the smaller ones unless it is more than this many times as large as they are together.
const SIZE_FACTOR: u64 = 3;
/// A unit with fewer bytes of lines takes a moment to write, so it is always joined.
const SMALL_RAW_BYTES: u64 = 256 << 20;

/// The ids of some sections, and their bytes of lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Pile {
    pub(super) sections: Vec<u64>,
    pub(super) raw_bytes: u64,
}

impl Pile {
    fn has_room_for(&self, other: &Self) -> bool {
        self.raw_bytes.saturating_add(other.raw_bytes) <= RAW_BYTES_MAX
            && self.sections.len() + other.sections.len() <= SECTIONS_MAX
    }

    fn add(&mut self, other: &Self) {
        self.sections.extend_from_slice(&other.sections);
        self.raw_bytes += other.raw_bytes;
    }
}

/// Returns the sorted sections of the next unit to write, which has all or none of each of the `units`. `uncovered` has a pile
/// for each section that is in none, in order of time.
pub(super) fn next_unit(uncovered: &[Pile], units: &[Pile]) -> Option<Vec<u64>> {
    let mut new = Pile::default();
    for section in uncovered {
        if !new.sections.is_empty() && !new.has_room_for(section) {
            break;
        }
        new.add(section);
    }
    let is_needed = !new.sections.is_empty();
    let mut units: Vec<&Pile> = units.iter().collect();
    units.sort_by_key(|unit| unit.raw_bytes);
    let mut next = is_needed.then(|| new.sections.clone());
    let mut joined = new;
    for unit in units {
        if !joined.has_room_for(unit) {
            break;
        }
        let is_similar = unit.raw_bytes <= SMALL_RAW_BYTES.max(joined.raw_bytes.saturating_mul(SIZE_FACTOR));
        let is_first = joined.sections.is_empty();
        joined.add(unit);
        if is_similar && !is_first {
            next = Some(joined.sections.clone());
        }
    }
    next.iter_mut().for_each(|sections| sections.sort_unstable());
    next
}

#[cfg(test)]
mod tests {
    use super::*;

    const GB: u64 = 1 << 30;

    /// Piles of one section each, numbered from `first`.
    fn piles(first: u64, gigabytes: &[u64]) -> Vec<Pile> {
        (first..).zip(gigabytes).map(|(id, size)| Pile { sections: vec![id], raw_bytes: size * GB }).collect()
    }

    #[test]
    fn new_sections_take_along_units_of_similar_size() {
        // Sizes of uncovered sections 0.., sizes of units 10.., and the sections of the next unit.
        let cases: [(&[u64], &[u64], &[u64]); 10] = [
            (&[], &[], &[]),
            (&[], &[1], &[]),
            (&[], &[1, 4, 16], &[]),
            (&[], &[16, 1, 3], &[11, 12]),
            (&[1, 1], &[7], &[0, 1]),
            (&[1], &[4, 15, 90], &[0, 10, 11]),
            (&[1], &[0, 0], &[0, 10, 11]),
            (&[60, 30, 30], &[], &[0, 1]),
            (&[200, 1], &[1], &[0]),
            (&[], &[50, 50], &[]),
        ];
        for (uncovered, units, expected) in cases {
            let next = next_unit(&piles(0, uncovered), &piles(10, units));
            assert_eq!(next.unwrap_or_default(), expected, "{uncovered:?} {units:?}");
        }
    }

    #[test]
    fn a_day_of_folds_has_few_units_and_copies_each_section_a_few_times() {
        let mut units: Vec<Pile> = Vec::new();
        let mut copied = 0;
        for id in 0..288 {
            let mut uncovered = vec![Pile { sections: vec![id], raw_bytes: GB / 4 }];
            while let Some(sections) = next_unit(&uncovered, &units) {
                uncovered.clear();
                units.retain(|unit| !sections.contains(&unit.sections[0]));
                copied += sections.len();
                units.push(Pile { raw_bytes: sections.len() as u64 * GB / 4, sections });
            }
            assert!(units.len() <= 5, "{} units after fold {id}", units.len());
            assert_eq!(units.iter().map(|unit| unit.sections.len()).sum::<usize>(), id as usize + 1);
        }
        assert!(copied <= 288 * 10, "{copied}");
    }
}
