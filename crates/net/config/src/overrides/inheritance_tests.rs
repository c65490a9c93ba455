//! Generated tests of the promise that no list in the overrides file ends a common rule silently.

use std::assert_matches;

use skald_limits::{AttributeAction, IngestionRule, Limits, OtlpConfig};
use skald_model::TenantId;

use super::{parse, parse_change};
use crate::{Config, ConfigError, LimitsTable, Problem, load_tests::load};

/// The places of the common value and of the one that replaces it: `limits_config`, and the overrides file.
const LAYERS: [(&str, &str, &str); 4] = [
    ("{COMMON}", "overrides: {t: {OWN}}", "overrides.t"),
    ("{COMMON}", "defaults: {OWN}", "defaults"),
    ("{}", "defaults: {COMMON}\noverrides: {t: {OWN}}", "overrides.t"),
    ("{COMMON}", "defaults: {max_query_series: 1}\noverrides: {t: {OWN}}", "overrides.t"),
];

/// Returns the limits of the tenant `t` and the warnings. A start and a reload must agree.
fn tenant(layer: (&str, &str, &str), common: &str, own: &str) -> Result<(Limits, Vec<Problem>), ConfigError> {
    let fill = |text: &str| text.replace("COMMON", common).replace("OWN", own);
    let config: Config = load("-config.file=c.yaml", &format!("limits_config: {}", fill(layer.0))).unwrap().config;
    let of_tenant =
        |(table, warnings): (LimitsTable, _)| (Limits::clone(table.for_tenant(&TenantId::new("t").unwrap())), warnings);
    let (text, current) = (fill(layer.1), LimitsTable::new(config.limits_config.clone()));
    let at_start = parse("o.yaml", &text, &config).map(of_tenant);
    assert_eq!(parse_change("o.yaml", &text, &config, Some(&current)).map(of_tenant), at_start);
    at_start
}

/// A rule of each action that is not inherited, with names and texts that need quotes.
const RULES: [&str; 7] = [
    r#"{name: keys, action: drop, selector: '{a="it''s"} |~ `\d, #: x`'}"#,
    r#"{name: 'true', action: drop, selector: "{a=\"b\"}\n\t|= `\\`"}"#,
    "{name: '7', action: sample, ratio: 0.25}",
    "{name: '-', action: throttle, bytes_per_second: 1MB, lines_per_second: 5, by: [a, b]}",
    "{name: a.b, action: rename, from: a, to: b}",
    "{name: labels, action: relabel, relabel_configs: [{action: labeldrop, regex: 'a|b'}, {target_label: c}]}",
    "{name: levels, action: set_level, field: a, mapping: {5xx: error, 404: info, true: warn, '1.0': debug, '#': warn}}",
];

fn list(rules: &[&str]) -> String {
    format!("ingestion_rules: [{}]", rules.join(", "))
}

fn rules(items: &[&str]) -> Vec<IngestionRule> {
    items.iter().map(|rule| yaml_serde::from_str(rule).unwrap()).collect()
}

#[test]
fn each_omitted_rule_is_an_error_whose_remedies_work() {
    let common = list(&RULES);
    let all_but_one = (0..RULES.len()).map(|omitted| [&RULES[..omitted], &RULES[omitted + 1..]].concat());
    let other = vec!["{name: floods, action: throttle, lines_per_second: 9}"];
    for own in all_but_one.chain([Vec::new(), other]) {
        let omitted = rules(&Vec::from_iter(RULES.into_iter().filter(|rule| !own.contains(rule))));
        for layer in LAYERS {
            let problems = tenant(layer, &common, &list(&own)).unwrap_err().problems;
            assert_eq!(problems.len(), omitted.len(), "{layer:?}: {problems:?}");
            let (mut repeats, mut exemptions) = (Vec::new(), Vec::new());
            for (Problem { location, text }, rule) in problems.iter().zip(&omitted) {
                let start = format!("{}.ingestion_rules omits the common rule '{}'", layer.2, rule.name);
                assert!(location.starts_with("o.yaml line ") && text.starts_with(&start), "{location}: {text}");
                let remedies = text.split_once("To repeat the rule, add ").unwrap().1;
                let (repeat, exemption) = remedies.split_once(" to this list. To opt out, add ").unwrap();
                repeats.push(repeat);
                exemptions.push(exemption);
            }
            let with = |added: &[&str]| {
                let (limits, _) = tenant(layer, &common, &list(&[&own, added].concat())).unwrap();
                limits.ingestion_rules[own.len()..].to_vec()
            };
            assert_eq!(with(&repeats), omitted);
            assert!(with(&exemptions).iter().map(|rule| rule.ratio).eq(omitted.iter().map(|_| Some(1.0))));
        }
    }
}

#[test]
fn a_block_without_a_list_keeps_all_rules() {
    for layer in LAYERS {
        for own in ["", "ingestion_rules: ", "max_query_series: 7"] {
            assert_eq!(tenant(layer, &list(&RULES), own).unwrap().0.ingestion_rules, rules(&RULES), "{layer:?} {own}");
        }
    }
}

#[test]
fn a_tenant_need_not_repeat_that_the_defaults_opt_out() {
    let exempting = "defaults: {ingestion_rules: [{name: keys, action: sample, ratio: 1}]}\noverrides: {t: {OWN}}";
    let (limits, _) = tenant(("{COMMON}", exempting, ""), &list(&RULES[..1]), &list(&RULES[2..3])).unwrap();
    assert_eq!(limits.ingestion_rules, rules(&RULES[2..3]));
}

/// All lists of up to two `entries`.
fn short_lists(entries: &[&str]) -> Vec<String> {
    let pairs = entries.iter().flat_map(|first| entries.iter().map(move |second| format!("[{first}, {second}]")));
    pairs.chain(entries.iter().map(|entry| format!("[{entry}]"))).chain(["[]".to_owned()]).collect()
}

#[test]
fn an_attribute_without_a_rule_of_the_tenants_is_dropped_exactly_if_the_common_rules_drop_it() {
    type Action = fn(&OtlpConfig, &str) -> AttributeAction;
    let lists: [(&str, Action); 3] = [
        ("{resource_attributes: {attributes_config: LIST}}", OtlpConfig::of_resource),
        ("{scope_attributes: LIST}", OtlpConfig::of_scope),
        ("{log_attributes: LIST}", OtlpConfig::of_log),
    ];
    for (shape, action) in lists {
        let keep = if shape.contains("scope") { "structured_metadata" } else { "index_label" };
        let [keeps_a, keeps_b] = ["a", "b"].map(|name| format!("{{action: {keep}, attributes: [{name}]}}"));
        let commons = short_lists(&[&keeps_a, "{action: drop, attributes: [b]}", "{action: drop, regex: '[a-c]'}"]);
        // Each list of the tenant's, and the attribute that it decides.
        let owns = [("[]", ""), (&format!("[{keeps_b}]"), "b"), ("[{action: drop, attributes: [d]}]", "d")];
        for (common, (own, decided)) in commons.iter().flat_map(|common| owns.map(|own| (common, own))) {
            let [common, own] = [common.as_str(), own].map(|list| shape.replace("LIST", list));
            let [common_alone, own_alone] = [&common, &own].map(|text| yaml_serde::from_str(text).unwrap());
            for layer in LAYERS {
                let [common, own] = [&common, &own].map(|text| format!("otlp_config: {text}"));
                let (limits, warnings) = tenant(layer, &common, &own).unwrap();
                for name in ["a", "b", "c", "d"] {
                    let expect = match action(&common_alone, name) {
                        AttributeAction::Drop if name != decided => AttributeAction::Drop,
                        _ => action(&own_alone, name),
                    };
                    assert_eq!(action(&limits.otlp_config, name), expect, "{name}: {common}, {own}, {layer:?}");
                }
                // An entry that overrules an inherited one is the way to opt out.
                let is_about_own = |warning: &&Problem| warning.text.starts_with(layer.2);
                assert_eq!(warnings.iter().find(is_about_own), None, "{common}, {own}");
            }
        }
    }
}

#[test]
fn another_key_of_otlp_config_ends_no_drop() {
    let common = "otlp_config: {log_attributes: [{action: drop, attributes: [a]}]}";
    for layer in LAYERS {
        for own in ["otlp_config: {}", "otlp_config: {severity_text_as_label: true}", "max_query_series: 7"] {
            let config = tenant(layer, common, own).unwrap().0.otlp_config;
            assert_eq!(
                (config.of_log("a"), config.log_attributes.len()),
                (AttributeAction::Drop, 1),
                "{layer:?} {own}"
            );
        }
    }
}

#[test]
fn a_default_label_that_overrules_a_common_drop_gets_a_warning() {
    let common = "otlp_config: {resource_attributes: {ignore_defaults: true, attributes_config: \
                  [{action: index_label, attributes: [k8s.pod.name]}, {action: drop, regex: 'k8s.(pod|job).*'}]}}";
    for layer in LAYERS {
        let warnings = |own: &str| {
            tenant(layer, common, &format!("otlp_config: {{resource_attributes: {{ignore_defaults: {own}}}}}"))
                .unwrap()
                .1
        };
        let expect = format!("{}.otlp_config: the common rules drop k8s.job.name, which", layer.2);
        assert_matches!(&warnings("false")[..], [it] if it.text.starts_with(&expect), "{:?}", warnings("false"));
        assert_eq!(warnings("true"), []);
        assert_eq!(warnings("false, attributes_config: [{action: index_label, attributes: [k8s.job.name]}]"), []);
    }
}
