//! A rule's last changes of state and its last failure, which tell whoever is on call what happened while nobody looked.

use serde::{Deserialize, Serialize};

use crate::AlertState;

/// Number of changes that a rule keeps. Every checkpoint has those of all rules.
const CHANGES_MAX: usize = 10;

/// Limits on the text of a failure, and on its age.
const ERROR_BYTES_MAX: usize = 1000;
const FAILURE_KEPT_NS: i64 = 24 * 3600 * 1_000_000_000;

/// The recent past of one rule. Times are evaluation times, in nanoseconds since the epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleLog {
    /// The last changes of the rule's state, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<StateChange>,
    /// The last failed evaluation, for a day.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
}

/// A change of a rule's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateChange {
    /// The first evaluation with the new state.
    pub time: i64,
    /// The new state, or `None` if no alert is active.
    pub state: Option<AlertState>,
}

/// A failed evaluation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The evaluation time.
    pub time: i64,
    /// The start of the error, without the labels or values that it quotes.
    pub error: String,
}

impl RuleLog {
    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.failure.is_none()
    }

    /// Notes a successful evaluation, with the rule's state before and after it.
    pub(crate) fn note_success(&mut self, time: i64, before: Option<AlertState>, state: Option<AlertState>) {
        self.failure.take_if(|failure| time - failure.time > FAILURE_KEPT_NS);
        if state != before {
            self.changes.push(StateChange { time, state });
            self.drop_oldest();
        }
    }

    pub(crate) fn note_failure(&mut self, time: i64, error: &str) {
        // Errors quote series in braces and values in double quotes. Delete requests do not reach this copy.
        let error = error.split_once(['{', '"']).map_or(error, |(kind, _)| kind.trim_end_matches([' ', ':', '\'']));
        self.failure = Some(Failure { time, error: error[..error.floor_char_boundary(ERROR_BYTES_MAX)].to_owned() });
    }

    /// Adds what only an `older` copy has. The history of this one `began` at that evaluation time.
    pub(crate) fn merge(&mut self, older: Self, began: i64) {
        if older.failure.as_ref().map(|it| it.time) > self.failure.as_ref().map(|it| it.time) {
            self.failure = older.failure;
        }
        let first = self.changes.first().copied();
        let mut changes = older.changes;
        changes.retain(|change| first.is_none_or(|first| change.time < first.time));
        // A history that began without a past took the state that it found for a change.
        let is_repeated =
            first.zip(changes.last()).is_some_and(|(own, last)| own.time <= began && own.state == last.state);
        changes.extend(&self.changes[usize::from(is_repeated)..]);
        self.changes = changes;
        self.drop_oldest();
    }

    fn drop_oldest(&mut self) {
        self.changes.drain(..self.changes.len().saturating_sub(CHANGES_MAX));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const STATES: [Option<AlertState>; 3] = [None, Some(AlertState::Pending), Some(AlertState::Firing)];

    /// The log of a history that begins without a past at `began`. Indexes of `states` are times.
    fn log_of(states: &[usize], began: usize) -> RuleLog {
        let (mut log, mut before) = (RuleLog::default(), None);
        for (time, &state) in states.iter().enumerate().skip(began) {
            log.note_success(time as i64, before, STATES[state]);
            before = STATES[state];
        }
        log
    }

    #[test]
    fn the_stored_sample_is_read() {
        let sample =
            r#"{"changes":[{"time":1,"state":"firing"},{"time":2,"state":null}],"failure":{"time":3,"error":"e"}}"#;
        let mut log = log_of(&[0, 2, 0], 0);
        log.note_failure(3, "e");
        assert_eq!(yaml_serde::from_str::<RuleLog>(sample).unwrap(), log);
    }

    #[test]
    fn a_failure_is_cut_and_kept_for_a_day() {
        let mut log = RuleLog::default();
        log.note_failure(5, &"가".repeat(400));
        log.note_success(5 + FAILURE_KEPT_NS, None, None);
        assert_eq!(log.failure, Some(Failure { time: 5, error: "가".repeat(333) }));
        log.note_success(6 + FAILURE_KEPT_NS, None, None);
        assert!(log.is_empty());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(256)))]

        #[test]
        fn a_failure_keeps_no_value_of_a_line(value in ".*") {
            let series = skald_model::Labels::from_pairs([("mail", format!("ann@example.org{value}"))]);
            let error = skald_logql::QueryError::Pipeline { kind: "JSONParserErr".to_owned(), series };
            let mut log = RuleLog::default();
            log.note_failure(1, &error.to_string());
            prop_assert_eq!(log.failure.unwrap().error, "pipeline error: 'JSONParserErr' for series");
        }

        #[test]
        fn merged_copies_have_the_last_changes(states in prop::collection::vec(0..3_usize, 2..40), cut: usize) {
            let changed = (0..states.len()).filter(|&at| states[at] != if at == 0 { 0 } else { states[at - 1] });
            let all = Vec::from_iter(changed.map(|at| StateChange { time: at as i64, state: STATES[states[at]] }));
            let expect = &all[all.len().saturating_sub(CHANGES_MAX)..];
            // The newer copy has the whole past, or began at the older copy's last evaluation.
            let cut = cut % states.len();
            for began in [0, cut] {
                let mut log = log_of(&states, began);
                for _ in 0..2 {
                    log.merge(log_of(&states[..=cut], 0), began as i64);
                    prop_assert_eq!(&log.changes, expect, "began at {}", began);
                }
            }
        }
    }
}
