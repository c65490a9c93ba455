//! The rights that a user can have.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// One kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Right {
    /// Sending lines.
    Push,
    /// Reading lines, labels and numbers, and live tails.
    Query,
    /// Reading and changing rules, and seeing their alerts.
    Rules,
    /// The part of [`Right::Rules`] that changes nothing.
    ReadRules,
    /// Making, listing and cancelling delete requests.
    Delete,
    /// Status pages, metrics and operator endpoints. Applies to the whole cluster, regardless of the user's tenants.
    Operate,
    /// The part of [`Right::Operate`] that Prometheus needs: reading `/metrics`.
    Metrics,
}

impl Right {
    /// All rights.
    pub const ALL: [Self; 7] =
        [Self::Push, Self::Query, Self::Rules, Self::ReadRules, Self::Delete, Self::Operate, Self::Metrics];

    /// The name in files, tokens and messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Push => "push",
            Self::Query => "query",
            Self::Rules => "rules",
            Self::ReadRules => "read_rules",
            Self::Delete => "delete",
            Self::Operate => "operate",
            Self::Metrics => "metrics",
        }
    }

    /// Whether it allows all that `other` does.
    pub fn includes(self, other: Self) -> bool {
        self == other || matches!((self, other), (Self::Rules, Self::ReadRules) | (Self::Operate, Self::Metrics))
    }

    /// Whether it applies to the whole cluster, regardless of the user's tenants.
    pub fn is_cluster_wide(self) -> bool {
        Self::Operate.includes(self)
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Right {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|right| right.name() == name);
        found.ok_or_else(|| {
            format!("{name:?} is not a known right, expected one of {}", Self::ALL.map(Self::name).join(", "))
        })
    }
}
