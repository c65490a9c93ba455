//! Runs a test by evaluating the groups from time 0 up to each time that it checks.

use std::fmt::Write as _;

use skald_limits::Period;
use skald_logql::format_value;
use skald_model::{Labels, Rows};
use skald_template::{Environment, Missing, QueryResults, Sample};

use super::{
    ExpectedAlert, ExpectedSample, UnitTest,
    evaluate::{instant, labels, lines, rows},
};
use crate::{
    AlertSet, AlertState, AlertingRule, RecordingRule, Rule, RuleGroup, RuleKind, TEMPLATE_QUERIES_MAX, line_queries,
};

impl UnitTest {
    /// Runs the test over `groups` and returns a readable message for each failed expectation. `interval` is the
    /// default evaluation interval.
    ///
    /// # Errors
    /// The test cannot run, for example because it names an unknown rule.
    pub fn run(&self, groups: &[RuleGroup], interval: Period) -> Result<Vec<String>, String> {
        let rows = rows(&self.input_streams)?;
        let mut failures = Vec::new();
        for test in &self.alert_rule_test {
            let mut got = Vec::new();
            for (group, rule) in named(groups, RuleKind::Alerting, &test.alertname)? {
                let interval = group.interval.filter(|own| !own.is_zero()).unwrap_or(interval);
                got.extend(self.firing(group, rule, interval, test.eval_time, &rows)?);
            }
            let mut expected = test.exp_alerts.clone();
            expected.sort();
            got.sort();
            if got != expected {
                let about = format!("alert {} at {}", test.alertname, test.eval_time);
                failures.push(difference(&about, &show_alerts(&expected), &show_alerts(&got)));
            }
        }
        for test in &self.recording_rule_test {
            let mut got = Vec::new();
            for (group, rule) in named(groups, RuleKind::Recording, &test.record)? {
                let offset = group.query_offset.unwrap_or_default();
                let samples = instant(&rule.expr, test.eval_time.as_nanos() - offset.as_nanos(), &rows)?;
                got.extend(RecordingRule::new(group, rule).recorded(&samples)?);
            }
            let about = format!("series {} at {}", test.record, test.eval_time);
            failures.extend(compare(&about, &test.exp_samples, &got)?);
        }
        for test in &self.logql_expr_test {
            let got = instant(&test.expr, test.eval_time.as_nanos(), &rows)?;
            failures.extend(compare(&format!("{} at {}", test.expr, test.eval_time), &test.exp_samples, &got)?);
        }
        Ok(failures)
    }

    /// Returns the alerts of a rule that are firing at `until`.
    fn firing(
        &self,
        group: &RuleGroup,
        rule: &Rule,
        interval: Period,
        until: Period,
        rows: &Rows,
    ) -> Result<Vec<ExpectedAlert>, String> {
        if interval.is_zero() {
            return Err(format!("group {} has the interval 0; set a positive one", group.name));
        }
        let compiled = AlertingRule::new(group, rule)?;
        let offset = group.query_offset.unwrap_or_default().as_nanos();
        let mut alerts = AlertSet::default();
        let mut now = 0;
        while now <= until.as_nanos() {
            let samples = instant(&rule.expr, now - offset, rows)?;
            let mut query_results = QueryResults::new();
            let mut line_results = None;
            let found = loop {
                let environment = Environment {
                    external_labels: &self.external_labels,
                    external_url: &self.external_url,
                    now,
                    query_results: &query_results,
                    lines: line_results.as_ref(),
                };
                match compiled.alerts(&samples, &environment) {
                    Ok(found) => break found,
                    Err(Missing::Lines) => {
                        line_results = Some(lines(&line_queries(&rule.expr, &samples, now - offset), rows)?)
                    }
                    Err(Missing::Query(query)) if query_results.len() < TEMPLATE_QUERIES_MAX => {
                        let result = instant(&query, now - offset, rows);
                        query_results.insert(query, result);
                    }
                    Err(_) => return Err(format!("the templates run more than {TEMPLATE_QUERIES_MAX} queries")),
                }
            };
            alerts.step(found, compiled.pending_for, compiled.keep_firing_for, now)?;
            now += interval.as_nanos();
        }
        let firing = alerts.iter().filter(|alert| alert.state == AlertState::Firing);
        let own = |(name, _): &(&str, &str)| *name != "alertname";
        let expected = firing.map(|alert| ExpectedAlert {
            exp_labels: alert.labels.iter().filter(own).map(|(n, v)| (n.to_owned(), v.to_owned())).collect(),
            exp_annotations: alert.annotations.clone(),
        });
        Ok(expected.collect())
    }
}

/// Returns the rules with this kind and name, each with its group.
fn named<'g>(groups: &'g [RuleGroup], kind: RuleKind, name: &str) -> Result<Vec<(&'g RuleGroup, &'g Rule)>, String> {
    let all = groups.iter().flat_map(|group| group.rules.iter().map(move |rule| (group, rule)));
    let found: Vec<_> = all.filter(|(_, rule)| rule.kind() == kind && rule.name() == name).collect();
    if found.is_empty() { Err(format!("no rule in these files is called {name}")) } else { Ok(found) }
}

fn compare(about: &str, expected: &[ExpectedSample], got: &[Sample]) -> Result<Option<String>, String> {
    let expected = expected.iter().map(|sample| Ok((labels(&sample.labels)?, sample.value)));
    let expected = show_samples(expected.collect::<Result<_, String>>()?);
    let unnamed = |labels: &Labels| Labels::from_pairs(labels.iter().filter(|(name, _)| *name != "__name__"));
    let got = show_samples(got.iter().map(|sample| (unnamed(&sample.labels), sample.value)).collect());
    Ok((expected != got).then(|| difference(about, &expected, &got)))
}

/// Formats samples, one per line, sorted.
fn show_samples(samples: Vec<(Labels, f64)>) -> String {
    let line = |(labels, value): (Labels, f64)| format!("    {labels} {}\n", format_value(value));
    let mut lines: Vec<String> = samples.into_iter().map(line).collect();
    lines.sort();
    lines.concat()
}

fn show_alerts(alerts: &[ExpectedAlert]) -> String {
    let mut out = String::new();
    for alert in alerts {
        let labels = Labels::from_pairs(&alert.exp_labels);
        let _ = writeln!(out, "    {labels} {:?}", alert.exp_annotations);
    }
    out
}

fn difference(about: &str, expected: &str, got: &str) -> String {
    let or_nothing = |text: &str| if text.is_empty() { "    nothing\n".to_owned() } else { text.to_owned() };
    format!("{about}\n  expected:\n{}  got:\n{}", or_nothing(expected), or_nothing(got))
}

#[cfg(test)]
mod tests {
    use crate::{RuleFile, unit::TestFile};

    const RULES: &str = r#"
groups:
  - name: web
    rules:
      - alert: ManyErrors
        expr: sum by (app) (count_over_time({app="web"} |= "error" [1m])) > 3
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} errors a minute in {{ $labels.app }}
            {{- range lines 2 }} - {{ .Timestamp.Unix }} {{ .Line }}{{ end }}"
      - record: app:lines:count1m
        expr: sum by (app) (count_over_time({app=~".+"}[1m]))
"#;

    fn failures(tests: &str) -> Result<Vec<String>, String> {
        let text = format!(
            "rule_files: [web.yaml]\ntests:\n  - input_streams:\n      - stream: '{{app=\"web\"}}'\n        entries:\n\
             \x20         - {{line: level=error, at: 10s, every: 15s, count: 60}}\n{tests}"
        );
        let file = TestFile::parse(&text)?;
        file.tests[0].run(&RuleFile::parse(RULES).unwrap().groups, file.evaluation_interval)
    }

    #[test]
    fn outcomes() {
        let alert = "exp_alerts: [{exp_labels: {severity: page, app: web}, \
                     exp_annotations: {summary: 4 errors a minute in web - 355 level=error - 340 level=error}}]";
        for (test, expect) in [
            (format!("    alert_rule_test: [{{eval_time: 6m, alertname: ManyErrors, {alert}}}]"), ""),
            ("    alert_rule_test: [{eval_time: 5m, alertname: ManyErrors}]".to_owned(), ""),
            ("    alert_rule_test: [{eval_time: 20m, alertname: ManyErrors}]".to_owned(), ""),
            ("    alert_rule_test: [{eval_time: 6m, alertname: ManyErrors}]".to_owned(), "expected:\n    nothing"),
            (format!("    alert_rule_test: [{{eval_time: 3m, alertname: ManyErrors, {alert}}}]"), "got:\n    nothing"),
            (
                "    recording_rule_test: [{eval_time: 2m, record: 'app:lines:count1m', \
                 exp_samples: [{labels: '{app=\"web\"}', value: 4}]}]"
                    .to_owned(),
                "",
            ),
            (
                "    logql_expr_test: [{expr: 'sum(rate({app=\"web\"}[1m]))', eval_time: 2m, exp_samples: [{value: 1}]}]"
                    .to_owned(),
                "got:\n    {} 0.06666666666666667",
            ),
        ] {
            let failures = failures(&test).unwrap().join("\n");
            assert!(if expect.is_empty() { failures.is_empty() } else { failures.contains(expect) }, "{test}: {failures}");
        }
        let error = failures("    alert_rule_test: [{eval_time: 6m, alertname: Other}]").unwrap_err();
        assert_eq!(error, "no rule in these files is called Other");
    }
}
