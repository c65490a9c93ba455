//! Deserializes mappings with merge keys (`<<`). It reads straight from the parser, so scalars stay as written and
//! errors keep their line.
//!
//! A mapping's own keys win over merged ones, and earlier merged mappings over later ones. So if the mappings are
//! numbered as they begin, the lowest number wins.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor},
};

/// A value that is written as a mapping.
pub(crate) trait Mapping: Default {
    /// Description for errors.
    const EXPECTED: &str;
    const REQUIRED: &[&str] = &[];
    /// The valid keys, or `None` if all are.
    const KEYS: Option<&[&str]> = None;

    /// Reads the next value of `map`, which belongs to the valid `key`.
    fn set<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error>;

    /// Takes back a merged `key`. Called only if all keys are valid.
    fn unset(&mut self, _key: &str) {}
}

/// Implements [`Mapping`] and `Deserialize` for a struct. Each key names its field and the function that reads it.
macro_rules! mapping {
    ($type:ty, $expected:literal, required $required:tt, { $($key:literal => $field:ident: $read:ident,)+ }) => {
        impl $crate::yaml::mapping::Mapping for $type {
            const EXPECTED: &str = $expected;
            const REQUIRED: &[&str] = &$required;
            const KEYS: Option<&[&str]> = Some(&[$($key),+]);

            fn set<'de, A: serde::de::MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
                match key {
                    $($key => self.$field = $read(map)?,)+
                    _ => unreachable!("keys are checked when they are read"),
                }
                Ok(())
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                $crate::yaml::mapping::deserialize(deserializer)
            }
        }
    };
}
pub(crate) use mapping;

/// Reads a value as its type does.
pub(crate) fn value<'de, A: MapAccess<'de>, T: Deserialize<'de>>(map: &mut A) -> Result<T, A::Error> {
    map.next_value()
}

/// Reads a value for which null means the default.
pub(crate) fn nullable<'de, A: MapAccess<'de>, T: Deserialize<'de> + Default>(map: &mut A) -> Result<T, A::Error> {
    Ok(map.next_value::<Option<T>>()?.unwrap_or_default())
}

/// Reads a list without its null items.
pub(crate) fn list<'de, A: MapAccess<'de>, T: Deserialize<'de>>(map: &mut A) -> Result<Vec<T>, A::Error> {
    let items: Vec<Option<T>> = nullable(map)?;
    Ok(items.into_iter().flatten().collect())
}

/// Reads labels or annotations.
pub(crate) fn texts<'de, A: MapAccess<'de>>(map: &mut A) -> Result<BTreeMap<String, String>, A::Error> {
    #[derive(Default, Deserialize)]
    #[serde(transparent)]
    struct Texts(#[serde(deserialize_with = "deserialize")] BTreeMap<String, String>);

    nullable(map).map(|Texts(texts)| texts)
}

impl Mapping for BTreeMap<String, String> {
    const EXPECTED: &str = "names with their texts";

    fn set<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        skald_job::spend(key.len() + size_of::<Self>());
        self.insert(key.to_owned(), nullable(map)?);
        Ok(())
    }

    fn unset(&mut self, key: &str) {
        self.remove(key);
    }
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: Mapping>(deserializer: D) -> Result<T, D::Error> {
    skald_job::spend(size_of::<Merged<T>>());
    let mut merged = Merged { value: T::default(), keys_of: Vec::new(), set_by: BTreeMap::new() };
    deserializer.deserialize_map(Node { merged: &mut merged, may_be_list: false })?;
    Ok(merged.value)
}

const MERGE_KEY: &str = "<<";

/// A value that is being read.
struct Merged<T> {
    value: T,
    /// The keys that each mapping has set, by its number.
    keys_of: Vec<Vec<String>>,
    /// The number of the mapping from which each key has its value.
    set_by: BTreeMap<String, usize>,
}

impl<T: Mapping> Merged<T> {
    /// Takes back the keys of all mappings that began after the one with this `number`.
    fn take_back_after(&mut self, number: usize) {
        for key in self.keys_of.drain(number + 1..).flatten() {
            if self.set_by.get(&key).is_some_and(|&other| other > number) {
                self.set_by.remove(&key);
                self.value.unset(&key);
            }
        }
    }
}

/// Reads one mapping into a value or, after a merge key, a list of them.
struct Node<'a, T> {
    merged: &'a mut Merged<T>,
    may_be_list: bool,
}

impl<'de, T: Mapping> DeserializeSeed<'de> for Node<'_, T> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if self.may_be_list { deserializer.deserialize_any(self) } else { deserializer.deserialize_map(self) }
    }
}

impl<'de, T: Mapping> Visitor<'de> for Node<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.may_be_list { "a mapping to merge, or a list of them" } else { T::EXPECTED })
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(Node { merged: &mut *self.merged, may_be_list: false })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let merged = self.merged;
        let number = merged.keys_of.len();
        merged.keys_of.push(Vec::new());
        let mut own_keys = BTreeSet::new();
        while let Some(key) = map.next_key_seed(Key { valid: T::KEYS, earlier: &mut own_keys })? {
            if key == MERGE_KEY {
                // A second merge key replaces the first.
                merged.take_back_after(number);
                map.next_value_seed(Node { merged: &mut *merged, may_be_list: true })?;
            } else if merged.set_by.get(&key).is_some_and(|&other| other < number) {
                map.next_value::<IgnoredAny>()?;
            } else {
                merged.value.set(&key, &mut map)?;
                merged.keys_of[number].push(key.clone());
                merged.set_by.insert(key, number);
            }
        }
        match T::REQUIRED.iter().find(|key| !merged.set_by.contains_key(**key)) {
            Some(key) if number == 0 => Err(A::Error::missing_field(key)),
            _ => Ok(()),
        }
    }
}

/// Checks a key while the parser is at it, so that an error names the key's line.
struct Key<'a> {
    valid: Option<&'static [&'static str]>,
    earlier: &'a mut BTreeSet<String>,
}

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = String;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<String, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E: serde::de::Error>(self, key: &str) -> Result<String, E> {
        if let Some(valid) = self.valid.filter(|valid| key != MERGE_KEY && !valid.contains(&key)) {
            return Err(E::unknown_field(key, valid));
        }
        // Prometheus rejects a second merge key, but files that are in use may have one among their labels.
        let may_repeat = key == MERGE_KEY && self.valid.is_none();
        if !self.earlier.insert(key.to_owned()) && !may_repeat {
            return Err(E::custom(format!("the key '{key}' appears twice")));
        }
        Ok(key.to_owned())
    }
}
