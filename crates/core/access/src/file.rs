//! The users file.
//!
//! ```yaml
//! users:
//! - name: alice
//!   password: $argon2id$…
//!   tokens: [sha256:…]
//!   tenants: [shop]
//!   rights: [query, rules]
//!   selectors: {shop: '{env="prod"}'}
//! ```

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{Digest, PasswordHash, Right, TokenHash, User};

/// One user in the file.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The name to log in with.
    pub name: String,
    /// A [`PasswordHash`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// [`TokenHash`]es. Several allow rotation without downtime.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tokens: Vec<String>,
    /// Tenants, or `*`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tenants: Vec<String>,
    /// The user's rights.
    pub rights: Vec<Right>,
    /// Selectors by tenant. The selector of `*` applies to all tenants, in addition to their own.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub selectors: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    users: Vec<Entry>,
}

impl Entry {
    /// Formats the entry as an item of the `users` list.
    pub fn to_yaml(&self) -> String {
        yaml_serde::to_string(&[self]).expect("texts and lists of them print")
    }
}

/// The users of one file.
#[derive(Debug, Default)]
pub struct Users {
    names: HashMap<String, (Arc<User>, Option<PasswordHash>)>,
    tokens: HashMap<TokenHash, Arc<User>>,
    passwords: Vec<PasswordHash>,
}

impl Users {
    /// Parses and validates `text`.
    ///
    /// # Errors
    /// The first syntax error, or every invalid user. Errors never quote a password or token.
    pub fn parse(text: &str) -> Result<Self, String> {
        let file: File = yaml_serde::from_str(text).map_err(|error| without_values(&error.to_string()))?;
        let mut users = Self::default();
        let problem = |entry: &Entry| users.add(entry).err().map(|error| format!("user {:?}: {error}", entry.name));
        let problems: Vec<String> = file.users.iter().filter_map(problem).collect();
        if problems.is_empty() { Ok(users) } else { Err(problems.join("; ")) }
    }

    fn add(&mut self, entry: &Entry) -> Result<(), String> {
        let user = Arc::new(User::new(&entry.name, &entry.tenants, &entry.rights, &entry.selectors)?);
        if entry.name.contains(':') {
            return Err("basic authentication allows no colon in a name".to_owned());
        }
        if entry.tenants.is_empty() && entry.rights.iter().any(|right| *right != Right::Operate) {
            return Err("its rights need tenants: name some, or \"*\"".to_owned());
        }
        let password = entry.password.as_deref().map(str::parse::<PasswordHash>).transpose();
        let password = password.map_err(|error| format!("password: {error}"))?;
        if password.is_none() && entry.tokens.is_empty() {
            return Err("it has neither a password nor tokens".to_owned());
        }
        for token in &entry.tokens {
            let hash = token.parse().map_err(|error| format!("tokens: {error}"))?;
            if let Some(other) = self.tokens.insert(hash, Arc::clone(&user)) {
                return Err(format!("tokens: {:?} has the same one", other.name()));
            }
        }
        self.passwords.extend(password.clone());
        match self.names.insert(entry.name.clone(), (user, password)) {
            Some(_) => Err("the name is there twice".to_owned()),
            None => Ok(()),
        }
    }

    /// All users, in no order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &User> {
        self.names.values().map(|(user, _)| &**user)
    }

    /// The owner of `token`.
    pub fn with_token(&self, token: &[u8]) -> Option<&Arc<User>> {
        self.tokens.get(&TokenHash::of(token))
    }

    /// Returns the hash to check a password of `name` against, and the user that a match authenticates. A name without
    /// a password gets no user and the hash of another one, chosen by `seed`, so rejecting it takes as long as
    /// rejecting a wrong password. Returns `None` if no user has a password.
    pub fn password_of(&self, name: &str, seed: &Digest) -> Option<(&PasswordHash, Option<&Arc<User>>)> {
        if let Some((user, Some(hash))) = self.names.get(name) {
            return Some((hash, Some(user)));
        }
        let number = usize::from(u16::from_le_bytes([seed[0], seed[1]])).checked_rem(self.passwords.len())?;
        Some((&self.passwords[number], None))
    }
}

/// Removes the quoted value from a parser error, since it may be a misplaced secret.
fn without_values(error: &str) -> String {
    let Some((head, expected)) = error.rsplit_once(", expected") else { return error.to_owned() };
    if let Some((location, _)) = head.split_once("invalid type: ").or_else(|| head.split_once("invalid value: ")) {
        return format!("{location}expected{expected}");
    }
    match head.split_once('`') {
        Some((location, word)) if !word.chars().all(|c| c.is_ascii_lowercase() || "_`".contains(c)) => {
            format!("{}, expected{expected}", location.trim_end())
        }
        _ => error.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(password: &str) -> String {
        bcrypt::hash_with_salt(password, 4, [7; 16]).unwrap().to_string()
    }

    #[test]
    fn entries_are_found_by_name_and_token() {
        let alice = Entry {
            name: "alice #1".into(),
            password: Some(hash("a")),
            tenants: vec!["*".into()],
            rights: vec![Right::Query],
            selectors: [("*".into(), r#"{a="b: 'c'"}"#.into())].into(),
            ..Entry::default()
        };
        let tokens = vec![TokenHash::of(b"t").to_string()];
        let agent = Entry { name: "agent".into(), tokens, rights: vec![Right::Operate], ..Entry::default() };
        let users = Users::parse(&format!("users:\n{}{}", alice.to_yaml(), agent.to_yaml())).unwrap();
        assert_eq!(users.with_token(b"t").map(|user| user.name()), Some("agent"));
        assert!(users.with_token(b"u").is_none());
        for (name, proves) in [("alice #1", Some("alice #1")), ("agent", None), ("nobody", None)] {
            let (hash, user) = users.password_of(name, &[9; 32]).unwrap();
            assert!(hash.matches(b"a"), "everybody costs a hash");
            assert_eq!(user.map(|user| user.name()), proves);
        }
        assert!(Users::parse("users: []").unwrap().password_of("a", &[9; 32]).is_none());
    }

    #[test]
    fn mistakes_are_named_and_secrets_are_not() {
        let good = format!("name: a, password: '{}', tenants: [t], rights: [push]", hash("a"));
        let token = format!("tokens: ['{}'], rights: []", TokenHash::of(b"t"));
        for (text, expect) in [
            (String::new(), "missing field `users`"),
            ("alice:hunter2".to_owned(), "expected struct File"),
            ("users: [{name: a, password: hunter2, rights: []}]".to_owned(), "user \"a\": password: it is no hash"),
            ("users: [{name: a, tokens: hunter2, rights: []}]".to_owned(), "users[0].tokens: expected a sequence"),
            ("users: [{name: a, tokens: [hunter2], rights: []}]".to_owned(), "tokens: it is not `sha256:`"),
            ("users: [{name: a, password:hunter2, rights: []}]".to_owned(), "unknown field, expected one of"),
            ("users: [{name: a, rights: []}]".to_owned(), "neither a password nor tokens"),
            ("users: [{name: a, rights: [read]}]".to_owned(), "unknown variant `read`, expected one of `push`"),
            ("users: [{name: a, rights: [push]}]".to_owned(), "its rights need tenants"),
            (format!("users: [{{{good}, selector: x}}]"), "unknown field `selector`"),
            (format!("users: [{{{good}, selectors: {{t: }}}}]"), "the selector for \"t\""),
            (format!("users: [{{{good}}}, {{{good}}}]"), "the name is there twice"),
            (format!("users: [{{name: a, {token}}}, {{name: b, {token}}}]"), "\"a\" has the same one"),
            (format!("users: [{{name: 'a:b', {token}}}]"), "no colon"),
        ] {
            let error = Users::parse(&text).unwrap_err();
            assert!(error.contains(expect) && !error.contains("hunter2"), "{text}: {error}");
        }
    }
}
