//! Rules that refuse queries.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skald_go_compat::regexp::TextRegex;

/// Each rule refuses the queries that meet all of its conditions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BlockedQuery {
    /// Default none. The text of the query. White space does not matter.
    pub pattern: String,
    /// Default `false`. With `true`, `pattern` is a regular expression that matches any part of the query.
    pub regex: bool,
    /// Default `0`. The 32-bit FNV-1 hash of the query, which Loki logs as `query_hash`. `0` stands for any query.
    pub hash: u32,
    /// Default none. Types of queries, separated by commas: `metric`, `filter` for log queries with a filter, and
    /// `limited` for those without.
    pub types: String,
    /// Default none. Names and values that the header `X-Query-Tags` must have, in upper or lower case.
    pub query_tags: BTreeMap<String, String>,
}

impl BlockedQuery {
    /// Returns whether the rule refuses `query`, given its type and the value of `X-Query-Tags`.
    pub fn blocks(&self, query: &str, query_type: &str, tags: &str) -> bool {
        (self.types().next().is_none() || self.types().any(|listed| listed == query_type))
            && (self.hash == 0 || self.hash == fnv1(query))
            && self.query_tags.iter().all(|(name, value)| has_tag(tags, name, value))
            && self.matches(query)
    }

    pub(crate) fn problem(&self) -> Option<String> {
        if let Some(unknown) = self.types().find(|listed| !["metric", "filter", "limited"].contains(listed)) {
            return Some(format!("blocked_queries has the type '{unknown}', expected metric, filter or limited"));
        }
        let error = self.regex.then(|| TextRegex::of_either_dialect(&self.pattern))?.err()?;
        Some(format!("blocked_queries has a pattern that is not a valid regular expression: {error}"))
    }

    fn types(&self) -> impl Iterator<Item = &str> {
        self.types.split(',').map(str::trim).filter(|listed| !listed.is_empty())
    }

    fn matches(&self, query: &str) -> bool {
        if self.regex {
            return TextRegex::of_either_dialect(&self.pattern).is_ok_and(|regex| regex.is_match(query));
        }
        self.pattern.is_empty() || without_space(&self.pattern).eq(without_space(query))
    }
}

fn without_space(text: &str) -> impl Iterator<Item = char> {
    text.chars().filter(|c| !c.is_whitespace())
}

fn has_tag(tags: &str, name: &str, value: &str) -> bool {
    let mut pairs = tags.split(',').filter_map(|tag| tag.split_once('='));
    pairs.any(|pair| pair.0.trim().eq_ignore_ascii_case(name) && pair.1.trim().eq_ignore_ascii_case(value))
}

fn fnv1(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash: u32, byte| hash.wrapping_mul(0x0100_0193) ^ u32::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_conditions_of_a_rule_must_hold() {
        let query = r#"{stream="stdout",pod="loki-canary-9w49x"}"#;
        // `None` for an invalid rule.
        for (text, expect) in [
            (r#"pattern: '{stream="stdout", pod="loki-canary-9w49x"}'"#, Some(true)),
            ("pattern: canary", Some(false)),
            ("{pattern: can.ry, regex: true}", Some(true)),
            ("{pattern: can.ry, regex: true, types: metric}", Some(false)),
            ("types: filter, limited", Some(true)),
            ("hash: 2943214005", Some(true)),
            ("hash: 1", Some(false)),
            ("query_tags: {source: grafana}", Some(true)),
            ("query_tags: {source: grafana, panel: b}", Some(false)),
            ("types: logs", None),
            ("{pattern: (, regex: true}", None),
        ] {
            let rule: BlockedQuery = yaml_serde::from_str(text).unwrap();
            let blocks = rule.blocks(query, "limited", "Source=Grafana,panel=a");
            assert_eq!(rule.problem().is_none().then_some(blocks), expect, "{text}");
        }
    }
}
