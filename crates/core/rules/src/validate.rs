//! Validation of rule groups, with Loki's error messages.

use skald_job::{Reservation, limited};
use skald_logql::Expr;
use skald_model::is_label_name;
use skald_template::AlertTemplate;

use crate::{AlertingRule, Rule, RuleGroup, RuleKind, cost, names::check_name};

/// Maximum size of a group without aliases, as it is uploaded and stored.
pub const GROUP_BYTES_MAX: usize = 10 << 20;

/// Maximum of [`RuleGroup::bytes`].
const MEMORY_BYTES_MAX: usize = 64 << 20;

impl RuleGroup {
    /// Returns the group's validation errors. The group is valid if there are none.
    pub fn problems(&self) -> Vec<String> {
        self.within_limits(Self::all_problems)
    }

    /// Returns the errors for which every version has rejected a group, or the limit that finding them exceeds.
    pub(crate) fn basic_problems(&self) -> Vec<String> {
        self.within_limits(Self::rule_problems)
    }

    fn within_limits(&self, problems: fn(&Self) -> Vec<String>) -> Vec<String> {
        let bytes = self.bytes();
        if bytes > MEMORY_BYTES_MAX {
            return vec![format!(
                "the group needs {bytes} bytes of memory, but the limit is {MEMORY_BYTES_MAX}; split it"
            )];
        }
        // The group, and its text or the messages that quote it.
        let _copies = Reservation::of(3 * bytes);
        let found = limited(cost::validation_limits(bytes), || problems(self));
        found.unwrap_or_else(|limit| vec![format!("group {:?} is too costly: {limit}", self.name)])
    }

    fn all_problems(&self) -> Vec<String> {
        let mut problems = self.rule_problems();
        problems.extend(check_name("group", &self.name).err());
        let own = [self.label_problem(), self.size_problem(), self.cost_problem()];
        problems.extend(own.into_iter().flatten().map(|problem| format!("group {:?}: {problem}", self.name)));
        problems
    }

    /// A group's label is a template for each alerting rule that does not replace it.
    pub(crate) fn label_problem(&self) -> Option<String> {
        let alerting: Vec<&Rule> = self.rules.iter().filter(|rule| rule.kind() == RuleKind::Alerting).collect();
        let mut used =
            self.labels.iter().filter(|(name, _)| alerting.iter().any(|rule| !rule.labels.contains_key(*name)));
        used.find_map(|(name, text)| Some(format!("template of {name:?}: {}", label_template_problem(text)?)))
    }

    fn size_problem(&self) -> Option<String> {
        let bytes = self.to_yaml().len();
        (bytes > GROUP_BYTES_MAX).then(|| {
            format!("it has {bytes} bytes with YAML aliases expanded, but the limit is {GROUP_BYTES_MAX}; split it")
        })
    }

    /// Renders the templates once, for a sample without labels. Other samples may still be too costly for them.
    fn cost_problem(&self) -> Option<String> {
        self.rules.iter().filter(|rule| rule.kind() == RuleKind::Alerting).find_map(|rule| {
            let limit = match limited(cost::evaluation_limits(1), || AlertingRule::new(self, rule).ok()?.trial()) {
                Ok(template_limit) => template_limit?.to_owned(),
                Err(limit) => limit.to_string(),
            };
            Some(format!("the templates of rule {:?} are too costly: {limit}", rule.alert))
        })
    }

    fn rule_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if self.name.is_empty() {
            problems.push("Groupname must not be empty".to_owned());
        }
        problems.extend(self.labels.keys().filter(|name| !is_settable(name)).map(|n| invalid_label(n)));
        problems.extend(self.rules.iter().filter_map(|rule| problem(rule, &self.name)));
        problems
    }
}

/// Returns the first validation error of a rule.
fn problem(rule: &Rule, group: &str) -> Option<String> {
    match (rule.record.is_empty(), rule.alert.is_empty()) {
        (false, false) => return Some("only one of 'record' and 'alert' must be set".to_owned()),
        (true, true) => return Some("one of 'record' or 'alert' must be set".to_owned()),
        _ => {}
    }
    if rule.expr.is_empty() {
        return Some("field 'expr' must be set in rule".to_owned());
    }
    let (kind, name) = match rule.kind() {
        RuleKind::Alerting => ("alert", &rule.alert),
        RuleKind::Recording => ("record", &rule.record),
    };
    let about = format!("could not parse expression for {kind} '{name}' in group '{group}'");
    skald_job::spend(cost::ITEM_BYTES + 16 * rule.expr.len());
    match skald_logql::parse(&rule.expr) {
        Err(error) => return Some(format!("{about}: {error}")),
        // Loki accepts such a rule and then fails every evaluation of it.
        Ok(Expr::Log(_)) => {
            return Some(format!(
                "{about}: it is a log query, but a rule needs a metric query, such as count_over_time(…)"
            ));
        }
        Ok(Expr::Metric(_)) => {}
    }
    if rule.kind() == RuleKind::Recording {
        if !rule.annotations.is_empty() {
            return Some("invalid field 'annotations' in recording rule".to_owned());
        }
        if !rule.pending_for.is_zero() {
            return Some("invalid field 'for' in recording rule".to_owned());
        }
        if !rule.keep_firing_for.is_zero() {
            return Some("invalid field 'keep_firing_for' in recording rule".to_owned());
        }
        if !is_metric_name(&rule.record) {
            return Some(format!("invalid recording rule name: {}", rule.record));
        }
    }
    if let Some(name) = rule.labels.keys().find(|name| !is_settable(name)) {
        return Some(invalid_label(name));
    }
    if let Some(name) = rule.annotations.keys().find(|name| !is_label_name(name)) {
        return Some(format!("invalid annotation name: {name}"));
    }
    if rule.kind() != RuleKind::Alerting {
        return None;
    }
    let labels = rule.labels.iter().map(|(name, text)| (name, label_template_problem(text)));
    let annotations = rule.annotations.iter().map(|(name, text)| (name, AlertTemplate::parse(text).err()));
    let (name, error) = labels.chain(annotations).find_map(|(name, error)| Some((name, error?)))?;
    Some(format!("group {group:?}, rule {:?}: template of {name:?}: {error}", rule.alert))
}

fn label_template_problem(text: &str) -> Option<String> {
    match AlertTemplate::parse(text) {
        Ok(_) if AlertTemplate::calls(text, "lines") => {
            Some("`lines` belongs in an annotation: in a label, each new line would start another alert".to_owned())
        }
        parsed => parsed.err(),
    }
}

fn invalid_label(name: &str) -> String {
    format!("invalid label name: {name}")
}

/// Returns whether a rule may set this label. `__name__` is reserved for the name of the recorded series.
fn is_settable(name: &str) -> bool {
    is_label_name(name) && name != "__name__"
}

/// Returns whether `name` is a metric name: like a label name, but colons are allowed.
fn is_metric_name(name: &str) -> bool {
    is_label_name(&name.replace(':', "_"))
}

#[cfg(test)]
mod tests {
    use crate::RuleGroup;

    #[test]
    fn rules_that_are_rejected() {
        const COUNT: &str = r#"expr: 'count_over_time({a="b"}[1m])'"#;
        let cases = [
            (format!("alert: A, {COUNT}"), ""),
            (format!("record: a:b:rate1m, {COUNT}"), ""),
            (format!("alert: A, record: b, {COUNT}"), "only one of 'record' and 'alert' must be set"),
            ("alert: A, expr: vector(1), labels: {a: '{{ lines 1 }}'}".to_owned(), "`lines` belongs in an annotation"),
            (COUNT.to_owned(), "one of 'record' or 'alert' must be set"),
            ("alert: A".to_owned(), "field 'expr' must be set in rule"),
            (
                "alert: A, expr: bad_value".to_owned(),
                "could not parse expression for alert 'A' in group 'g': parse error at line 1, col 1",
            ),
            (
                "record: r, expr: 'sum('".to_owned(),
                "could not parse expression for record 'r' in group 'g': parse error",
            ),
            (r#"alert: A, expr: '{a="b"}'"#.to_owned(), "it is a log query"),
            (format!("record: r, {COUNT}, annotations: {{a: b}}"), "invalid field 'annotations' in recording rule"),
            (format!("record: r, {COUNT}, for: 1m"), "invalid field 'for' in recording rule"),
            (format!("record: r, {COUNT}, keep_firing_for: 1m"), "invalid field 'keep_firing_for' in recording rule"),
            (format!("record: 'not a name', {COUNT}"), "invalid recording rule name: not a name"),
            (format!("alert: A, {COUNT}, labels: {{a-b: c}}"), "invalid label name: a-b"),
            (format!("alert: A, {COUNT}, labels: {{__name__: c}}"), "invalid label name: __name__"),
            (format!("alert: A, {COUNT}, annotations: {{a-b: c}}"), "invalid annotation name: a-b"),
            (format!("alert: A, {COUNT}, annotations: {{a: '{{{{ $x }}}}'}}"), "undefined variable \"$x\""),
            (format!("alert: A, {COUNT}, labels: {{a: '{{{{ nofunc }}}}'}}"), "function \"nofunc\" not defined"),
        ];
        for (rule, expect) in cases {
            let text = format!("name: g\nrules: [{{{rule}}}]");
            match RuleGroup::parse(&text) {
                Ok(_) => assert_eq!(expect, "", "{text} is taken"),
                Err(error) => assert!(!expect.is_empty() && error.to_string().contains(expect), "{text}: {error}"),
            }
        }
    }
}
