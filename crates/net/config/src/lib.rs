//! Loads a validated [`Config`] from a YAML file and flags, and parses per-tenant overrides.
//!
//! - `blocks/`: one module per block of the file. Each field documents its default and effect.
//! - [`Config::load`]: turns arguments into a configuration, or reports all problems at once with their lines.
//! - [`Program`]: the roles for which a configuration is checked.
//! - `keys/`: classifies keys as Skald's, Loki's without effect (counted, warned about, or rejected if ignoring them
//!   is dangerous), or unknown (rejected, with the nearest known name).
//! - `validate`, `derive`, `ruler`: checks across settings, and derived defaults.
//! - `switched_off`, `short_period`: warnings about valid settings that miss their aim.
//! - [`LimitsHandle`]: the current limits. [`overrides`] parses a new set.
//!
//! This crate watches no files (`skald-server` reloads them), opens no sockets, and has no machine-dependent defaults.
//! Settings are plain values, and other crates build components from them.
//!
//! Not here: sockets.

mod blocks;
mod derive;
mod effective;
mod env;
mod error;
mod flag_names;
mod flags;
mod handle;
mod keys;
mod leaves;
mod load;
#[cfg(test)]
mod load_tests;
#[cfg(test)]
mod loki_tests;
mod one_or_many;
pub mod overrides;
mod program;
mod ruler;
mod short_period;
mod steps;
mod store;
mod switched_off;
mod text;
#[cfg(test)]
mod tls_tests;
mod validate;

pub use blocks::*;
pub use effective::{as_yaml, diff_yaml};
pub use env::expand_env;
pub use error::{ConfigError, Problem};
pub use flags::{Command, HELP};
pub use handle::LimitsHandle;
pub use keys::{
    aliases::key_aliases,
    foreign::{Condition, Severity, foreign_keys},
};
pub use load::{FileTraits, Loaded};
pub use one_or_many::OneOrMany;
pub use program::Program;
pub use short_period::short_period_warning;
pub use skald_limits::{LimitsTable, Secret, mask_urls};
