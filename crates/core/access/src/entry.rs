//! The syntax of the users file.
//!
//! ```yaml
//! users:
//! - name: alice
//!   password: $argon2id$…
//!   tokens: [sha256:…]
//!   tenants: [shop]
//!   rights: [query, rules]
//!   selectors: {shop: '{env="prod"}'}
//! - group: /staff/berlin
//!   tenants: [shop]
//!   rights: [query]
//! ```

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error, MapAccess, Visitor},
};
use skald_limits::QueryLimits;

use crate::Right;

/// One entry of the file. It has either a name, a subject or a group.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The name to log in with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The name in the tokens of an identity provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// A group in those tokens, or `*` for every token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// A [`PasswordHash`](crate::PasswordHash).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// [`TokenHash`](crate::TokenHash)es. Several allow rotation without downtime.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tokens: Vec<String>,
    /// Tenants, or `*`. A subject or group without any has those of the token.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tenants: Vec<String>,
    /// The rights in these tenants.
    pub rights: Vec<Right>,
    /// Selectors by tenant. The selector of `*` applies to all tenants, in addition to their own.
    #[serde(default, deserialize_with = "selectors", skip_serializing_if = "BTreeMap::is_empty")]
    pub selectors: BTreeMap<String, String>,
    /// Limits on queries, in addition to those of the tenants.
    #[serde(default, skip_serializing_if = "QueryLimits::is_empty")]
    pub limits: QueryLimits,
}

/// The holder of an entry's rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder<'a> {
    /// A user with a password or tokens in the file.
    User(&'a str),
    /// One user of the identity provider.
    Subject(&'a str),
    /// A group of the identity provider.
    Group(&'a str),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    users: Vec<Entry>,
}

impl Entry {
    /// Reads the entries of a file, without validating them.
    ///
    /// # Errors
    /// The first syntax error. It never quotes a password or token.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        yaml_serde::from_str::<File>(text).map(|file| file.users).map_err(|error| without_values(&error.to_string()))
    }

    /// Returns the holder, if the entry names exactly one.
    pub fn holder(&self) -> Option<Holder<'_>> {
        match (&self.name, &self.subject, &self.group) {
            (Some(name), None, None) => Some(Holder::User(name)),
            (None, Some(subject), None) => Some(Holder::Subject(subject)),
            (None, None, Some(group)) => Some(Holder::Group(group)),
            _ => None,
        }
    }

    /// Formats the entry as an item of the `users` list.
    pub fn to_yaml(&self) -> String {
        yaml_serde::to_string(&[self]).expect("texts and lists of them print")
    }
}

impl fmt::Display for Holder<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => write!(f, "user {name:?}"),
            Self::Subject(name) => write!(f, "subject {name:?}"),
            Self::Group(name) => write!(f, "group {name:?}"),
        }
    }
}

fn selectors<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, String>, D::Error> {
    deserializer.deserialize_map(SelectorsVisitor)
}

/// Refuses an empty map and repeated keys. An ordinary map would show more streams than its author meant to.
struct SelectorsVisitor;

impl<'de> Visitor<'de> for SelectorsVisitor {
    type Value = BTreeMap<String, String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map from tenants to selectors")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut selectors = BTreeMap::new();
        while let Some((tenant, selector)) = map.next_entry::<String, String>()? {
            if selectors.insert(tenant.clone(), selector).is_some() {
                return Err(A::Error::custom(format!("{tenant:?} has two selectors")));
            }
        }
        if selectors.is_empty() {
            return Err(A::Error::custom("`selectors` is empty; leave it out to show all streams"));
        }
        Ok(selectors)
    }
}

/// Removes the quoted value from a parser error, since it may be a misplaced secret.
fn without_values(error: &str) -> String {
    let Some((found, expected)) = error.rsplit_once(", expected") else { return error.to_owned() };
    if let Some((location, _)) = found.split_once("invalid type: ").or_else(|| found.split_once("invalid value: ")) {
        return format!("{location}expected{expected}");
    }
    match found.split_once('`') {
        Some((location, word)) if !word.chars().all(|c| c.is_ascii_lowercase() || "_`".contains(c)) => {
            format!("{}, expected{expected}", location.trim_end())
        }
        _ => error.to_owned(),
    }
}
