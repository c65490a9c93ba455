//! The users of the users file, and the roles that it gives to the users of an identity provider.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use skald_limits::{Limits, LimitsTable};

use crate::{
    Digest, Entry, Holder, Identity, PasswordHash, TokenHash, User,
    role::{Origin, Role},
    selectors::{ANY_TENANT, Selectors},
};

/// The group that every token is in.
const ANY_GROUP: &str = "*";

/// The users of one file.
#[derive(Debug, Default)]
pub struct Users {
    names: HashMap<String, (Arc<User>, Option<PasswordHash>)>,
    tokens: HashMap<TokenHash, Arc<User>>,
    passwords: Vec<PasswordHash>,
    subjects: HashMap<String, Role>,
    groups: HashMap<String, Role>,
}

impl Users {
    /// Parses and validates `text`.
    ///
    /// # Errors
    /// The first syntax error, or every invalid user. Errors never quote a password or token.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut users = Self::default();
        let mut problems = Vec::new();
        for (index, entry) in Entry::parse_all(text)?.iter().enumerate() {
            match entry.holder() {
                Some(holder) => {
                    problems.extend(users.add(holder, entry).err().map(|error| format!("{holder}: {error}")))
                }
                None => problems.push(format!("users[{index}] needs exactly one of `name`, `subject` and `group`")),
            }
        }
        if problems.is_empty() { Ok(users) } else { Err(problems.join("; ")) }
    }

    fn add(&mut self, holder: Holder<'_>, entry: &Entry) -> Result<(), String> {
        match holder {
            Holder::User(name) => self.add_user(name, entry),
            Holder::Subject("") | Holder::Group("") => Err("the name is empty".to_owned()),
            Holder::Subject(name) => add_role(&mut self.subjects, name, Origin::Own, entry),
            Holder::Group(name) => add_role(&mut self.groups, name, Origin::Group, entry),
        }
    }

    fn add_user(&mut self, name: &str, entry: &Entry) -> Result<(), String> {
        let user = Arc::new(User::with_roles(name, vec![role_of(Origin::Own, entry)?], Selectors::default())?);
        if name.contains(':') {
            return Err("basic authentication allows no colon in a name".to_owned());
        }
        if entry.tenants.is_empty() && entry.rights.iter().any(|right| !right.is_cluster_wide()) {
            return Err("its rights need tenants: list some in `tenants`, or \"*\"".to_owned());
        }
        let password = entry.password.as_deref().map(str::parse::<PasswordHash>).transpose();
        let password = password.map_err(|error| format!("password: {error}"))?;
        if password.is_none() && entry.tokens.is_empty() {
            return Err("it has neither a password nor tokens; `skaldctl users add` creates them".to_owned());
        }
        for token in &entry.tokens {
            let hash = token.parse().map_err(|error| format!("tokens: {error}"))?;
            if let Some(other) = self.tokens.insert(hash, Arc::clone(&user)) {
                return Err(format!("tokens: the user {:?} has the same token; give each user its own", other.name()));
            }
        }
        self.passwords.extend(password.clone());
        match self.names.insert(name.to_owned(), (user, password)) {
            Some(_) => Err("the name is listed twice".to_owned()),
            None => Ok(()),
        }
    }

    /// Returns the [warnings](crate::Bound::metadata_warning) about the selectors of users, subjects and groups, sorted.
    pub fn metadata_warnings(&self, limits: &LimitsTable) -> BTreeSet<String> {
        let of_users = self.names.iter().flat_map(|(name, (user, _))| user.selectors().map(move |it| (name, it)));
        let of_roles = self.subjects.iter().chain(&self.groups).flat_map(|(name, role)| {
            role.selectors.tenants().map(move |tenant| (name, (tenant.as_str(), role.selectors.own(tenant.as_str()))))
        });
        let mut warnings = BTreeSet::new();
        for (name, (tenant, bound)) in of_users.chain(of_roles) {
            let mut concerned: Vec<&Limits> = Vec::new();
            concerned.extend(
                limits.tenants().filter(|(id, _)| [ANY_TENANT, id.as_str()].contains(&tenant)).map(|it| &**it.1),
            );
            if concerned.is_empty() || tenant == ANY_TENANT {
                concerned.push(limits.defaults());
            }
            warnings.extend(concerned.iter().filter_map(|it| bound.metadata_warning(name, &it.demote_labels)));
        }
        warnings
    }

    /// The owner of `token`.
    pub fn with_token(&self, token: &TokenHash) -> Option<&Arc<User>> {
        self.tokens.get(token)
    }

    /// The user with this name and its password hash, if it has one.
    pub fn with_password(&self, name: &str) -> Option<(&Arc<User>, &PasswordHash)> {
        let (user, hash) = self.names.get(name)?;
        Some((user, hash.as_ref()?))
    }

    /// Returns the user of a token, with the roles of its subject, its groups and its claims.
    ///
    /// # Errors
    /// When it is uncertain which entries apply, or the token's selectors do not fit the roles.
    pub fn with_identity(&self, identity: &Identity) -> Result<User, String> {
        let own = self.subjects.get(&identity.name);
        if own.is_some() && !identity.is_name_verified {
            return Err("its email address is not verified (claim email_verified)".to_owned());
        }
        let groups: &[String] = match &identity.groups {
            Ok(groups) => groups,
            Err(_) if self.groups.is_empty() => &[],
            Err(error) => return Err(error.clone()),
        };
        let groups = groups.iter().map(String::as_str).chain([ANY_GROUP]).filter_map(|name| self.groups.get(name));
        let mut roles: Vec<Role> = own.into_iter().chain(groups).cloned().collect();
        for role in roles.iter_mut().filter(|role| role.tenants.is_empty()) {
            role.tenants.clone_from(&identity.role.tenants);
        }
        roles.push(identity.role.clone());
        User::with_roles(&identity.name, roles, identity.selectors.clone())
    }

    /// Returns the hash to check a password of `name` against, and the user that a match authenticates. A name without
    /// a password gets no user and the hash of another one, chosen by `seed`, so rejecting it takes as long as
    /// rejecting a wrong password. Returns `None` if no user has a password.
    pub fn password_of(&self, name: &str, seed: &Digest) -> Option<(&PasswordHash, Option<&Arc<User>>)> {
        if let Some((user, hash)) = self.with_password(name) {
            return Some((hash, Some(user)));
        }
        let number = usize::from(u16::from_le_bytes([seed[0], seed[1]])).checked_rem(self.passwords.len())?;
        Some((&self.passwords[number], None))
    }
}

fn role_of(origin: Origin, entry: &Entry) -> Result<Role, String> {
    let role = Role::parse(origin, &entry.tenants, &entry.rights, &entry.selectors)?;
    Ok(Role { limits: entry.limits.clone(), ..role })
}

fn add_role(roles: &mut HashMap<String, Role>, name: &str, origin: Origin, entry: &Entry) -> Result<(), String> {
    if entry.password.is_some() || !entry.tokens.is_empty() {
        return Err("it logs in at the identity provider, and can have no password or tokens".to_owned());
    }
    match roles.insert(name.to_owned(), role_of(origin, entry)?) {
        Some(_) => Err("the name is listed twice".to_owned()),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Right;

    fn hash(password: &str) -> String {
        bcrypt::hash_with_salt(password, 4, [7; 16]).unwrap().to_string()
    }

    #[test]
    fn entries_are_found_by_name_and_token() {
        let alice = Entry {
            name: Some("alice #1".into()),
            password: Some(hash("a")),
            tenants: vec!["*".into()],
            rights: vec![Right::Query],
            selectors: [("*".into(), r#"{a="b: 'c'"}"#.into())].into(),
            ..Entry::default()
        };
        let tokens = vec![TokenHash::of(b"t").to_string()];
        let agent = Entry { name: Some("agent".into()), tokens, rights: vec![Right::Operate], ..Entry::default() };
        let users = Users::parse(&format!("users:\n{}{}", alice.to_yaml(), agent.to_yaml())).unwrap();
        assert_eq!(users.with_token(&TokenHash::of(b"t")).map(|user| user.name()), Some("agent"));
        assert!(users.with_token(&TokenHash::of(b"u")).is_none());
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
            (
                "users: [{name: a, password: hunter2, rights: []}]".to_owned(),
                "user \"a\": password: it is not an Argon2 or bcrypt hash",
            ),
            ("users: [{name: a, tokens: hunter2, rights: []}]".to_owned(), "users[0].tokens: expected a sequence"),
            ("users: [{name: a, tokens: [hunter2], rights: []}]".to_owned(), "tokens: it is not `sha256:`"),
            ("users: [{name: a, password:hunter2, rights: []}]".to_owned(), "unknown field, expected one of"),
            ("users: [{name: a, rights: []}]".to_owned(), "neither a password nor tokens"),
            ("users: [{name: a, rights: [read]}]".to_owned(), "unknown variant `read`, expected one of `push`"),
            ("users: [{name: a, rights: [push]}]".to_owned(), "its rights need tenants"),
            (format!("users: [{{{good}, selector: x}}]"), "unknown field `selector`"),
            (format!("users: [{{{good}, selectors: {{t: }}}}]"), "the selector for \"t\""),
            (format!("users: [{{{good}, selectors: }}]"), "`selectors` is empty"),
            (format!("users: [{{{good}, selectors: {{}}}}]"), "`selectors` is empty"),
            (format!("users: [{{{good}, selectors: null}}]"), "selectors"),
            (format!("users: [{{{good}, selectors: {{t: a, t: b}}}}]"), "two selectors"),
            (format!("users: [{{{good}, group: g}}]"), "exactly one of"),
            (format!("users: [{{subject: s, {token}}}]"), "no password or tokens"),
            (format!("users: [{{{good}}}, {{{good}}}]"), "the name is listed twice"),
            (format!("users: [{{name: a, {token}}}, {{name: b, {token}}}]"), "\"a\" has the same token"),
            (format!("users: [{{name: 'a:b', {token}}}]"), "no colon"),
        ] {
            let error = Users::parse(&text).unwrap_err();
            assert!(error.contains(expect) && !error.contains("hunter2"), "{text}: {error}");
        }
    }
}
