//! Filtering and pagination of the rule listing.

use skald_rules::RuleSelector;

use super::form::GroupForm;
use crate::names::{escape, unescape};

/// The parameters of `/prometheus/api/v1/rules`. An empty list matches everything.
#[derive(Debug, Default)]
pub(super) struct Filter {
    kind: Option<&'static str>,
    names: Vec<String>,
    groups: Vec<String>,
    files: Vec<String>,
    labels: RuleSelector,
    /// Omit the alerts of each rule.
    exclude_alerts: bool,
    /// Maximum number of groups in one response.
    group_limit: Option<usize>,
    /// Namespace and name of the first group of the page.
    from: Option<(String, String)>,
}

impl Filter {
    /// Parses the query parameters. A name may end in `[]`, as some clients send for lists. Empty values are ignored.
    ///
    /// # Errors
    /// A message that names the invalid parameter.
    pub(super) fn parse(params: Vec<(String, String)>) -> Result<Self, String> {
        let mut filter = Self::default();
        for (name, value) in params.into_iter().filter(|(_, value)| !value.is_empty()) {
            match name.trim_end_matches("[]") {
                "type" => {
                    filter.kind = Some(match value.as_str() {
                        "alert" => "alerting",
                        "record" => "recording",
                        _ => return Err(format!("not supported value \"{value}\"")),
                    });
                }
                "rule_name" => filter.names.push(value),
                "rule_group" => filter.groups.push(value),
                "file" => filter.files.push(value),
                "match" => filter.labels.add(&value).map_err(|error| format!("match[]: {error}"))?,
                "exclude_alerts" => {
                    filter.exclude_alerts = match value.to_lowercase().as_str() {
                        "true" | "t" | "1" => true,
                        "false" | "f" | "0" => false,
                        _ => return Err(format!("exclude_alerts must be true or false, not \"{value}\"")),
                    }
                }
                "group_limit" => {
                    let limit = value.parse::<usize>().ok().filter(|limit| *limit > 0);
                    filter.group_limit =
                        Some(limit.ok_or_else(|| format!("group_limit must be a positive number, not \"{value}\""))?);
                }
                "group_next_token" => {
                    filter.from = Some(decode_token(&value).ok_or("group_next_token is none that this server gave")?);
                }
                _ => {}
            }
        }
        Ok(filter)
    }

    /// Filters and paginates `groups`, which must be sorted by namespace and name. Returns the token of the next page,
    /// if there is one.
    pub(super) fn apply(&self, groups: &mut Vec<GroupForm>) -> Option<String> {
        let is_listed = |list: &[String], value: &String| list.is_empty() || list.contains(value);
        let before = |group: &GroupForm| {
            self.from.as_ref().is_some_and(|(file, name)| (&group.file, &group.name) < (file, name))
        };
        groups.retain_mut(|group| {
            let all = group.rules.len();
            group.rules.retain(|rule| {
                self.kind.is_none_or(|kind| rule.kind == kind)
                    && is_listed(&self.names, &rule.name)
                    && self.labels.matches(&rule.labels)
            });
            let emptied = all > 0 && group.rules.is_empty();
            !emptied && is_listed(&self.groups, &group.name) && is_listed(&self.files, &group.file) && !before(group)
        });
        if self.exclude_alerts {
            groups
                .iter_mut()
                .flat_map(|group| &mut group.rules)
                .filter_map(|rule| rule.alerts.as_mut())
                .for_each(Vec::clear);
        }
        let next = self.group_limit.and_then(|limit| groups.get(limit)).map(encode_token);
        groups.truncate(self.group_limit.unwrap_or(usize::MAX));
        next
    }
}

/// Creates a page token. It names a group, so pagination stays correct when groups are added or removed between
/// requests.
fn encode_token(group: &GroupForm) -> String {
    format!("{}.{}", escape(&group.file).replace('.', "=2e"), escape(&group.name))
}

fn decode_token(token: &str) -> Option<(String, String)> {
    let (file, name) = token.split_once('.')?;
    Some((unescape(file)?, unescape(name)?))
}

#[cfg(test)]
mod tests {
    use skald_model::TenantId;
    use skald_rules::{RuleGroup, listing_from_yaml};

    use super::*;
    use crate::{group::GroupStatus, rules::GroupKey};

    fn groups() -> Vec<GroupForm> {
        let text = "
a.yaml:
- {name: g.1, rules: [{alert: A, expr: '1', labels: {severity: page}}, {record: 'a:b', expr: '1'}]}
- {name: g.2, rules: [{alert: B, expr: '1', labels: {severity: mail}}]}
b/c:
- {name: empty, rules: []}
- {name: g.1, rules: [{alert: A, expr: '1'}]}
";
        let form = |namespace: &str, group: RuleGroup| {
            let key = GroupKey {
                tenant: TenantId::new("t").unwrap(),
                namespace: namespace.to_owned(),
                group: group.name.clone(),
            };
            GroupForm::new(&key, &group, 1, &GroupStatus::default())
        };
        let all = listing_from_yaml(text).unwrap().into_iter();
        all.flat_map(|(namespace, groups)| groups.into_iter().map(move |group| form(&namespace, group))).collect()
    }

    fn filter(pairs: &[(&str, &str)]) -> Result<Filter, String> {
        Filter::parse(pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect())
    }

    fn show(groups: &[GroupForm]) -> String {
        let rules = |group: &GroupForm| group.rules.iter().map(|rule| rule.name.as_str()).collect::<Vec<_>>().join(",");
        groups.iter().map(|group| format!("{}/{}:{} ", group.file, group.name, rules(group))).collect()
    }

    #[test]
    fn filters_select_rules() {
        const ALL: &str = "a.yaml/g.1:A,a:b a.yaml/g.2:B b/c/empty: b/c/g.1:A ";
        for (pairs, expect) in [
            (&[][..], ALL),
            (&[("type", ""), ("file", ""), ("group_limit", ""), ("group_next_token", ""), ("other", "x")], ALL),
            (&[("type", "alert")], "a.yaml/g.1:A a.yaml/g.2:B b/c/empty: b/c/g.1:A "),
            (&[("type", "record"), ("file[]", "a.yaml")], "a.yaml/g.1:a:b "),
            (&[("rule_name[]", "B"), ("rule_name", "a:b")], "a.yaml/g.1:a:b a.yaml/g.2:B b/c/empty: "),
            (&[("rule_group[]", "g.1"), ("file[]", "b/c")], "b/c/g.1:A "),
            (
                &[("match[]", r#"{severity="page"}"#), ("match[]", r#"{severity="mail"}"#), ("file", "a.yaml")],
                "a.yaml/g.1:A a.yaml/g.2:B ",
            ),
        ] {
            let mut got = groups();
            assert_eq!(filter(pairs).unwrap().apply(&mut got), None);
            assert_eq!(show(&got), expect, "{pairs:?}");
        }
        for (name, value) in [
            ("type", "x"),
            ("exclude_alerts", "maybe"),
            ("group_limit", "0"),
            ("group_limit", "many"),
            ("group_next_token", "x"),
            ("match[]", "{a"),
        ] {
            let error = filter(&[(name, value)]).unwrap_err();
            assert!(error.contains(value) || error.contains(name), "{name}={value}: {error}");
        }
    }

    #[test]
    fn pages_hold_everything_once() {
        for limit in 1..6 {
            let (mut seen, mut pages, mut token) = (String::new(), 0, String::new());
            loop {
                let mut page = groups();
                let next = filter(&[("group_limit", &limit.to_string()), ("group_next_token", &token)]).unwrap();
                let next = next.apply(&mut page);
                assert!(page.len() <= limit);
                (seen, pages) = (seen + &show(&page), pages + 1);
                match next {
                    Some(next) => token = next,
                    None => break,
                }
            }
            assert_eq!((seen, pages), (show(&groups()), groups().len().div_ceil(limit)), "{limit} at a time");
        }
    }
}
