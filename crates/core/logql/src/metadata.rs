//! Matchers that test structured metadata.
//!
//! For some names, a matcher tests the stream's label, or else the line's metadata. A label filter in front of all
//! stages does exactly that, so such a matcher is moved there before the query runs. Catalogs, stream tables and
//! ingesters keep selecting by labels alone.

use crate::{
    matcher::{MatchOp, Matcher},
    plain_texts::alternation,
    syntax::ast::{
        Expr, LabelFilter, LabelFormatSource, LabelReplace, LogExpr, MetricExpr, NameOrMatcher, RangeOp, Stage,
    },
};

/// Length of a value up to which its matcher is repeated to narrow the streams. The size of a query is limited.
const REPEATED_BYTES_MAX: usize = 4096;

/// The names under which agents store the pod. As metadata, it lets the pods of a workload share a stream.
const POD_NAMES: [&str; 2] = ["pod", "k8s_pod_name"];

/// Tells whether a matcher with this name tests metadata.
type TestsMetadata<'a> = &'a dyn Fn(&str) -> bool;

impl Matcher {
    /// Returns a matcher that accepts the same values and a missing label, unless it would hardly reject anything.
    pub fn or_missing(&self) -> Option<Self> {
        if self.matches_empty() {
            return Some(self.clone());
        }
        let pattern = match self.op() {
            _ if self.value().len() > REPEATED_BYTES_MAX => return None,
            MatchOp::Eq => alternation(&[self.value().to_owned(), String::new()]),
            MatchOp::Re if self.value() != ".+" => format!("{}|", self.value()),
            _ => return None,
        };
        // After an unclosed `\Q`, the bar is a literal.
        Self::new(self.name(), MatchOp::Re, &pattern).ok().filter(Self::matches_empty)
    }
}

impl From<Matcher> for Stage {
    fn from(matcher: Matcher) -> Self {
        Self::LabelFilter(LabelFilter::Matcher(matcher))
    }
}

impl LogExpr {
    /// Replaces the matchers that test metadata with their filters, and returns them.
    pub fn move_to_filters(&mut self, tests_metadata: TestsMetadata<'_>) -> Vec<Matcher> {
        // A dashboard's option "All" passes every line, and a filter would make listings read them.
        let passes_all = |matcher: &Matcher| matcher.op() == MatchOp::Re && matcher.value() == ".*";
        let moved: Vec<Matcher> =
            self.matchers.extract_if(.., |it| tests_metadata(it.name()) && !passes_all(it)).collect();
        let is_present = |matcher: &&Matcher| self.leading_filters().any(|filter| filter == *matcher);
        let filters: Vec<Stage> = moved.iter().filter(|it| !is_present(it)).cloned().map(Stage::from).collect();
        self.stages.splice(..0, filters);
        moved
    }

    /// Like [`LogExpr::move_to_filters`], but streams whose label fails such a matcher stay unselected, and so unread.
    pub fn test_metadata(&mut self, tests_metadata: TestsMetadata<'_>) {
        let moved = self.move_to_filters(tests_metadata);
        self.matchers.extend(moved.iter().filter_map(Matcher::or_missing));
    }

    /// Returns the comparisons of texts with which the stages begin.
    pub fn leading_filters(&self) -> impl Iterator<Item = &Matcher> {
        self.stages.iter().map_while(|stage| match stage {
            Stage::LabelFilter(LabelFilter::Matcher(matcher)) => Some(matcher),
            _ => None,
        })
    }

    /// Returns the filters that keep the context of a line within the pod that the query names.
    pub fn pod_filters(&self) -> Vec<Stage> {
        POD_NAMES.iter().filter_map(|name| self.fixed(name)).map(Stage::from).collect()
    }

    /// Returns a matcher for the label or metadata `name` that all lines of the query pass, if the query fixes it with `=`.
    fn fixed(&self, name: &str) -> Option<Matcher> {
        let fixes =
            |matcher: &&Matcher| matcher.name() == name && matcher.op() == MatchOp::Eq && !matcher.matches_empty();
        if let Some(matcher) = self.matchers.iter().find(fixes) {
            return Some(matcher.clone());
        }
        let mut is_parsed = false;
        for stage in self.stages.iter().take_while(|stage| !may_replace(stage, name)) {
            let filters = match stage {
                Stage::LabelFilter(LabelFilter::And(filters)) => &filters[..],
                Stage::LabelFilter(filter) => std::slice::from_ref(filter),
                _ => &[],
            };
            for filter in filters {
                if let LabelFilter::Matcher(matcher) = filter
                    && fixes(&matcher)
                {
                    // A line without the metadata may have passed by a field of that name.
                    return if is_parsed { matcher.or_missing() } else { Some(matcher.clone()) };
                }
            }
            is_parsed |= !stage.is_filter();
        }
        None
    }

    /// Returns the matchers that give `absent_over_time` its labels: each `=` that is the only one for its name.
    pub fn sole_equalities(&self) -> impl Iterator<Item = &Matcher> {
        let is_alone = |name: &str| self.matchers.iter().filter(|matcher| matcher.name() == name).count() == 1;
        self.matchers.iter().filter(move |matcher| matcher.op() == MatchOp::Eq && is_alone(matcher.name()))
    }
}

/// Returns whether a row may have another value for `name` after `stage`, although it has such a label or metadata.
fn may_replace(stage: &Stage, name: &str) -> bool {
    match stage {
        Stage::Drop(items) => items.iter().any(|item| item.name() == name),
        Stage::Keep(items) => !items.iter().any(|item| *item == NameOrMatcher::Name(name.to_owned())),
        Stage::LabelFormat(formats) => {
            formats.iter().any(|it| it.label == name || it.source == LabelFormatSource::Label(name.to_owned()))
        }
        _ => false,
    }
}

impl Expr {
    /// Applies [`LogExpr::test_metadata`] to every selector, also those of inner queries.
    pub fn test_metadata(&mut self, tests_metadata: TestsMetadata<'_>) {
        match self {
            Self::Log(log) => log.test_metadata(tests_metadata),
            Self::Metric(metric) => test_in_metric(metric, tests_metadata),
        }
        self.for_each_inner_mut(&mut |inner| inner.test_metadata(tests_metadata));
    }
}

fn test_in_metric(metric: &mut MetricExpr, tests_metadata: TestsMetadata<'_>) {
    match metric {
        MetricExpr::Range(range) => {
            let selector = &mut range.range.selector;
            let is_lost = |it: &&Matcher| range.op == RangeOp::AbsentOverTime && tests_metadata(it.name());
            let lost: Vec<Matcher> = selector.sole_equalities().filter(is_lost).cloned().collect();
            selector.test_metadata(tests_metadata);
            // An absence takes its labels from the matchers, and no longer finds these there.
            for matcher in lost {
                *metric = MetricExpr::LabelReplace(Box::new(LabelReplace {
                    inner: std::mem::replace(metric, MetricExpr::Literal(0.0)),
                    dst: matcher.name().to_owned(),
                    replacement: matcher.value().replace('$', "$$"),
                    src: matcher.name().to_owned(),
                    regex: String::new(),
                }));
            }
        }
        MetricExpr::Vector(vector) => test_in_metric(&mut vector.inner, tests_metadata),
        MetricExpr::Binary(binary) => {
            test_in_metric(&mut binary.left, tests_metadata);
            test_in_metric(&mut binary.right, tests_metadata);
        }
        MetricExpr::LabelReplace(replace) => test_in_metric(&mut replace.inner, tests_metadata),
        MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::{parse_log_task, parse_task};

    #[test]
    fn matchers_on_metadata_become_the_first_filters() {
        for (query, expect) in [
            (r#"{app="a"} | pod="x""#, r#"{app="a"} | pod="x""#),
            (r#"{app="a", pod="x.y"} != "z""#, r#"{app="a", pod=~"x\\.y|"} | pod="x.y" != "z""#),
            (r#"{pod!="x", pod=~"a.*"} | json"#, r#"{pod!="x", pod=~"a.*|"} | pod!="x" | pod=~"a.*" | json"#),
            (r#"{pod!=""}"#, r#"{} | pod!="""#),
            (r#"{pod=~".+"}"#, r#"{} | pod=~".+""#),
            (r#"{pod=""}"#, r#"{pod=""} | pod="""#),
            (r#"{app="a", pod=~".*"}"#, r#"{app="a", pod=~".*"}"#),
            (r#"{pod!="x"} | pod!="x""#, r#"{pod!="x"} | pod!="x""#),
            (r#"{a="b"} | id in ({pod!="x"})"#, r#"{a="b"} | id in ({pod!="x"} | pod!="x")"#),
            (
                r#"sum(rate({pod!="x"}[1m])) / sum(rate({a="b"}[1m]))"#,
                r#"sum(rate({pod!="x"} | pod!="x" [1m])) / sum(rate({a="b"}[1m]))"#,
            ),
            (
                r#"absent_over_time({a="b", pod="$1"}[1m])"#,
                r#"label_replace(absent_over_time({a="b", pod=~"\\$1|"} | pod="$1" [1m]), "pod", "$$1", "pod", "")"#,
            ),
            (
                r#"absent_over_time({pod="x", pod!=""}[1m])"#,
                r#"absent_over_time({pod=~"x|"} | pod="x" | pod!="" [1m])"#,
            ),
        ] {
            let mut expr = parse_task(query).unwrap();
            expr.test_metadata(&|name| name == "pod");
            assert_eq!(parse_task(&expr.to_string()), parse_task(expect), "{query}");
            assert_eq!(Ok(expr), parse_task(expect), "{query}");
        }
    }

    #[test]
    fn a_name_that_is_also_a_stage_stays_a_filter() {
        let words = "json logfmt regexp pattern unpack decolorize drop keep unwrap line_format label_format fields search top \
                     bottom first last context distinct per in not by ip offset and or sum rate bytes duration";
        for name in words.split(' ') {
            for op in ["=", "!=", "=~", "!~"] {
                let Ok(mut log) = parse_log_task(&format!(r#"{{{name}{op}"x"}} != "y""#)) else { continue };
                log.test_metadata(&|_| true);
                assert_eq!(parse_log_task(&log.to_string()), Ok(log), "{name}{op}");
            }
        }
    }

    #[test]
    fn the_value_that_a_query_fixes() {
        for (query, expect) in [
            (r#"{pod="a"}"#, r#"pod="a""#),
            (r#"{x="y"} |= "z" | b="c" and pod="a""#, r#"pod="a""#),
            (r#"{x="y"} | json | drop __error__ | pod="a""#, r#"pod=~"a|""#),
            (r#"{x="y"} | pod="a" | keep x"#, r#"pod="a""#),
            (r#"{x="y"} | pod="a" or b="c""#, ""),
            (r#"{x="y", pod=~"a"} | pod!="b" | pod="""#, ""),
            (r#"{x="y"} | label_format pod=x | pod="a""#, ""),
            (r#"{x="y"} | drop pod | json | pod="a""#, ""),
        ] {
            let fixed = parse_log_task(query).unwrap().fixed("pod");
            assert_eq!(fixed.map(|matcher| matcher.to_string()).unwrap_or_default(), expect, "{query}");
        }
    }
}
