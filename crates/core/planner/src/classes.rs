//! Groups the selected streams of a table by the times at which their rows are hidden.
//!
//! Rules and delete requests name few labels. Streams that agree in the codes of these labels are hidden alike, so only
//! the first of them is tested.

use std::sync::Arc;

use skald_model::common;
use skald_retention::{Hiding, Visible};
use skald_segment::StreamSet;

use crate::table::{Slice, StreamTable};

/// Maximum number of classes with hidden rows. Each may have a page read once more.
pub(crate) const CLASSES_MAX: usize = 16;

/// Streams that are hidden alike.
pub(crate) struct Class {
    pub(crate) slice: Slice,
    /// `None` for the streams beyond [`CLASSES_MAX`], which have nothing in common.
    pub(crate) hiding: Option<Hiding>,
}

/// Returns classes that have each stream of `scope` once.
pub(crate) fn classes(table: &dyn StreamTable, scope: &Slice, visible: &Visible) -> Vec<Class> {
    let mut times = scope.times.hull();
    // Finding the extent takes a pass over the streams, which most queries can spare.
    if !visible.shows_all(times) {
        times = common(times, scope.extent(table));
    }
    if visible.shows_all(times) {
        return vec![Class { slice: scope.clone(), hiding: Some(Hiding::default()) }];
    }
    let names: Vec<Arc<str>> = visible.names(times).map(Arc::from).collect();
    let mut grouping = table.streams().grouping(names.iter().map(|name| &**name));
    let mut classes: Vec<Class> = Vec::new();
    let mut by_group = Vec::new();
    for stream in scope.streams_in(table) {
        let group = grouping.group(&stream);
        if group == by_group.len() {
            by_group.push(class_of(visible.hiding(&stream.labels_among(&names), times), &mut classes, scope));
        }
        classes[by_group[group]].slice.streams.push(stream.number..stream.number + 1);
    }
    classes
}

/// Returns the position of the class for `hiding`, and adds that class if it is new.
fn class_of(hiding: Hiding, classes: &mut Vec<Class>, scope: &Slice) -> usize {
    let has_room = hiding.is_empty() || classes.len() < CLASSES_MAX;
    let is_known = classes.iter().any(|class| class.hiding.as_ref() == Some(&hiding));
    let hiding = (is_known || has_room).then_some(hiding);
    classes.iter().position(|class| class.hiding == hiding).unwrap_or_else(|| {
        classes.push(Class { slice: scope.of(StreamSet::default()), hiding });
        classes.len() - 1
    })
}
