//! One YAML file, a few flags and a file of per-tenant overrides become one checked [`Config`].
//!
//! - `blocks/`: one file per block of the YAML file; value, default and consequence beside each field.
//! - [`Config::load`]: arguments in, configuration out, or every problem at once with its line.
//! - `keys/`: the classes of key: ours, Loki's that mean nothing here (counted, warned of, or refused where ignoring them
//!   would be dangerous), and unknown (refused, with the nearest known name).
//! - [`LimitsHandle`]: the limits as they are now; [`overrides`] reads a new set from text.
//!
//! Not here: watching files (the server kit reloads), opening sockets, or any default that depends on
//! the machine. A setting is a value; what is built from it is built elsewhere.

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
pub mod overrides;
mod store;
mod text;
#[cfg(test)]
mod tls_tests;
mod validate;
mod validate_tls;
#[cfg(test)]
mod wild_tests;
mod work;

pub use blocks::*;
pub use effective::{as_yaml, diff_yaml};
pub use error::{ConfigError, Problem};
pub use flags::{Command, HELP};
pub use handle::LimitsHandle;
pub use keys::{
    aliases::other_names,
    foreign::{Weight, When, foreign_keys},
};
pub use load::Loaded;
pub use skald_limits::{Secret, mask_urls};
