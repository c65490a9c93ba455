//! An authenticated user, and authorization of requests.

use std::collections::{BTreeMap, BTreeSet};

use skald_model::TenantId;

use crate::{Bound, Right};

/// Wildcard for all tenants in a user's tenants and selectors.
pub const ANY_TENANT: &str = "*";

/// The longest name; it is in every line of the audit log.
const NAME_BYTES_MAX: usize = 256;

/// A user's name, tenants, rights and selectors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    name: String,
    /// [`ANY_TENANT`] is a valid tenant id, and may be among them.
    tenants: BTreeSet<TenantId>,
    rights: BTreeSet<Right>,
    selectors: BTreeMap<TenantId, Bound>,
}

/// Reason for denying a user's request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    /// The route needs a right that the user lacks.
    #[error("the user {0:?} lacks the right \"{1}\"")]
    Right(String, Right),
    /// The user has no access to the requested tenant.
    #[error("the user {0:?} has no access to the tenant \"{1}\"")]
    Tenant(String, TenantId),
    /// The user has no tenant at all.
    #[error("the user {0:?} has no tenants")]
    NoTenants(String),
    /// The request names no tenant, and the user has several.
    #[error("no org id: the user {0:?} has several tenants, name one in the header X-Scope-OrgID")]
    Unnamed(String),
}

impl User {
    /// Validates the arguments and creates a user. `selectors` are keyed by tenant.
    ///
    /// # Errors
    /// The first invalid argument.
    pub fn new(
        name: &str,
        tenants: &[String],
        rights: &[Right],
        selectors: &BTreeMap<String, String>,
    ) -> Result<Self, String> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            return Err(format!("a name must have 1 to {NAME_BYTES_MAX} bytes and no control characters"));
        }
        let tenants = tenants.iter().map(|id| tenant(id)).collect::<Result<BTreeSet<_>, _>>()?;
        let bound = |(id, selector): (&String, &String)| {
            let id = tenant(id)?;
            // A mistyped tenant would leave the real one unbounded.
            if id.as_str() != ANY_TENANT && !tenants.contains(&id) && !tenants.contains(ANY_TENANT) {
                return Err(format!("there is a selector for \"{id}\", which is none of the user's tenants"));
            }
            let bound = Bound::parse(selector).map_err(|error| format!("the selector for \"{id}\": {error}"))?;
            Ok((id, bound))
        };
        let selectors = selectors.iter().map(bound).collect::<Result<BTreeMap<_, _>, _>>()?;
        if !selectors.is_empty() && rights.contains(&Right::Operate) {
            return Err("selectors do not go with the right \"operate\", whose pages show everybody's queries".into());
        }
        Ok(Self { name: name.to_owned(), tenants, rights: rights.iter().copied().collect(), selectors })
    }

    /// Returns the user of the cluster's rulers, which run the rule queries of every tenant.
    pub fn ruler() -> Self {
        Self::new("(ruler)", &[ANY_TENANT.to_owned()], &[Right::Query], &BTreeMap::new()).expect("its parts are valid")
    }

    /// The name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The tenants in order; [`ANY_TENANT`] may be among them.
    pub fn tenants(&self) -> impl Iterator<Item = &str> {
        self.tenants.iter().map(TenantId::as_str)
    }

    /// The rights in order.
    pub fn rights(&self) -> impl Iterator<Item = Right> {
        self.rights.iter().copied()
    }

    /// The selectors by tenant.
    pub fn selectors(&self) -> impl Iterator<Item = (&str, &Bound)> {
        self.selectors.iter().map(|(tenant, bound)| (tenant.as_str(), bound))
    }

    /// Checks that the user has `right`.
    ///
    /// # Errors
    /// When the user lacks it.
    pub fn require(&self, right: Right) -> Result<(), AccessError> {
        self.rights.contains(&right).then_some(()).ok_or_else(|| AccessError::Right(self.name.clone(), right))
    }

    /// Authorizes a request. Returns its tenants, each with the user's bound: the `named` ones, or else the user's only
    /// tenant. Selectors restrict reads, not pushes.
    ///
    /// # Errors
    /// When the right is missing, or access to any of the tenants.
    pub fn authorize(&self, right: Right, named: Vec<TenantId>) -> Result<Vec<(TenantId, Bound)>, AccessError> {
        self.require(right)?;
        let has_all = self.tenants.contains(ANY_TENANT);
        let tenants = match self.tenants.len() {
            0 => return Err(AccessError::NoTenants(self.name.clone())),
            _ if !named.is_empty() => named,
            1 if !has_all => self.tenants.iter().cloned().collect(),
            _ => return Err(AccessError::Unnamed(self.name.clone())),
        };
        let reach = |tenant: TenantId| {
            if !has_all && !self.tenants.contains(&tenant) {
                return Err(AccessError::Tenant(self.name.clone(), tenant));
            }
            let own = [ANY_TENANT, tenant.as_str()].map(|key| self.selectors.get(key).filter(|_| right != Right::Push));
            let bound = own.into_iter().flatten().fold(Bound::default(), |all, bound| all.and(bound));
            Ok((tenant, bound))
        };
        tenants.into_iter().map(reach).collect()
    }
}

fn tenant(id: &str) -> Result<TenantId, String> {
    match TenantId::new(id) {
        Ok(tenant) if tenant.as_str() == id => Ok(tenant),
        // Tenant ids in headers may have metadata after a colon. Here "team:a" would silently grant "team".
        Ok(_) => Err(format!("the tenant {id:?} contains unsupported character ':'")),
        Err(error) => Err(format!("the tenant {id:?}: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(tenants: &str, rights: &[Right], selectors: &[(&str, &str)]) -> Result<User, String> {
        let tenants: Vec<String> = tenants.split_whitespace().map(str::to_owned).collect();
        User::new("u", &tenants, rights, &selectors.iter().map(|(t, s)| ((*t).to_owned(), (*s).to_owned())).collect())
    }

    #[test]
    fn the_header_chooses_among_own_tenants() {
        let selectors = [("*", r#"{x="1"}"#), ("a", r#"{y="2"}"#)];
        for (tenants, right, named, expect) in [
            ("a", Right::Query, "", r#"a{x="1", y="2"}"#),
            ("a", Right::Push, "a", "a{}"),
            ("a", Right::Query, "b", r#"the user "u" has no access to the tenant "b""#),
            ("a", Right::Query, "*", r#"the user "u" has no access to the tenant "*""#),
            ("a", Right::Delete, "a", r#"the user "u" lacks the right "delete""#),
            ("a b", Right::Query, "a b", r#"a{x="1", y="2"} b{x="1"}"#),
            ("a b", Right::Query, "a c", r#"the user "u" has no access to the tenant "c""#),
            ("a b", Right::Query, "", "no org id: the user \"u\" has several tenants"),
            ("*", Right::Query, "", "no org id"),
            ("*", Right::Query, "z", r#"z{x="1"}"#),
        ] {
            let user = user(tenants, &[Right::Push, Right::Query], &selectors).unwrap();
            let named = named.split_whitespace().map(|id| TenantId::new(id).unwrap()).collect();
            let got = match user.authorize(right, named) {
                Ok(reach) => reach.iter().map(|(id, bound)| format!("{id}{bound}")).collect::<Vec<_>>().join(" "),
                Err(refusal) => refusal.to_string(),
            };
            assert!(got.starts_with(expect), "{tenants}, {right}: {got}");
        }
        let nobody = user("", &[Right::Query], &[]).unwrap();
        assert_eq!(nobody.authorize(Right::Query, Vec::new()), Err(AccessError::NoTenants("u".into())));
    }

    #[test]
    fn parts_that_would_grant_too_much_are_refused() {
        for (made, expect) in [
            (user("team:a", &[], &[]), "unsupported character ':'"),
            (user("a|b", &[], &[]), "unsupported character '|'"),
            (user("shop", &[], &[("shpo", r#"{a="b"}"#)]), "none of the user's tenants"),
            (user("a", &[], &[("a", "{}")]), "names no label"),
            (user("a", &[Right::Operate], &[("a", r#"{a="b"}"#)]), "do not go with the right \"operate\""),
        ] {
            assert!(made.clone().unwrap_err().contains(expect), "{made:?}");
        }
    }
}
