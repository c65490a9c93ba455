//! Deserialization of labels and annotations in rule files.

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{Error as _, MapAccess, Visitor},
};

type Texts = BTreeMap<String, String>;

/// Deserializes a string map. Supports YAML's merge key `<<`, which lets rules share entries. Explicit entries take
/// precedence over merged ones.
pub(crate) fn texts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Texts, D::Error> {
    deserializer.deserialize_map(TextsVisitor)
}

/// A map deserialized with [`texts`].
#[derive(Deserialize)]
#[serde(transparent)]
struct Shared(#[serde(deserialize_with = "texts")] Texts);

struct TextsVisitor;

impl<'de> Visitor<'de> for TextsVisitor {
    type Value = Texts;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("names with their texts")
    }

    fn visit_unit<E>(self) -> Result<Texts, E> {
        Ok(Texts::new())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Texts, A::Error> {
        let (mut texts, mut shared) = (Texts::new(), Texts::new());
        while let Some(name) = map.next_key::<String>()? {
            if name == "<<" {
                shared = map.next_value::<Shared>()?.0;
            } else if texts.insert(name.clone(), map.next_value()?).is_some() {
                return Err(A::Error::custom(format!("'{name}' stands twice")));
            }
        }
        for (name, text) in shared {
            texts.entry(name).or_insert(text);
        }
        Ok(texts)
    }
}

#[cfg(test)]
mod tests {
    use crate::RuleGroup;

    #[test]
    fn scalars_and_merge_keys() {
        for (labels, expect) in [
            ("{a: 1.10, b: true, c: 0x10, d: , e: 'x'}", Ok("a=1.10 b=true c=0x10 d= e=x")),
            ("", Ok("")),
            ("{<<: *shared, own: 2}", Ok("own=2 severity=page team=web")),
            ("{<<: *shared, team: db}", Ok("severity=page team=db")),
            ("{a: 1, a: 2}", Err("'a' stands twice")),
            ("{a: [1]}", Err("expected a string")),
            ("[a]", Err("expected names with their texts")),
        ] {
            let text = format!(
                "name: g\nlabels: &shared {{severity: page, team: web}}\nrules:\n- alert: A\n  expr: '1'\n  labels: {labels}\n"
            );
            match (RuleGroup::parse(&text), expect) {
                (Ok(group), Ok(expect)) => {
                    let all = group.rules[0].labels.iter().map(|(name, text)| format!("{name}={text}"));
                    assert_eq!(all.collect::<Vec<_>>().join(" "), expect, "{labels}");
                }
                (Err(error), Err(expect)) => assert!(error.to_string().contains(expect), "{labels}: {error}"),
                (got, _) => panic!("{labels}: {got:?}"),
            }
        }
    }
}
