//! Validation of the `kvstore` settings.

use crate::Config;

impl Config {
    pub(super) fn validate_kvstore(&self, _check: &mut impl FnMut(bool, &str)) {}
}
