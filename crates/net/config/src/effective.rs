//! The effective configuration as YAML, for `/config` and `-print-config-stderr`.
//!
//! Secret settings are masked by their type. Passwords in URLs and addresses are masked here, in every setting.

use skald_limits::mask_urls;
use yaml_serde::{Mapping, Value};

use crate::{Config, keys::schema};

/// Formats all of `config` as YAML.
pub fn as_yaml(config: &Config) -> String {
    text(schema::of(config))
}

/// Formats the settings of `config` that differ from the defaults as YAML.
pub fn diff_yaml(config: &Config) -> String {
    match difference(&schema::of(config), &schema::of(&Config::default())) {
        Some(tree) => text(tree),
        None => "{}\n".to_owned(),
    }
}

fn text(mut tree: Value) -> String {
    mask(&mut tree);
    yaml_serde::to_string(&tree).expect("YAML values always serialize")
}

fn mask(tree: &mut Value) {
    match tree {
        Value::Mapping(mapping) => mapping.values_mut().for_each(mask),
        Value::Sequence(items) => items.iter_mut().for_each(mask),
        Value::String(text) => *text = masked(text),
        _ => {}
    }
}

/// Masks the passwords of URLs in `text`, and of addresses of the form `user:password@host:port`.
fn masked(text: &str) -> String {
    let bare = text.split_once('@').is_some_and(|(user, _)| user.contains(':') && !user.contains("://"));
    match bare && !text.contains([' ', '"']) {
        true => mask_urls(&format!("://{text}"))["://".len()..].to_owned(),
        false => mask_urls(text).into_owned(),
    }
}

fn difference(value: &Value, default: &Value) -> Option<Value> {
    let (Value::Mapping(ours), Value::Mapping(defaults)) = (value, default) else {
        return (value != default).then(|| value.clone());
    };
    let mut changed = Mapping::new();
    for (key, value) in ours {
        let default = defaults.get(key).unwrap_or(&Value::Null);
        if let Some(child) = difference(value, default) {
            changed.insert(key.clone(), child);
        }
    }
    (!changed.is_empty()).then_some(Value::Mapping(changed))
}
