//! Groups the selected streams of a table by the times at which their rows are hidden.
//!
//! Rules and delete requests name few labels. Streams that agree in the codes of these labels are hidden alike, so only
//! the first of them is tested.

use std::collections::HashMap;

use skald_model::common;
use skald_retention::{Hiding, Visible};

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
    let times = common(scope.times.hull(), scope.extent(table));
    if visible.shows_all(times) {
        return vec![Class { slice: scope.clone(), hiding: Some(Hiding::default()) }];
    }
    let codes_of = table.labels().map(|labels| labels.codes(visible.names(times)));
    let mut classes: Vec<Class> = Vec::new();
    let mut by_codes: HashMap<Vec<Option<u32>>, usize> = HashMap::new();
    let mut codes = Vec::new();
    for (number, stream) in scope.streams_in(table) {
        let known = codes_of.as_ref().and_then(|codes_of| {
            codes_of(number, &mut codes);
            by_codes.get(&codes).copied()
        });
        let class = known.unwrap_or_else(|| {
            let class = class_of(visible.hiding(&stream.labels, times), &mut classes, scope);
            by_codes.insert(codes.clone(), class);
            class
        });
        classes[class].slice.streams[number] = true;
    }
    classes
}

/// Returns the position of the class for `hiding`, and adds that class if it is new.
fn class_of(hiding: Hiding, classes: &mut Vec<Class>, scope: &Slice) -> usize {
    let has_room = hiding.is_empty() || classes.len() < CLASSES_MAX;
    let is_known = classes.iter().any(|class| class.hiding.as_ref() == Some(&hiding));
    let hiding = (is_known || has_room).then_some(hiding);
    classes.iter().position(|class| class.hiding == hiding).unwrap_or_else(|| {
        classes.push(Class { slice: scope.with_streams(|_| false), hiding });
        classes.len() - 1
    })
}
