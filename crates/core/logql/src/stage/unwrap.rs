//! `| unwrap label`: converts a label's text to the sample value.

use skald_go_compat::{bytes, cast::parse_float, duration};

use super::{LabelFilterExec, label_filter::read_number};
use crate::{
    row::{BaseLabels, NameId, Names, RowLabels},
    syntax::ast::{Conversion, Unwrap},
};

const ERROR_VALUE: &str = crate::label_names::error_kinds::UNWRAP;

/// A compiled unwrap.
#[derive(Clone, Debug)]
pub struct UnwrapExec {
    /// The label that holds the value.
    pub label: NameId,
    conversion: Conversion,
    filters: Vec<LabelFilterExec>,
}

impl UnwrapExec {
    pub fn compile(unwrap: &Unwrap, names: &mut Names) -> Result<Self, String> {
        Ok(Self {
            label: names.id(&unwrap.label),
            conversion: unwrap.conversion,
            filters: unwrap
                .filters
                .iter()
                .map(|filter| LabelFilterExec::compile(filter, names))
                .collect::<Result<_, _>>()?,
        })
    }

    /// Returns the row's value, or `None` if it has none or a filter drops the row. A value that cannot be converted is
    /// 0 and marks the row with an error.
    pub fn value(&self, base: &BaseLabels<'_>, labels: &mut RowLabels) -> Option<f64> {
        let text = labels.get_text(base, self.label).filter(|text| !text.is_empty())?;
        let value = convert(self.conversion, &text).unwrap_or_else(|details| {
            labels.replace_error(ERROR_VALUE, details);
            0.0
        });
        self.filters.iter().all(|filter| filter.matches(base, labels)).then_some(value)
    }
}

/// Converts a number, or else a duration, or else a size. Rankings compare values in this way.
pub fn quantity(text: &str) -> Option<f64> {
    // The message of an error would cost more than converting a duration.
    let number = parse_float(text).map(|_| Conversion::Number);
    let mut conversions = number.into_iter().chain([Conversion::Duration, Conversion::Bytes]);
    conversions.find_map(|conversion| convert(conversion, text).ok()).filter(|value| !value.is_nan())
}

/// Converts `text` to a number.
///
/// # Errors
/// The details of the sample's error.
pub fn convert(conversion: Conversion, text: &str) -> Result<f64, String> {
    match conversion {
        Conversion::Number => read_number(text),
        // As many bits as a sample holds exactly.
        Conversion::Hash => {
            Ok((rapidhash::v3::rapidhash_v3(text.as_bytes()) >> (u64::BITS - f64::MANTISSA_DIGITS)) as f64)
        }
        Conversion::Bytes => bytes::read(text).map(|bytes| bytes as f64),
        Conversion::Duration | Conversion::DurationSeconds => duration::read_go(text).map(duration::seconds),
    }
}
