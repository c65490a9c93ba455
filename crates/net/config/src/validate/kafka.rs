//! Validation of the `kafka` settings.

use crate::Config;

impl Config {
    pub(super) fn validate_kafka(&self, _check: &mut impl FnMut(bool, &str)) {}
}
