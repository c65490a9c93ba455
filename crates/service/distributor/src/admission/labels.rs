//! The labels of a pushed stream: checked against the limits, canonicalised, and completed with `service_name`.

use std::borrow::Cow;

use skald_ingestion::{Demotion, with_service_name};
use skald_limits::Limits;
use skald_model::{Labels, LabelsBuilder, SERVICE_NAME_LABEL, is_label_name};
use smallvec::SmallVec;

use crate::push::{Reason, Rejection, excerpt};

/// Builds the canonical label set of `pairs`. `builder` is a scratch buffer.
///
/// # Errors
/// If the labels violate a limit of the tenant, and demotion cannot help. All entries of the stream are then rejected.
pub(crate) fn admit(
    pairs: &[(Cow<'_, str>, Cow<'_, str>)],
    limits: &Limits,
    builder: &mut LabelsBuilder,
) -> Result<Labels, Rejection> {
    builder.clear();
    for (name, value) in pairs {
        builder.push(name, value);
    }
    if pairs.iter().all(|(_, value)| value.is_empty()) {
        return Err(Rejection::new(
            Reason::MissingLabels,
            "error at least one label pair is required per stream".into(),
        ));
    }
    check(pairs, builder, limits)?;
    Ok(with_service_name(builder, limits))
}

/// Checks `pairs`, which are also in `builder`. A label set is built only when an error text may need it.
fn check(
    pairs: &[(Cow<'_, str>, Cow<'_, str>)],
    builder: &mut LabelsBuilder,
    limits: &Limits,
) -> Result<(), Rejection> {
    let reject = |reason, text| Err(Rejection::new(reason, text));
    let (limit, demotion) = (limits.max_label_names_per_series, Demotion::new(limits));
    if exceeds(pairs.len(), limit) {
        let labels = builder.build();
        let counted = labels.iter().filter(|&(name, _)| name != SERVICE_NAME_LABEL).count();
        if exceeds(counted, limit) && !demotion.fixes_names(&labels) {
            let text = format!(
                "entry for stream '{}' has {counted} label names; limit {limit} (see limits_config.max_label_names_per_series)",
                excerpt::labels(labels)
            );
            return reject(Reason::MaxLabelNames, text);
        }
    }
    let (name_max, value_max) = (limits.max_label_name_length, limits.max_label_value_length);
    let mut names: SmallVec<&str, 16> = SmallVec::new();
    for (name, value) in pairs.iter().filter(|(_, value)| !value.is_empty()) {
        if !is_label_name(name) {
            let text = format!(
                "error parsing labels '{}' with error: invalid label name \"{}\"",
                excerpt::labels(builder.build()),
                excerpt::word(&name.escape_debug().to_string())
            );
            return reject(Reason::InvalidLabels, text);
        }
        if exceeds(name.len(), name_max) {
            let text = format!(
                "stream '{}' has label name too long: '{}' ({} bytes, limit: {name_max}, see limits_config.max_label_name_length)",
                excerpt::labels(builder.build()),
                excerpt::word(name),
                name.len()
            );
            return reject(Reason::LabelNameTooLong, text);
        }
        if exceeds(value.len(), value_max) && !demotion.fixes_value(name, value) {
            let text = format!(
                "stream '{}' has label value too long: '{}' ({} bytes of '{}', limit: {value_max}, see limits_config.max_label_value_length)",
                excerpt::labels(builder.build()),
                excerpt::word(value),
                value.len(),
                excerpt::word(name)
            );
            return reject(Reason::LabelValueTooLong, text);
        }
        names.push(name);
    }
    if let Some(name) = repeated(&names) {
        let text = format!(
            "stream '{}' has duplicate label name: '{}'",
            excerpt::labels(builder.build()),
            excerpt::word(name)
        );
        return reject(Reason::DuplicateLabelNames, text);
    }
    let missing: SmallVec<&str, 4> =
        limits.enforced_labels.iter().map(String::as_str).filter(|name| !names.contains(name)).collect();
    if !missing.is_empty() {
        let text = format!(
            "missing required labels '{}' for stream '{}' (see limits_config.enforced_labels)",
            missing.join(","),
            excerpt::labels(builder.build())
        );
        return reject(Reason::MissingEnforcedLabels, text);
    }
    Ok(())
}

/// Returns true if `count` exceeds `limit`. A limit of 0 means unlimited.
fn exceeds(count: usize, limit: u32) -> bool {
    limit > 0 && count > limit as usize
}

/// Finds a name that occurs twice.
fn repeated<'n>(names: &[&'n str]) -> Option<&'n str> {
    /// Up to this many names, comparing all pairs is fastest.
    const FEW: usize = 16;
    if names.len() <= FEW {
        return names.iter().enumerate().find(|&(at, name)| names[..at].contains(name)).map(|(_, name)| *name);
    }
    let mut sorted = names.to_vec();
    sorted.sort_unstable();
    sorted.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| pair[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(pairs: &[(&str, &str)], limits: &Limits) -> String {
        let pairs: Vec<_> = pairs.iter().map(|&(n, v)| (Cow::Borrowed(n), Cow::Borrowed(v))).collect();
        match admit(&pairs, limits, &mut LabelsBuilder::new()) {
            Ok(labels) => labels.to_string(),
            Err(rejection) => rejection.text,
        }
    }

    #[test]
    fn service_name_is_found_or_unknown() {
        let limits = Limits::default();
        let off = Limits { discover_service_name: Vec::new(), ..Limits::default() };
        type Case<'a> = (&'a [(&'a str, &'a str)], &'a Limits, &'a str);
        let cases: &[Case<'_>] = &[
            (&[("app", "x")], &limits, r#"{app="x", service_name="x"}"#),
            (&[("job", "j"), ("container", "c")], &limits, r#"{container="c", job="j", service_name="c"}"#),
            (&[("z", "1")], &limits, r#"{service_name="unknown_service", z="1"}"#),
            (&[("service_name", "s"), ("app", "x")], &limits, r#"{app="x", service_name="s"}"#),
            (&[("app", "x"), ("empty", "")], &off, r#"{app="x"}"#),
        ];
        for (pairs, limits, expect) in cases {
            assert_eq!(outcome(pairs, limits), *expect);
        }
    }

    #[test]
    fn limits_hold() {
        let limits = Limits {
            max_label_names_per_series: 2,
            max_label_name_length: 5,
            max_label_value_length: 3,
            demote_labels: skald_limits::DemoteLabels { over_limit: false, ..Default::default() },
            enforced_labels: vec!["team".into()],
            discover_service_name: Vec::new(),
            ..Limits::default()
        };
        let cases: &[(&[(&str, &str)], &str)] = &[
            (&[], "error at least one label pair is required per stream"),
            (&[("a", "")], "error at least one label pair is required per stream"),
            (
                &[("a", "1"), ("b", "2"), ("c", "3")],
                r#"entry for stream '{a="1", b="2", c="3"}' has 3 label names; limit 2 (see limits_config.max_label_names_per_series)"#,
            ),
            (
                &[("abcdef", "1")],
                r#"stream '{abcdef="1"}' has label name too long: 'abcdef' (6 bytes, limit: 5, see limits_config.max_label_name_length)"#,
            ),
            (
                &[("a", "1234")],
                r#"stream '{a="1234"}' has label value too long: '1234' (4 bytes of 'a', limit: 3, see limits_config.max_label_value_length)"#,
            ),
            (&[("a", "1"), ("a", "2")], r#"stream '{a="2"}' has duplicate label name: 'a'"#),
            (&[("a b", "1")], r#"error parsing labels '{a b="1"}' with error: invalid label name "a b""#),
            (
                &[("a", "1")],
                r#"missing required labels 'team' for stream '{a="1"}' (see limits_config.enforced_labels)"#,
            ),
            (&[("team", "x")], r#"{team="x"}"#),
        ];
        for (pairs, expect) in cases {
            assert_eq!(outcome(pairs, &limits), *expect);
        }
    }

    #[test]
    fn a_huge_value_is_not_sent_back() {
        let text = outcome(&[("a", &"x".repeat(1_000_000))], &Limits::default());
        assert!(text.len() < 2000 && text.contains("1000000 bytes of 'a', limit: 2048"), "{text}");
    }

    #[test]
    fn repeated_names_are_found_among_few_and_many() {
        for len in [0, 1, 2, 15, 16, 17, 18, 100] {
            let names: Vec<_> = (0..len).map(|i| format!("name{}", i * 7 % 101)).collect();
            let mut names: Vec<&str> = names.iter().map(String::as_str).collect();
            assert_eq!(repeated(&names), None, "{len}");
            let Some(&last) = names.last() else { continue };
            names.insert(0, last);
            assert_eq!(repeated(&names), Some(last), "{len}");
        }
    }
}
