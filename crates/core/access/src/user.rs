//! An authenticated user, and authorization of requests.

use std::collections::{BTreeMap, BTreeSet};

use skald_limits::QueryLimits;
use skald_model::TenantId;

use crate::{
    Bound, Right,
    role::{Origin, Role},
    selectors::{ANY_TENANT, Selectors, Tenants},
};

/// The longest name; it is in every line of the audit log.
const NAME_BYTES_MAX: usize = 256;

/// A user's name, tenants, rights and selectors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    name: String,
    /// Ordered by origin. A right of one role never applies in the tenants of another.
    roles: Vec<Role>,
    /// The tenants of all roles.
    tenants: Tenants,
    /// The selectors of a token, which restrict all roles.
    claimed: Selectors,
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
    /// A selector is for a tenant that only the wildcard covers, so its name may be mistyped.
    #[error(
        "the user {0:?} has a selector for \"{1}\", which may be mistyped: to open the tenants without a selector, \
         list \"{1}\" beside \"*\" in the user's tenants"
    )]
    Unlisted(String, TenantId),
    /// The union of two selectors is no selector.
    #[error("the groups of the user {0:?} have different selectors for \"{1}\": give the subject an entry of its own")]
    Ambiguous(String, TenantId),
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
        Self::with_roles(name, vec![Role::parse(Origin::Own, tenants, rights, selectors)?], Selectors::default())
    }

    pub(crate) fn with_roles(name: &str, mut roles: Vec<Role>, claimed: Selectors) -> Result<Self, String> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            return Err(format!("a name must have 1 to {NAME_BYTES_MAX} bytes and no control characters"));
        }
        let tenants: Tenants = roles.iter().flat_map(|role| &role.tenants).cloned().collect();
        claimed.check(&tenants)?;
        roles.iter().try_for_each(|role| role.check_rights(&claimed))?;
        roles.sort_by_key(|role| role.origin);
        Ok(Self { name: name.to_owned(), roles, tenants, claimed })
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
        self.roles.iter().flat_map(|role| &role.rights).copied().collect::<BTreeSet<_>>().into_iter()
    }

    /// The selectors by tenant, for display. Of several roles, the most specific one is shown.
    pub fn selectors(&self) -> impl Iterator<Item = (&str, Bound)> {
        let of_roles = self.roles.iter().flat_map(|role| role.selectors.tenants());
        let tenants: BTreeSet<&TenantId> = of_roles.chain(self.claimed.tenants()).collect();
        let bounds = tenants.into_iter().map(|tenant| {
            let id = tenant.as_str();
            let reaching = self.roles.iter().filter(|role| id == ANY_TENANT || role.reaches(tenant));
            let relevant = reaching.filter(|role| role.has(Right::Query) || !role.selectors.is_empty());
            let role = relevant.min_by_key(|role| (role.origin, !role.has(Right::Query), !role.selectors.is_empty()));
            let of_role = role.map(|role| role.selectors.own(id)).unwrap_or_default();
            (id, of_role.and(&self.claimed.own(id)))
        });
        bounds.filter(|(_, bound)| !bound.is_open())
    }

    /// Returns the user's limits in `tenant`: those of the most specific roles that have any.
    pub fn limits(&self, tenant: &TenantId) -> Vec<&QueryLimits> {
        let limited = self.roles.iter().filter(|role| role.reaches(tenant) && !role.limits.is_empty());
        let origin = limited.clone().map(|role| role.origin).min();
        limited.filter(|role| Some(role.origin) == origin).map(|role| &role.limits).collect()
    }

    /// Checks that the user has `right`.
    ///
    /// # Errors
    /// When the user lacks it.
    pub fn require(&self, right: Right) -> Result<(), AccessError> {
        let has_right = self.roles.iter().any(|role| role.has(right));
        has_right.then_some(()).ok_or_else(|| AccessError::Right(self.name.clone(), right))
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
        tenants.into_iter().map(|tenant| self.bound(right, &tenant).map(|bound| (tenant, bound))).collect()
    }

    /// Returns the bound for `right` in `tenant`. The most specific roles that allow the request decide.
    fn bound(&self, right: Right, tenant: &TenantId) -> Result<Bound, AccessError> {
        let mut allowing = self.roles.iter().filter(|role| role.has(right) && role.reaches(tenant)).peekable();
        let origin = allowing.peek().ok_or_else(|| AccessError::Tenant(self.name.clone(), tenant.clone()))?.origin;
        if right == Right::Push {
            return Ok(Bound::default());
        }
        let deciding = allowing.take_while(|role| role.origin == origin);
        let bounds: Result<Vec<_>, _> = deciding.map(|role| role.selectors.bound(tenant, &role.tenants)).collect();
        let mut bounds = bounds.map_err(|id| self.unlisted(id))?;
        let mut restriction = self.claimed.bound(tenant, &self.tenants).map_err(|id| self.unlisted(id))?;
        // A right from a less specific role must not lead around a selector, as a rule that quotes lines would.
        for role in self.roles.iter().filter(|role| role.origin < origin && role.reaches(tenant)) {
            let bound = role.selectors.bound(tenant, &role.tenants).map_err(|id| self.unlisted(id))?;
            restriction = restriction.and(&bound);
        }
        bounds.dedup();
        match &bounds[..] {
            [only] => Ok(only.and(&restriction)),
            several if several.iter().any(Bound::is_open) => Ok(restriction),
            _ => Err(AccessError::Ambiguous(self.name.clone(), tenant.clone())),
        }
    }

    fn unlisted(&self, tenant: TenantId) -> AccessError {
        AccessError::Unlisted(self.name.clone(), tenant)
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
            ("* a", Right::Query, "z", r#"z{x="1"}"#),
            ("*", Right::Query, "a", r#"a{x="1", y="2"}"#),
            ("*", Right::Push, "z", "z{}"),
            ("*", Right::Query, "z", r#"the user "u" has a selector for "a", which may be mistyped"#),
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
            (user("shop", &[], &[("shpo", r#"{a="b"}"#)]), "not among the user's tenants"),
            (user("a", &[], &[("a", "{}")]), "names no label"),
            (user("a", &[Right::Operate], &[("a", r#"{a="b"}"#)]), "cannot be combined with the right \"operate\""),
        ] {
            assert!(made.clone().unwrap_err().contains(expect), "{made:?}");
        }
    }
}
