//! The combinations of a row's array elements, for each of which a metric query counts the row.
//!
//! The arrays form a tree, as they do in the line. Members of one element stay together, an inner array stays with the
//! element that contains it, and arrays side by side are combined each with each.

use std::{collections::BTreeMap, ops::Range, slice};

use skald_job::Reservation;

use super::elements;
use crate::row::{NameId, RowLabels};

/// Maximum number of samples of one row, unless it has more elements.
const COMBINATIONS_MAX: usize = 1 << 16;

/// Approximate memory of an [`Array`] with its lists.
const ARRAY_BYTES: usize = 512;

/// The labels for whose elements a row counts once each: those that identify a series or give a sample.
#[derive(Clone, Debug)]
pub enum Spread {
    Only(Vec<NameId>),
    AllBut(Vec<NameId>),
}

impl Spread {
    /// Spreads no label.
    pub(crate) const NONE: Self = Self::Only(Vec::new());

    fn has(&self, name: NameId) -> bool {
        match self {
            Self::Only(names) => names.contains(&name),
            Self::AllBut(names) => !names.contains(&name),
        }
    }

    /// Calls `visit` for each combination of elements, with `labels` set to them. Returns false without a call if there
    /// are too many.
    pub(crate) fn for_each<E>(
        &self,
        labels: &mut RowLabels,
        mut visit: impl FnMut(&mut RowLabels) -> Result<(), E>,
    ) -> Result<bool, E> {
        let mut arrays = Arrays::default();
        let mut values: Vec<(NameId, Vec<String>)> = Vec::new();
        let mut reservation = Reservation::default();
        let mut bytes = 0;
        for (name, nesting, text) in labels.arrays().filter(|(name, ..)| self.has(*name)) {
            skald_job::spend(nesting.lens.len());
            bytes += ARRAY_BYTES * nesting.lens.iter().filter(|len| **len > 0).count();
            reservation.grow_to(bytes);
            arrays.add(&nesting.ids, &mut Cursor { label: values.len(), lens: nesting.lens.iter(), next_value: 0 });
            values.push((name, if text.is_empty() { Vec::new() } else { elements(text.as_bytes()) }));
        }
        let element_count = values.iter().map(|(_, values)| values.len()).sum();
        if arrays.combinations() > COMBINATIONS_MAX.max(element_count) {
            return Ok(false);
        }
        let checkpoint = labels.checkpoint();
        let mut chosen = vec![None; values.len()];
        loop {
            arrays.choose(&mut chosen);
            for ((name, values), index) in values.iter().zip(&mut chosen) {
                match index.take().and_then(|index| values.get(index)) {
                    Some(value) if !value.is_empty() => labels.set_parsed(*name, value.as_bytes()),
                    _ => labels.set_empty_array(*name),
                }
            }
            skald_job::spend(labels.text_bytes());
            visit(labels)?;
            if !arrays.advance() {
                return Ok(true);
            }
            labels.rewind(&checkpoint);
        }
    }
}

/// Returns the error of a row for which [`Spread::for_each`] returned false.
pub fn too_many_combinations() -> String {
    format!("the arrays of a line have more than {COMBINATIONS_MAX} combinations of elements; group by fewer of them")
}

/// A position in the [nesting](crate::row::Nesting) and the values of one label.
struct Cursor<'a> {
    label: usize,
    lens: slice::Iter<'a, u32>,
    next_value: usize,
}

/// The arrays side by side in a line or an element. Each has a value of some label.
#[derive(Default)]
struct Arrays(Vec<Array>);

#[derive(Default)]
struct Array {
    id: u64,
    /// The labels whose last `[*]` is this array, each with the indexes of its values here.
    members: Vec<(usize, Range<usize>)>,
    /// The number of elements that have `members`.
    len: usize,
    /// The arrays within the elements, by position.
    inner: BTreeMap<usize, Arrays>,
    /// The position in the current combination.
    current: usize,
}

impl Arrays {
    /// Adds the next array of `cursor`. `ids` has its id, and those of the arrays within it.
    fn add(&mut self, ids: &[u64], cursor: &mut Cursor<'_>) {
        let Some((&id, deeper)) = ids.split_first() else { return };
        let len = cursor.lens.next().map_or(0, |len| *len as usize);
        if len == 0 {
            return;
        }
        skald_job::spend(self.0.len());
        let at = self.0.iter().position(|array| array.id == id).unwrap_or_else(|| {
            self.0.push(Array { id, ..Array::default() });
            self.0.len() - 1
        });
        let array = &mut self.0[at];
        array.add(len, deeper, cursor);
        match array.position_from(0) {
            Some(first) => array.current = first,
            None => _ = self.0.remove(at),
        }
    }

    fn combinations(&self) -> usize {
        self.0.iter().map(Array::combinations).fold(1, usize::saturating_mul)
    }

    /// Sets the index of the value of each label that has one in the current combination.
    fn choose(&self, chosen: &mut [Option<usize>]) {
        skald_job::spend(self.0.len());
        for array in &self.0 {
            for (label, values) in &array.members {
                chosen[*label] = values.clone().nth(array.current);
            }
            if let Some(inner) = array.inner.get(&array.current) {
                inner.choose(chosen);
            }
        }
    }

    /// Moves to the next combination. After the last one, moves to the first and returns false.
    fn advance(&mut self) -> bool {
        self.0.iter_mut().any(Array::advance)
    }
}

impl Array {
    /// Adds `len` elements of `cursor`, which are values unless they contain the arrays `deeper`.
    fn add(&mut self, len: usize, deeper: &[u64], cursor: &mut Cursor<'_>) {
        if deeper.is_empty() {
            self.members.push((cursor.label, cursor.next_value..cursor.next_value + len));
            self.len = self.len.max(len);
            cursor.next_value += len;
            return;
        }
        for position in 0..len {
            let mut inner = self.inner.remove(&position).unwrap_or_default();
            inner.add(deeper, cursor);
            if !inner.0.is_empty() {
                self.inner.insert(position, inner);
            }
        }
    }

    /// Returns the first position from `start` whose element has a value.
    fn position_from(&self, start: usize) -> Option<usize> {
        if start < self.len { Some(start) } else { self.inner.range(start..).next().map(|(position, _)| *position) }
    }

    fn combinations(&self) -> usize {
        let without_inner = self.len - self.inner.range(..self.len).count();
        self.inner.values().map(Arrays::combinations).fold(without_inner, usize::saturating_add)
    }

    /// See [`Arrays::advance`].
    fn advance(&mut self) -> bool {
        if self.inner.get_mut(&self.current).is_some_and(Arrays::advance) {
            return true;
        }
        let next = self.position_from(self.current + 1);
        self.current = next.or_else(|| self.position_from(0)).unwrap_or(0);
        next.is_some()
    }
}
