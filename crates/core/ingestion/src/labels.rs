//! Changes to the labels of a stream: the derived `service_name`, and relabelling.

use std::collections::BTreeMap;

use skald_limits::{Limits, Relabeling};
use skald_model::{Labels, LabelsBuilder, SERVICE_NAME_LABEL, UNKNOWN_SERVICE};

/// Prometheus' prefix for labels that only carry a value from one relabelling step to the next.
const TEMPORARY_PREFIX: &str = "__tmp";

/// Builds the labels in `builder`, with a `service_name` derived from them if there is none.
pub fn with_service_name(builder: &mut LabelsBuilder, limits: &Limits) -> Labels {
    let discover = &limits.discover_service_name;
    if !discover.is_empty() && builder.get(SERVICE_NAME_LABEL).is_none() {
        // A value that is too long may be demoted, but `service_name` may not.
        let bytes_max = limits.max_label_value_length as usize;
        let usable = |name: &String| builder.get(name).filter(|value| bytes_max == 0 || value.len() <= bytes_max);
        let service = discover.iter().find_map(usable).unwrap_or(UNKNOWN_SERVICE).to_owned();
        builder.push(SERVICE_NAME_LABEL, &service);
    }
    builder.build()
}

/// Relabels a stream whose service name `is_derived` or not. Returns `None` if a step drops it or no label is left.
///
/// Steps can read a derived `service_name`. Unless they set another it is left out, to be derived again.
pub fn relabel(relabeling: &Relabeling, stream: &Labels, is_derived: bool) -> Option<BTreeMap<String, String>> {
    let mut labels = owned(stream);
    relabeling.apply(&mut labels).then_some(())?;
    let labels = without_temporary(labels, stream, is_derived);
    (!labels.is_empty()).then_some(labels)
}

/// Returns the labels that a stream which [`relabel`] drops would have got otherwise.
pub fn relabel_dropped(relabeling: &Relabeling, stream: &Labels, is_derived: bool) -> BTreeMap<String, String> {
    let mut labels = owned(stream);
    relabeling.apply_without_drops(&mut labels);
    without_temporary(labels, stream, is_derived)
}

fn owned(stream: &Labels) -> BTreeMap<String, String> {
    stream.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn without_temporary(
    mut labels: BTreeMap<String, String>,
    stream: &Labels,
    is_derived: bool,
) -> BTreeMap<String, String> {
    let derived = if is_derived && labels.len() > 1 { stream.get(SERVICE_NAME_LABEL) } else { None };
    labels.retain(|name, value| {
        !name.starts_with(TEMPORARY_PREFIX) && (name != SERVICE_NAME_LABEL || derived != Some(value.as_str()))
    });
    labels
}
