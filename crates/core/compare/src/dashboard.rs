//! The Loki queries of Grafana's dashboards.
//!
//! Grafana's schemas nest panels in different ways: in rows, in collapsed rows, in library elements, in `spec`s. In all
//! of them a query is an object with `expr`, so this module walks the whole document and notes what it passes.

mod files;
#[cfg(test)]
mod tests;
mod variables;

use std::ops::Range;

use serde_json::Value;
use skald_go_compat::duration::{format_prometheus, parse_literal};

use crate::query::{LIMIT_DEFAULT, POINTS_DEFAULT, POINTS_MAX, Query, is_log_query, round_step_ns};
pub use variables::Lookup;
use variables::{Scope, Variables};

/// Members that hold no queries of panels, though some have an `expr`.
const WITHOUT_QUERIES: [&str; 5] = ["templating", "variables", "fieldConfig", "options", "transformations"];

/// One dashboard of a file.
pub struct Dashboard {
    document: Value,
    variables: Variables,
}

/// A query that cannot be sent.
#[derive(Debug, PartialEq, Eq)]
pub struct Skipped {
    /// Its dashboard and panel.
    pub origin: String,
    /// The cause, and the remedy if there is one.
    pub reason: String,
}

/// The settings that a query inherits from its panel and row.
#[derive(Clone, Default)]
struct Context<'a> {
    panel: &'a str,
    /// The type of the data source, if it is known.
    plugin: Option<&'a str>,
    interval_min: &'a str,
    points: Option<i64>,
    /// Variables for which the panel is repeated.
    repeated: Vec<&'a str>,
}

impl Dashboard {
    /// Reads all dashboards in the JSON or YAML of a file. `given` are the user's values of variables.
    ///
    /// # Errors
    /// If the text is malformed, or only says where dashboards are.
    pub fn read_all(text: &str, given: &[(String, String)]) -> Result<Vec<Self>, String> {
        let read = |document: Value| Self { variables: Variables::read(&document, given), document };
        Ok(files::dashboards(text)?.into_iter().map(read).collect())
    }

    /// The next label whose values are needed for a variable. The caller passes them to [`Dashboard::resolve`].
    pub fn lookup(&self) -> Option<Lookup> {
        self.variables.lookup()
    }

    /// Takes the values for [`Dashboard::lookup`].
    pub fn resolve(&mut self, values: Vec<String>) {
        self.variables.resolve(values);
    }

    /// The Loki queries for `range`, with all variables replaced.
    pub fn queries(&self, range: &Range<i64>) -> Vec<Result<Query, Skipped>> {
        let mut queries = Vec::new();
        self.walk(&self.document, &Context::default(), range, &mut queries);
        queries
    }

    fn walk<'a>(
        &'a self,
        value: &'a Value,
        outer: &Context<'a>,
        range: &Range<i64>,
        out: &mut Vec<Result<Query, Skipped>>,
    ) {
        if let Value::Array(items) = value {
            // The panels of an open row follow it in the same list.
            let mut context = outer.clone();
            for item in items {
                if item["type"] == "row" {
                    context.repeated = outer.repeated.iter().copied().chain(item["repeat"].as_str()).collect();
                }
                self.walk(item, &context, range, out);
            }
        }
        let Value::Object(members) = value else { return };
        if members.contains_key("refId") && (value["hide"] == true || value["hidden"] == true) {
            return;
        }
        let context = self.enter(value, outer);
        if let Some(expr) = value["expr"].as_str().filter(|expr| !expr.trim().is_empty()) {
            return out.extend(self.query(expr, value, &context, range));
        }
        if self.lacks_library_panel(value) {
            let reason = "the file only names this library panel; export the dashboard for another instance".to_owned();
            return out.push(Err(Skipped { origin: self.origin(&context), reason }));
        }
        for (_, member) in members.iter().filter(|(name, _)| !WITHOUT_QUERIES.contains(&name.as_str())) {
            self.walk(member, &context, range, out);
        }
    }

    /// The context within `object`.
    fn enter<'a>(&'a self, object: &'a Value, outer: &Context<'a>) -> Context<'a> {
        let mut context = outer.clone();
        context.repeated.extend(object["repeat"].as_str());
        // Rows keep a data source that their panels do not use.
        if object["panels"].is_array() || object["rows"].is_array() || object["elements"].is_object() {
            return context;
        }
        let name =
            [&object["title"], &object["libraryPanel"]["name"], &object["name"]].into_iter().find_map(Value::as_str);
        context.panel = name.filter(|name| !name.is_empty()).unwrap_or(outer.panel);
        // A query's own data source counts only in a panel with mixed ones.
        context.plugin = outer.plugin.or_else(|| self.plugin(object));
        let options = object.get("queryOptions").unwrap_or(object);
        context.interval_min =
            options["interval"].as_str().filter(|text| !text.is_empty()).unwrap_or(outer.interval_min);
        context.points = number(&options["maxDataPoints"]).or(outer.points);
        context
    }

    fn plugin<'a>(&'a self, object: &'a Value) -> Option<&'a str> {
        if object["spec"]["expr"].is_string() {
            return object["group"].as_str().or(object["kind"].as_str());
        }
        let source = &object["datasource"];
        let reference = source.as_str().or(source["uid"].as_str()).unwrap_or_default();
        // The type `datasource` stands for Grafana's own sources, such as the mixed one.
        self.variables.plugin(reference).or(source["type"].as_str().filter(|kind| !matches!(*kind, "datasource" | "")))
    }

    fn lacks_library_panel(&self, panel: &Value) -> bool {
        let Some(uid) = panel["libraryPanel"]["uid"].as_str() else { return false };
        if !panel["targets"].is_null() {
            return false;
        }
        let elements = &self.document["__elements"];
        elements.get(uid).is_none() && !elements.as_array().into_iter().flatten().any(|element| element["uid"] == uid)
    }

    fn origin(&self, context: &Context<'_>) -> String {
        let names = [self.document["title"].as_str().unwrap_or_default(), context.panel];
        names.into_iter().filter(|name| !name.is_empty()).collect::<Vec<_>>().join(" / ")
    }

    /// Returns `None` for a query of another data source.
    fn query(
        &self,
        expr: &str,
        target: &Value,
        context: &Context<'_>,
        range: &Range<i64>,
    ) -> Option<Result<Query, Skipped>> {
        let query = self.expand(expr, target, context, range);
        let is_for_loki = match context.plugin {
            Some(plugin) => plugin == "loki",
            None => has_bare_selector(query.as_ref().map_or(expr, |query| &query.text)),
        };
        is_for_loki.then(|| query.map_err(|reason| Skipped { origin: self.origin(context), reason }))
    }

    fn expand(&self, expr: &str, target: &Value, context: &Context<'_>, range: &Range<i64>) -> Result<Query, String> {
        let length_ns = range.end.saturating_sub(range.start);
        let mut scope = Scope { macros: Vec::new(), repeated: &context.repeated };
        let duration = |text: &str, scope: &Scope<'_>| {
            let text = self.variables.expand(text, scope).ok()?;
            parse_literal(text.trim_start_matches('>')).filter(|nanos| *nanos > 0)
        };
        let round_ns = round_step_ns(range, context.points.unwrap_or(POINTS_DEFAULT));
        let interval_ns = round_ns.max(duration(context.interval_min, &scope).unwrap_or(0));
        scope.macros.extend([
            ("__interval", format_prometheus(interval_ns)),
            ("__rate_interval", format_prometheus(interval_ns)),
            ("__interval_ms", (interval_ns / 1_000_000).to_string()),
            ("__range", format!("{}s", length_ns / 1_000_000_000)),
            ("__range_s", (length_ns / 1_000_000_000).to_string()),
            ("__range_ms", (length_ns / 1_000_000).to_string()),
            ("__from", (range.start / 1_000_000).to_string()),
            ("__to", (range.end / 1_000_000).to_string()),
        ]);
        let step_ns = duration(target["step"].as_str().unwrap_or_default(), &scope).unwrap_or(interval_ns);
        let step_ns = step_ns.max(round_step_ns(range, POINTS_MAX));
        let is_instant = target["queryType"].as_str().map_or(target["instant"] == true, |kind| kind == "instant");
        let auto = if is_instant { format!("{}s", length_ns / 1_000_000_000) } else { format_prometheus(step_ns) };
        scope.macros.push(("__auto", auto));
        let text = self.variables.expand(expr, &scope)?;
        let limit = number(&target["maxLines"]).and_then(|lines| usize::try_from(lines).ok());
        Ok(Query {
            is_instant: is_instant && !is_log_query(&text),
            text,
            origin: self.origin(context),
            tenant: None,
            range: range.clone(),
            step_ns,
            limit: limit.unwrap_or(LIMIT_DEFAULT),
            is_forward: target["direction"] == "forward",
        })
    }
}

/// A positive number, which older dashboards save as text.
fn number(value: &Value) -> Option<i64> {
    let number = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok())?;
    (number >= 1.0).then_some(number as i64)
}

/// Tells LogQL from PromQL, in which the name of a metric comes before the braces.
fn has_bare_selector(expr: &str) -> bool {
    let code: Vec<&str> = expr.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
    let code = code.join("\n");
    let Some((before, _)) = code.split_once('{') else { return false };
    let before = before.trim_end();
    (before.is_empty() || before.ends_with(['(', ','])) && !code.contains("__name__")
}
