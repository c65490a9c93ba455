//! Warnings about settings that another setting switches off.
//!
//! Combinations that `validate` rejects are not repeated here. Neither are the settings of roles that a process lacks,
//! because all processes of a cluster share one file.

/// Adds the listed fields of `$block`, whose path is `$path`, unless they have their defaults.
macro_rules! off {
    ($found:expr, $path:expr, $block:expr, [$($($key:ident).+),+], $reason:expr) => {{
        let default = crate::switched_off::default_of($block);
        $(if $block.$($key).+ != default.$($key).+ {
            $found.add($path, &[$(stringify!($key)),+].join("."), $reason);
        })+
    }};
}

mod backends;
mod limits;
mod process;
mod ruler;
#[cfg(test)]
mod tests;

use skald_limits::Limits;

use crate::{Config, leaves::Locations};

const WITHOUT_RETENTION: &str = "while compactor.retention_enabled is false: everything is kept";
pub(crate) const WITHOUT_TENANTS: &str = "while auth_enabled is false: all lines belong to the tenant fake";

/// The warnings about the `written` settings of `config`. Each starts with the key.
pub(crate) fn in_config(config: &Config, written: &Locations) -> Vec<String> {
    let mut found = Found { written, warnings: Vec::new() };
    process::check(&mut found, config);
    backends::check(&mut found, config);
    ruler::check(&mut found, config);
    limits::check(&mut found, "limits_config.", &config.limits_config, config);
    found.warnings
}

/// The same for the `written` settings of a block in the overrides file, which result in `limits`.
pub(crate) fn in_overrides(limits: &Limits, config: &Config, written: &Locations) -> Vec<String> {
    let mut found = Found { written, warnings: Vec::new() };
    limits::check(&mut found, "", limits, config);
    found.warnings
}

struct Found<'a> {
    written: &'a Locations,
    warnings: Vec<String>,
}

impl Found<'_> {
    /// Warns of `key` unless its value is derived or inherited. `path` is empty or ends with a dot.
    fn add(&mut self, path: &str, key: &str, reason: &str) {
        let name = format!("{path}{key}");
        if self.written.has(&name) {
            self.warnings.push(format!("{name} has no effect {reason}"));
        }
    }
}

fn default_of<T: Default>(_: &T) -> T {
    T::default()
}
