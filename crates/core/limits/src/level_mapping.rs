//! The `mapping` of a rule that sets the level, as written in a file.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, Visitor},
};

/// Values of a field, each with its level. It is a list, so that validation finds both `404` and `'404'`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LevelMapping(Vec<(String, String)>);

impl LevelMapping {
    /// Returns true if it maps no value.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns each value with its level.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(value, level)| (&**value, &**level))
    }
}

impl Serialize for LevelMapping {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de> Deserialize<'de> for LevelMapping {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(MappingVisitor)
    }
}

struct MappingVisitor;

impl<'de> Visitor<'de> for MappingVisitor {
    type Value = LevelMapping;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a mapping of values to levels, such as {5xx: error, 404: info}")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<LevelMapping, A::Error> {
        let mut entries = Vec::new();
        while let Some((Word(value), Word(level))) = map.next_entry()? {
            entries.push((value, level));
        }
        Ok(LevelMapping(entries))
    }
}

/// A text that needs no quotes where YAML takes it for a whole number or a boolean. A fraction would lose its spelling.
struct Word(String);

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WordVisitor).map(Self)
    }
}

struct WordVisitor;

impl Visitor<'_> for WordVisitor {
    type Value = String;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("one value and one level in each entry of the mapping, such as {5xx: error, '1.5': warn}")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<String, E> {
        Ok(value.to_string())
    }
}

#[cfg(test)]
mod tests {
    use yaml_serde::{Value, from_str, from_value, to_value};

    use super::*;

    fn read(text: &str) -> Result<LevelMapping, yaml_serde::Error> {
        from_value(from_str::<Value>(text).unwrap())
    }

    #[test]
    fn values_need_no_quotes() {
        let mapping = read("{5xx: error, 404: info, -1: debug, False: warn, 007: trace, '1.50': fatal}").unwrap();
        let values = Vec::from_iter(mapping.iter().map(|(value, _)| value));
        assert_eq!(values, ["5xx", "404", "-1", "false", "007", "1.50"]);
        assert_eq!(from_value::<LevelMapping>(to_value(&mapping).unwrap()).unwrap(), mapping);
    }

    #[test]
    fn other_shapes_are_refused_with_an_example() {
        for text in ["{error: [500, 503]}", "{1.50: error}", "{500: }", "[{500: error}]", "error"] {
            let error = read(text).unwrap_err().to_string();
            assert!(error.contains("such as {5xx: error"), "{text}: {error}");
        }
    }
}
