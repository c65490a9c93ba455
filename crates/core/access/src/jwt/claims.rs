//! The JSON objects of a token. A claim that cannot be read is an error, and never counts as absent.

use std::{
    collections::{BTreeMap, HashSet},
    fmt,
};

use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, Visitor},
};
use serde_json::{Map, Value, value::RawValue};

/// Lists the claims that the provider has left out for their size, as Entra does with more than 200 groups.
const LEFT_OUT: &str = "_claim_names";

/// The header or the payload of a token.
pub(super) struct Claims(Map<String, Value>);

impl Claims {
    /// Returns `None` if `json` is no object, or repeats a key in it or in an object that a path can reach.
    pub(super) fn parse(json: &[u8]) -> Option<Self> {
        // This also limits the depth of nesting for the second pass.
        let object = serde_json::from_slice(json).ok()?;
        serde_json::from_slice::<UniqueKeys>(json).ok().map(|_| Self(object))
    }

    /// Returns a claim of the top level.
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    /// Looks up a claim. Each dot in `path` either selects a nested claim or is part of a name.
    pub(super) fn find(&self, path: &str) -> Result<Option<&Value>, String> {
        if self.get(LEFT_OUT).is_some_and(|names| names.get(path).is_some()) {
            return Err(format!("the identity provider has left out the claim {path:?} because of its size"));
        }
        find_in(&self.0, path).map_err(|problem| format!("the claim {path:?} {problem}"))
    }

    /// Reads a list of strings, or a single string.
    pub(super) fn list(&self, path: &str) -> Result<Vec<String>, String> {
        match self.find(path)? {
            None => Ok(Vec::new()),
            Some(Value::String(text)) => Ok(vec![text.clone()]),
            Some(list) => serde_json::from_value(list.clone())
                .map_err(|_| format!("the claim {path:?} must be a list of strings")),
        }
    }

    /// Reads a list of strings, or one space-separated string like OAuth's `scope`.
    pub(super) fn words(&self, path: &str) -> Result<Vec<String>, String> {
        match self.find(path)? {
            Some(Value::String(text)) => Ok(text.split_whitespace().map(str::to_owned).collect()),
            _ => self.list(path),
        }
    }

    /// Reads selectors by tenant: an object, or its JSON in a string for providers whose claims cannot be objects.
    pub(super) fn selectors(&self, path: &str) -> Result<BTreeMap<String, String>, String> {
        let object = match self.find(path)? {
            None => return Ok(BTreeMap::new()),
            Some(Value::String(json)) => Self::parse(json.as_bytes()).map(|claims| Value::Object(claims.0)),
            Some(value) => Some(value.clone()),
        };
        let selectors = object.and_then(|object| serde_json::from_value::<BTreeMap<String, String>>(object).ok());
        let selectors = selectors.filter(|selectors| !selectors.is_empty());
        selectors.ok_or_else(|| {
            format!("the claim {path:?} must be an object with one selector for each tenant, and not empty")
        })
    }
}

fn find_in<'a>(object: &'a Map<String, Value>, path: &str) -> Result<Option<&'a Value>, &'static str> {
    let mut found = object.get(path);
    let mut has_malformed_parent = false;
    for (dot, _) in path.match_indices('.') {
        match object.get(&path[..dot]) {
            Some(Value::Object(parent)) => {
                let nested = find_in(parent, &path[dot + 1..])?;
                if found.is_some() && nested.is_some() {
                    return Err("appears twice");
                }
                found = found.or(nested);
            }
            Some(_) => has_malformed_parent = true,
            None => {}
        }
    }
    if found.is_none() && has_malformed_parent { Err("is nested in a claim that is not an object") } else { Ok(found) }
}

/// An object without repeated keys. JSON parsers silently keep the last value of such a key.
struct UniqueKeys;

impl<'de> Deserialize<'de> for UniqueKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self)
    }
}

impl<'de> Visitor<'de> for UniqueKeys {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self, A::Error> {
        let mut keys = HashSet::new();
        while let Some((key, value)) = map.next_entry::<String, &RawValue>()? {
            if !keys.insert(key) {
                return Err(A::Error::custom("a key is repeated"));
            }
            if value.get().starts_with('{') {
                serde_json::from_str::<Self>(value.get()).map_err(A::Error::custom)?;
            }
        }
        Ok(self)
    }
}
