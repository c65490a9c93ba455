//! The lines on which a stage fails, in delete requests.
//!
//! A failed stage keeps its line and sets `__error__`. A new request spares such a line, unless it *asks* for it: a label
//! filter at or after the failed stage, and before the error is dropped, has a matcher that only errors pass, such as
//! `__error__!=""`. `drop __error__` asks for nothing, since Grafana writes it by itself.
//!
//! Requests are stored for good, and every version must find the same lines for them. So the rule is written into the
//! stages, as *checks* of `__error__`. The result selects the same lines as a query and as a stored request.

#[cfg(test)]
mod tests;

use crate::{
    analysis::may_fail,
    label_names::ERROR_NAME,
    matcher::{MatchOp, Matcher},
    row::Names,
    stage::Needed,
    syntax::{
        ast::{LabelFilter, LogExpr, NameOrMatcher, Stage},
        with_repeated_checks,
    },
};

/// Error for an `ip()` that must test a line with an error, which a stored request cannot.
const ADDRESS_BEFORE_ERROR: &str = "a delete request that asks for lines by __error__ cannot use __error__ beside or \
     after a label filter with ip(): test __error__ in an earlier stage, or use the line filter |= ip(\"…\")";

impl LogExpr {
    /// Gives `ip()` in label filters the meaning that it has in a stored request: a row with an error passes it.
    pub fn let_errors_pass_addresses(&mut self) {
        for_each_test(&mut self.stages, &|test| {
            if matches!(test, LabelFilter::Ip { .. }) {
                *test = LabelFilter::Or(vec![any_error(), test.clone()]);
            }
        });
    }

    /// Returns the request that removes the lines which this query shows, without the failed ones that it does not ask for.
    ///
    /// # Errors
    /// No stored request can select those lines.
    pub fn sparing_failed_lines(&self) -> Result<Self, &'static str> {
        let mut stages = with_repeated_checks(self.stages.clone());
        if stages.iter().any(asks) {
            stages = with_addresses_last(stages);
        }
        let mut stages = with_checks(&stages)?;
        // A query would repeat a check after a comparison whose errors are asked for.
        if with_repeated_checks(stages.clone()) != stages {
            for_each_test(&mut stages, &|test| {
                if *test == no_error() {
                    *test = unrepeated_no_error();
                }
            });
        }
        Ok(Self { matchers: self.matchers.clone(), stages })
    }

    /// Returns the query whose request removes all failed lines that this query shows, or `None` if no stage can fail.
    pub fn asking_for_failed_lines(&self) -> Option<Self> {
        let parts = || self.stages.split_inclusive(drops_error);
        // A line may fail in only one of several parts, and must then pass the others.
        let ask = match parts().filter(|part| part.iter().any(may_fail)).count() {
            0 => return None,
            1 => any_error(),
            _ => no_error().or(any_error()),
        };
        let mut stages = Vec::new();
        for part in parts() {
            let last = part.iter().rposition(may_fail).map(|at| stages.len() + at);
            stages.extend_from_slice(part);
            if let Some(last) = last {
                stages.insert(last + 1, Stage::LabelFilter(ask.clone()));
            }
        }
        Some(Self { matchers: self.matchers.clone(), stages })
    }
}

/// Adds the checks to `stages`, and clears an error that was asked for before it can affect another stage.
fn with_checks(stages: &[Stage]) -> Result<Vec<Stage>, &'static str> {
    // For each position, whether an error there is asked for, and whether it is read at all.
    let mut is_asked = vec![false; stages.len() + 1];
    let mut is_read = is_asked.clone();
    for (at, stage) in stages.iter().enumerate().rev() {
        is_asked[at] = asks(stage) || is_asked[at + 1] && !drops_error(stage);
        is_read[at] = !drops_every_error(stage) && (is_read[at + 1] || reads_error(stage));
    }

    let mut out = Vec::with_capacity(stages.len());
    let mut may_have_error = false;
    // The matchers that have asked for errors since the last check.
    let mut asked: Vec<&LabelFilter> = Vec::new();
    for (at, stage) in stages.iter().enumerate() {
        if may_have_error && !is_read[at] && (tests_addresses(stage) || may_fail(stage)) {
            out.push(drop_error());
            may_have_error = false;
        }
        if tests_addresses(stage) && (may_have_error || may_fail(stage) && is_asked[at]) {
            return Err(ADDRESS_BEFORE_ERROR);
        }
        out.push(stage.clone());
        may_have_error = may_fail(stage) || may_have_error && !is_check(stage) && !drops_every_error(stage);
        if may_have_error {
            for ask in tests(stage).into_iter().filter(|test| test.demands_error()) {
                skald_job::spend(asked.len());
                asked.extend((!asked.contains(&ask)).then_some(ask));
            }
        }
        if may_fail(stage) && !is_asked[at] {
            out.extend((!stages.get(at + 1).is_some_and(is_check)).then(|| Stage::LabelFilter(no_error())));
            may_have_error = false;
        } else if is_asked[at] && !is_asked[at + 1] {
            // After the last ask, a line may still have an error that no matcher names.
            let is_checked = matches!(stage, Stage::LabelFilter(filter) if passes_only_asked(filter));
            let asked = std::mem::take(&mut asked);
            if may_have_error && !is_checked && !asked.contains(&&any_error()) {
                out.push(Stage::LabelFilter(asked.into_iter().cloned().fold(no_error(), LabelFilter::or)));
            }
        }
    }
    Ok(out)
}

/// Moves each `ip()` that neither sets nor reads an error behind the filters next to it, which may read errors.
fn with_addresses_last(stages: Vec<Stage>) -> Vec<Stage> {
    let split = |stage: Stage| match &stage {
        Stage::LabelFilter(filter) if tests_addresses(&stage) => {
            filter.conjuncts().into_iter().cloned().map(Stage::LabelFilter).collect()
        }
        _ => vec![stage],
    };
    let mut stages: Vec<Stage> = stages.into_iter().flat_map(split).collect();
    for filters in stages.chunk_by_mut(|a, b| a.is_filter() && b.is_filter()) {
        filters.sort_by_cached_key(|stage| tests_addresses(stage) && !may_fail(stage) && !reads_error(stage));
    }
    stages
}

/// Returns whether each error that passes `filter` passes a matcher in it that asks for errors.
fn passes_only_asked(filter: &LabelFilter) -> bool {
    match filter {
        LabelFilter::Or(parts) => parts.iter().all(passes_only_asked),
        test => test.demands_error() || is_no_error(test),
    }
}

fn asks(stage: &Stage) -> bool {
    tests(stage).into_iter().any(LabelFilter::demands_error)
}

pub(crate) fn tests_addresses(stage: &Stage) -> bool {
    tests(stage).into_iter().any(|test| matches!(test, LabelFilter::Ip { .. }))
}

/// Returns whether `stage` may read an error or its details.
fn reads_error(stage: &Stage) -> bool {
    let mut needed = Needed::none();
    needed.before(stage, &mut Names::new()).is_err() || !matches!(needed, Needed::Some { errors: false, .. })
}

/// Returns whether `stage` drops all errors or some.
fn drops_error(stage: &Stage) -> bool {
    matches!(stage, Stage::Drop(items) if items.iter().any(|item| item.name() == ERROR_NAME))
}

fn drops_every_error(stage: &Stage) -> bool {
    matches!(stage, Stage::Drop(items) if items.contains(&NameOrMatcher::Name(ERROR_NAME.to_owned())))
}

fn is_check(stage: &Stage) -> bool {
    matches!(stage, Stage::LabelFilter(filter) if is_no_error(filter))
}

fn is_no_error(test: &LabelFilter) -> bool {
    *test == no_error() || *test == unrepeated_no_error()
}

/// Returns the single comparisons of a label filter.
fn tests(stage: &Stage) -> Vec<&LabelFilter> {
    if let Stage::LabelFilter(filter) = stage { filter.comparisons() } else { Vec::new() }
}

/// Calls `change` with each single comparison in the label filters of `stages`.
fn for_each_test(stages: &mut [Stage], change: &dyn Fn(&mut LabelFilter)) {
    fn visit(filter: &mut LabelFilter, change: &dyn Fn(&mut LabelFilter)) {
        match filter {
            LabelFilter::And(parts) | LabelFilter::Or(parts) => parts.iter_mut().for_each(|part| visit(part, change)),
            test => change(test),
        }
    }
    for stage in stages {
        if let Stage::LabelFilter(filter) = stage {
            visit(filter, change);
        }
    }
}

fn drop_error() -> Stage {
    Stage::Drop(vec![NameOrMatcher::Name(ERROR_NAME.to_owned())])
}

fn any_error() -> LabelFilter {
    error_test(MatchOp::Ne, "")
}

fn no_error() -> LabelFilter {
    error_test(MatchOp::Eq, "")
}

/// [`no_error`] in a spelling that queries do not repeat after later comparisons.
fn unrepeated_no_error() -> LabelFilter {
    error_test(MatchOp::NotRe, ".+")
}

fn error_test(op: MatchOp, value: &str) -> LabelFilter {
    LabelFilter::Matcher(Matcher::new(ERROR_NAME, op, value).expect("a constant matcher is valid"))
}
