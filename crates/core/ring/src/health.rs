//! Sickness: a member that sends heartbeats, but cannot do its work.

use std::sync::Arc;

/// A member's own report of whether it can do its work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    /// No report: the role hands no work over.
    #[default]
    Unknown,
    /// It can, as far as it knows.
    Well,
    /// It cannot, for example because it has lost access to the bucket.
    Sick,
}

/// Returns the current health of a service. It is polled, so it must be cheap.
pub type HealthCheck = Arc<dyn Fn() -> Health + Send + Sync>;

impl Health {
    /// The health of a member that has checked itself.
    pub const fn well_if(is_well: bool) -> Self {
        if is_well { Self::Well } else { Self::Sick }
    }

    /// The name on status pages and in ring records; empty if unknown.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "",
            Self::Well => "well",
            Self::Sick => "sick",
        }
    }
}
