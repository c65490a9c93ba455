//! The filters on one label, applied to stored values without parsing their lines.

use std::{net::Ipv4Addr, ops::RangeInclusive, sync::OnceLock};

use skald_logql::{
    MatchOp,
    analysis::value_prefixes,
    ip::IpMatcher,
    required::regex_condition,
    row::Names,
    stage::{LabelFilterExec, wildcard_bytes_min},
    syntax::ast::LabelFilter,
};
use skald_model::{LineCondition, Outcome};

/// A class has one bit for each comparison.
const COMPARISONS_MAX: usize = Outcome::CLASSES.ilog2() as usize;

/// The comparisons of a query with one label.
#[derive(Debug)]
pub(super) struct LabelTest {
    pub(super) label: String,
    comparisons: Vec<LabelFilter>,
    /// One bit for each comparison that the parsed value must pass, or the query drops the row.
    pub(super) required: u8,
    /// For each required matcher that has any, the prefixes of the values that pass.
    prefixes: OnceLock<Vec<Vec<Vec<u8>>>>,
    required_text: OnceLock<LineCondition>,
}

impl LabelTest {
    pub(super) fn new(label: &str) -> Self {
        let (prefixes, required_text) = Default::default();
        Self { label: label.to_owned(), comparisons: Vec::new(), required: 0, prefixes, required_text }
    }

    /// Adds a comparison. Returns false if there is no room for it.
    pub(super) fn add(&mut self, comparison: &LabelFilter, is_required: bool) -> bool {
        let has_room = self.comparisons.len() < COMPARISONS_MAX;
        if has_room {
            self.required |= u8::from(is_required) << self.comparisons.len();
            self.comparisons.push(comparison.clone());
        }
        has_room
    }

    /// Returns whether the query drops every row whose value begins with `start`.
    pub(super) fn drops_all_with(&self, start: &[u8]) -> bool {
        let of_matchers = self.prefixes.get_or_init(|| {
            let of_comparison = |(bit, comparison): (usize, &LabelFilter)| match comparison {
                LabelFilter::Matcher(matcher) if self.required & (1 << bit) != 0 => value_prefixes(matcher),
                _ => None,
            };
            self.comparisons.iter().enumerate().filter_map(of_comparison).collect()
        });
        let fits = |prefix: &Vec<u8>| prefix.starts_with(start) || start.starts_with(prefix);
        of_matchers.iter().any(|prefixes| !prefixes.iter().any(fits))
    }

    /// Returns a condition that a stored value meets unless the query drops its row.
    pub(super) fn required_text(&self) -> Option<&LineCondition> {
        let condition = self.required_text.get_or_init(|| {
            let of_comparison = |(bit, comparison): (usize, &LabelFilter)| match comparison {
                LabelFilter::Matcher(matcher) if self.required & (1 << bit) != 0 => match matcher.op() {
                    MatchOp::Eq => LineCondition::literal(matcher.value().as_bytes()),
                    MatchOp::Re => regex_condition(matcher.value()),
                    MatchOp::Ne | MatchOp::NotRe => LineCondition::Always,
                },
                _ => LineCondition::Always,
            };
            // Only the stages know what a value with escapes gives.
            let texts = LineCondition::all(self.comparisons.iter().enumerate().map(of_comparison));
            LineCondition::any([texts, LineCondition::literal(*b"\\")])
        });
        (*condition != LineCondition::Always).then_some(condition)
    }

    /// Returns whether every value passes that is not empty.
    pub(super) fn only_needs_value(&self) -> bool {
        self.comparisons.iter().all(passes_any_value)
    }

    /// Returns the outcome of each number, or `None` if a comparison needs their text.
    pub(super) fn of_numbers(&self, numbers: &[f64]) -> Option<Vec<Outcome>> {
        skald_job::spend(numbers.len());
        let mut passed = vec![0; numbers.len()];
        for (bit, comparison) in self.comparisons.iter().enumerate() {
            match comparison {
                LabelFilter::Number(with) => {
                    for (passed, number) in passed.iter_mut().zip(numbers) {
                        *passed |= u8::from(with.op.holds(number, &with.value)) << bit;
                    }
                }
                _ if passes_any_value(comparison) => passed.iter_mut().for_each(|passed| *passed |= 1 << bit),
                _ => {
                    let (number, passes_others) = compared_number(comparison)?;
                    // Only the text tells `7` from `7.0`.
                    if numbers.contains(&number) {
                        return None;
                    }
                    passed.iter_mut().for_each(|passed| *passed |= u8::from(passes_others) << bit);
                }
            }
        }
        Some(passed.into_iter().map(|passed| self.outcome(passed)).collect())
    }

    /// Returns the outcome of each address, or `None` if a comparison needs their text.
    pub(super) fn of_addresses(&self, addresses: &[Ipv4Addr]) -> Option<Vec<Outcome>> {
        skald_job::spend(addresses.len());
        let mut passed = vec![0; addresses.len()];
        for (bit, comparison) in self.comparisons.iter().enumerate() {
            match comparison {
                LabelFilter::Ip { negative, pattern, .. } => {
                    let matcher = IpMatcher::compile(pattern).ok()?;
                    for (passed, &address) in passed.iter_mut().zip(addresses) {
                        *passed |= u8::from(matcher.holds(address.into()) != *negative) << bit;
                    }
                }
                _ if passes_any_value(comparison) => passed.iter_mut().for_each(|passed| *passed |= 1 << bit),
                _ => return None,
            }
        }
        Some(passed.into_iter().map(|passed| self.outcome(passed)).collect())
    }

    /// Returns whether the query drops every number in `range`.
    pub(super) fn drops_all_in(&self, range: &RangeInclusive<f64>) -> bool {
        self.comparisons.iter().enumerate().any(|(bit, comparison)| match comparison {
            _ if self.required & (1 << bit) == 0 => false,
            LabelFilter::Number(with) => {
                // A comparison has one result below its value, one at it, and one above it.
                let numbers = [*range.start(), *range.end(), with.value];
                !numbers.iter().any(|number| range.contains(number) && with.op.holds(number, &with.value))
            }
            _ => compared_number(comparison)
                .is_some_and(|(number, passes_others)| !passes_others && !range.contains(&number)),
        })
    }

    /// `passed` has one bit for each comparison that holds.
    fn outcome(&self, passed: u8) -> Outcome {
        if passed & self.required == self.required { Outcome::Class(passed) } else { Outcome::Dropped }
    }
}

/// For `=` and `!=` with a text, returns the only number that can be written like that, and whether all others pass. It
/// is NaN, which equals nothing, if the text is no number.
fn compared_number(comparison: &LabelFilter) -> Option<(f64, bool)> {
    let LabelFilter::Matcher(matcher) = comparison else { return None };
    let passes_others = match matcher.op() {
        MatchOp::Eq => false,
        MatchOp::Ne => true,
        MatchOp::Re | MatchOp::NotRe => return None,
    };
    Some((matcher.value().parse().unwrap_or(f64::NAN), passes_others))
}

fn passes_any_value(comparison: &LabelFilter) -> bool {
    let LabelFilter::Matcher(matcher) = comparison else { return false };
    match matcher.op() {
        MatchOp::Ne => matcher.value().is_empty(),
        MatchOp::Re => wildcard_bytes_min(matcher.value()).is_some(),
        MatchOp::Eq | MatchOp::NotRe => false,
    }
}

/// A [`LabelTest`] that is compiled for its first value, because a reader that only plans fetches sees none.
#[derive(Debug, Default)]
pub(super) struct LabelTestExec(Option<Result<Vec<LabelFilterExec>, String>>);

impl LabelTestExec {
    pub(super) fn outcome(&mut self, test: &LabelTest, stored: &[u8]) -> Outcome {
        self.passed(test, stored).map_or(Outcome::Unknown, |passed| test.outcome(passed))
    }

    /// Returns one bit for each comparison that holds. Errors and escapes are left to the stages.
    fn passed(&mut self, test: &LabelTest, stored: &[u8]) -> Option<u8> {
        skald_job::spend(stored.len());
        let value = str::from_utf8(stored).ok()?;
        if stored.contains(&b'\\') {
            return None;
        }
        let compiled = self.0.get_or_insert_with(|| {
            test.comparisons.iter().map(|comparison| LabelFilterExec::compile(comparison, &mut Names::new())).collect()
        });
        let mut passed = 0;
        for (bit, comparison) in compiled.as_ref().ok()?.iter().enumerate() {
            passed |= u8::from(comparison.holds_for(value)?) << bit;
        }
        Some(passed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_logql::Matcher;

    #[test]
    fn addresses_decide_ip_as_their_text_would() {
        let stored = ["0.0.0.0", "10.0.255.255", "10.1.0.0", "10.1.2.3", "10.1.2.30", "10.2.0.0", "255.255.255.255"];
        let addresses = stored.map(|text| text.parse().unwrap());
        for pattern in ["10.1.2.3", "10.1.0.0/16", "10.1.0.0-10.1.2.3", "0.0.0.0/0", "::/0", "::ffff:10.1.2.3"] {
            let mut test = LabelTest::new("peer");
            for negative in [false, true] {
                test.add(&LabelFilter::Ip { name: "peer".into(), negative, pattern: pattern.into() }, false);
                let of_texts = stored.map(|text| LabelTestExec::default().outcome(&test, text.as_bytes()));
                assert_eq!(test.of_addresses(&addresses), Some(of_texts.to_vec()), "{pattern}");
            }
            test.add(&LabelFilter::Matcher(Matcher::new("peer", MatchOp::Re, ".*3").unwrap()), true);
            assert_eq!(test.of_addresses(&addresses), None);
        }
    }

    #[test]
    fn numbers_decide_a_comparison_with_text_as_their_own_text_would() {
        let stored = ["7", "7.0", "12", "49731"];
        let numbers = stored.map(|text| text.parse::<f64>().unwrap());
        // The comparison, whether the numbers decide it, and whether their range rules out all.
        for (op, text, is_decided, drops_all) in [
            (MatchOp::Eq, "7", false, false),
            (MatchOp::Eq, "007", false, false),
            (MatchOp::Eq, "8", true, false),
            (MatchOp::Eq, "49732", true, true),
            (MatchOp::Eq, "alice", true, true),
            (MatchOp::Eq, "", true, true),
            (MatchOp::Ne, "12", false, false),
            (MatchOp::Ne, "49732", true, false),
            (MatchOp::Re, "8", false, false),
        ] {
            let mut test = LabelTest::new("user");
            test.add(&LabelFilter::Matcher(Matcher::new("user", op, text).unwrap()), true);
            let of_texts = stored.map(|text| LabelTestExec::default().outcome(&test, text.as_bytes()));
            assert_eq!(test.of_numbers(&numbers), is_decided.then(|| of_texts.to_vec()), "{op:?} {text}");
            assert_eq!(test.drops_all_in(&(7.0..=49731.0)), drops_all, "{op:?} {text}");
        }
    }
}
