//! Plans the fields that a query's parsers read: its label filters, group keys, samples and hashes, each with its columns.
//!
//! The columns of a label come from the path index wherever that settles them. For the rows of the other codes, the query
//! analyses their shapes. That covers `pattern`, `regexp`, text, and a line within a line. The rows of a shape that the query
//! cannot analyse go through its parsers as whole lines.

use std::sync::Arc;

use skald_model::{FieldReader, LabelTests, LineCondition, Outcome, PathValue, ShapeUse, coverage::Mark};

use super::{
    grouping::{Grouping, GroupingBuilder, MemberText, ReadsByColumn, compares_object},
    inputs::{Codes, ColumnRead, Inputs},
    paths::{UsedPaths, Wanted},
    planner::QueryPlanner,
    printing::{Printing, Uses},
    search::{Goal, SearchPlan, Searched},
};
use crate::{
    columns::{
        encoding::ColumnHead,
        page_head::{MALFORMED, PageHead},
        page_shape::{ColumnFacts, PageShape},
        paths::Form,
    },
    error::SegmentError,
};

/// Of more shapes than this, most have a row or two, and are cheaper to parse than to analyse. Only the first quarter of this
/// number is analysed, which are the most frequent shapes.
const IRREGULAR_SHAPES: usize = 512;

/// The work on the fields of a page, in the order of execution.
#[derive(Debug)]
pub(crate) struct FieldsPlan {
    /// The rows that may have to be read whole, and the search that tells: see [`ShapeUse::has_exceptions`].
    pub(crate) exceptions: Option<(Codes, SearchPlan)>,
    /// The rows that are read whole in any case.
    pub(crate) whole: Codes,
    pub(crate) tests: Vec<TestPlan>,
    /// Rules out rows that would be costly to group, by the text that the label filters require.
    pub(crate) prefilter: Option<SearchPlan>,
    pub(crate) grouping: Grouping,
    pub(crate) samples: Vec<ColumnRead>,
    pub(crate) keys: Vec<KeyColumn>,
    pub(crate) hashed: Vec<(ColumnRead, HashedLabel)>,
    /// The hashed strings that have several slots: the hash of the label's name by code, and the texts of the strings.
    pub(crate) hashed_strings: Option<(Vec<Option<u64>>, Printing)>,
}

/// The label filters on one label, in one of its columns.
#[derive(Debug)]
pub(crate) struct TestPlan {
    /// The number of the [test](LabelTests::test).
    pub(crate) number: usize,
    pub(crate) read: ColumnRead,
    /// The outcome of each value, if the head lists them.
    pub(crate) listed: Vec<Outcome>,
    /// A text that every passing value has, if the column is cheaper to search for it than to test value by value.
    pub(crate) required: Option<Searched>,
}

/// A column whose values name the series of their rows.
#[derive(Debug)]
pub(crate) struct KeyColumn {
    pub(crate) read: ColumnRead,
    /// See [`skald_model::KeyedSlot`].
    pub(crate) key: usize,
    pub(crate) unescapes: bool,
}

/// The label that the values of a hashed column become.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct HashedLabel {
    pub(crate) name_hash: u64,
    pub(crate) is_quoted: bool,
}

/// The purpose of a column whose values travel beside the groups.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Beside {
    Sample,
    Key { key: usize, unescapes: bool },
    Hash(HashedLabel),
}

/// A tested column whose head does not give all rows one outcome.
struct Tested {
    number: usize,
    place: Place,
    listed: Vec<Outcome>,
    /// True for texts, identifiers and addresses, which cost much to test one by one.
    is_searched: bool,
}

/// The source of a tested column's values.
enum Place {
    /// The position of a member among the used paths.
    Member(usize),
    /// The number of a column, and the codes of the shapes that have it.
    Column(usize, Vec<usize>),
}

/// A query's answers about the members and the shapes of a page, before any handle is made for them.
#[derive(Default)]
pub(super) struct FieldUses {
    paths: UsedPaths,
    shapes: Uses,
    tested: Vec<Tested>,
}

impl FieldUses {
    /// Looks up the paths that `reader` wants. Rules out the codes with a member whose values all fail a filter.
    pub(super) fn of_paths(
        planner: &mut QueryPlanner<'_, '_>,
        reader: &mut dyn FieldReader,
    ) -> Result<Self, SegmentError> {
        let profile = reader.profile().clone();
        let Some(paths) = &profile.wanted else { return Ok(Self::default()) };
        let use_of = &mut |value: &PathValue<'_>| reader.path_use(value);
        let paths = planner.paths(&mut Wanted { paths, pair_labels: profile.pair_labels, use_of })?;
        let mut uses = Self { paths, ..Self::default() };
        let Some(tests) = reader.label_tests() else { return Ok(uses) };
        let (head, read) = (planner.head.clone(), planner.page.read);
        for (position, (member, used)) in uses.paths.members.iter().enumerate() {
            let (Some(tested), Some(source)) = (used.tested.first(), member.sources.first()) else { continue };
            let (column, texts) = source.head(head.as_deref()).ok_or_else(|| read.fail_lines(MALFORMED))?;
            match judge(&column, texts, tested.test, tests) {
                Verdict::SameClass => {}
                Verdict::DropsAll(_) if member.presence.is_none() => planner.codes.retain(|&code| {
                    uses.paths.is_doubtful(code) || member.codes.binary_search(&(code as u16)).is_err()
                }),
                Verdict::DropsAll(listed) | Verdict::Varies(listed) => {
                    uses.tested.push(Tested::new(tested.test, Place::Member(position), listed, &column));
                }
            }
        }
        Ok(uses)
    }

    /// Asks `reader` about the shapes of the doubtful codes. Rules out the codes with a slot whose values all fail a filter.
    pub(super) fn add_shapes(
        &mut self,
        planner: &mut QueryPlanner<'_, '_>,
        reader: &mut dyn FieldReader,
    ) -> Result<(), SegmentError> {
        if !self.paths.forms.is_empty() {
            planner.add_whole_lines(&mut self.paths);
        }
        if planner.inputs.all_codes.is_some() && self.doubtful(planner).is_empty() {
            return Ok(());
        }
        let head = planner.head()?;
        let mut codes = self.doubtful(planner);
        if head.is_described() && codes.len() > IRREGULAR_SHAPES {
            codes.truncate(IRREGULAR_SHAPES / 4);
        }
        let facts = ColumnFacts::default();
        let mut tested = ReadsByColumn::new();
        self.shapes.0 = vec![None; head.shapes.len()];
        for code in codes {
            self.shapes.0[code] = PageShape::new(&head, code, &facts).and_then(|shape| reader.uses(&shape));
            for slot in self.shapes.of(code).iter().flat_map(|used| &used.tested) {
                tested.add(head.slot_columns[code][slot.slot], slot.test, code);
            }
        }

        let Some(tests) = reader.label_tests() else { return Ok(()) };
        let mut is_dropped = vec![false; head.shapes.len()];
        for (number, test, codes) in tested.reads {
            let column = &head.columns[number];
            let listed = match judge(column, head.fields.head, test, tests) {
                Verdict::SameClass => continue,
                Verdict::DropsAll(listed) => {
                    // An exception may give the label another value than its slot has.
                    let has_exceptions = |code: usize| self.shapes.of(code).is_some_and(|used| used.has_exceptions);
                    codes.iter().for_each(|&code| is_dropped[code] |= !has_exceptions(code));
                    listed
                }
                Verdict::Varies(listed) => listed,
            };
            self.tested.push(Tested::new(test, Place::Column(number, codes), listed, column));
        }
        planner.codes.retain(|&code| !is_dropped[code]);
        Ok(())
    }

    fn doubtful(&self, planner: &QueryPlanner<'_, '_>) -> Vec<usize> {
        planner.codes.iter().copied().filter(|&code| self.paths.is_doubtful(code)).collect()
    }

    /// Makes the handles for the codes that remain. The query's filters on parsed values must imply `condition`.
    pub(super) fn finish(
        self,
        planner: &mut QueryPlanner<'_, '_>,
        reader: &mut dyn FieldReader,
        condition: &LineCondition,
    ) -> Result<FieldsPlan, SegmentError> {
        let (head, read, doubtful) = (planner.head.clone(), planner.page.read, self.doubtful(planner));
        let Self { paths: UsedPaths { mut forms, members }, shapes, tested } = self;
        forms.resize(planner.inputs.all_codes.as_ref().map_or(0, |all| all.end), Form::Doubtful);
        let is_whole =
            |&code: &usize| forms[code] == Form::Line || forms[code] == Form::Doubtful && shapes.of(code).is_none();
        let whole: Vec<usize> = planner.codes.iter().copied().filter(is_whole).collect();
        Mark::WholeLines.hit_if(!whole.is_empty());
        let mut grouping = GroupingBuilder::new(forms.clone());
        let mut beside = Vec::new();

        // By member, its first column.
        let mut first_columns = Vec::with_capacity(members.len());
        for (member, used) in &members {
            let mut codes = planner.remaining(&member.codes);
            codes.retain(|&code| forms[code] != Form::Doubtful);
            if codes.is_empty() {
                first_columns.push(None);
                continue;
            }
            let text = MemberText::new(member, &codes, head.as_deref(), &mut planner.inputs);
            let text = text.ok_or_else(|| read.fail_lines(MALFORMED))?;
            grouping.compared.extend(used.compared.iter().map(|&slot| text.columns[slot].clone()));
            beside.extend(slots_beside(used, |_| false).map(|(slot, purpose)| (text.columns[slot].clone(), purpose)));
            first_columns.push(text.columns.first().cloned());
            grouping.add_member(text, &codes);
        }

        let mut tests = Vec::with_capacity(tested.len());
        for Tested { number, place, listed, is_searched } in tested {
            let read = match place {
                Place::Member(member) => first_columns[member].clone(),
                Place::Column(column, mut codes) => {
                    codes.retain(|code| doubtful.binary_search(code).is_ok());
                    let head = if codes.is_empty() { None } else { head.as_ref() };
                    head.map(|head| planner.inputs.column(head, column, &codes))
                }
            };
            let required =
                if is_searched { reader.label_tests().and_then(|tests| tests.required(number)) } else { None };
            let required = required.map(|condition| Searched::new(condition, Goal::Narrow));
            tests.extend(read.map(|read| TestPlan { number, read, listed, required }));
        }
        tests.sort_by_key(|test| test.number);

        let (mut exceptions, mut prefilter, mut hashed_strings) = (None, None, None);
        if let Some(head) = head.as_deref()
            && !doubtful.is_empty()
        {
            Mark::DoubtfulShapes.hit_if(!members.is_empty());
            let (inputs, profile, mut shapes) = (&mut planner.inputs, reader.profile(), shapes);
            if let Some(exception) = &profile.exception {
                exceptions = plan_exceptions(head, &mut shapes, &doubtful, exception, inputs);
            }
            // The text that a line filter or a search has added to the condition may be in slots that become no labels.
            if profile.line_tests.is_empty() && profile.search.is_none() {
                prefilter = plan_prefilter(head, &shapes, &doubtful, condition, inputs);
            }
            beside.extend(columns_beside(head, &shapes, &doubtful, inputs));
            hashed_strings = plan_hashed_strings(head, &shapes, &doubtful, inputs);
            grouping.add_shapes(head, shapes, &doubtful, compares_object, inputs);
        }

        let mut plan = FieldsPlan {
            exceptions,
            whole: planner.inputs.codes(&whole),
            tests,
            prefilter,
            grouping: grouping.finish(&planner.codes, &mut planner.inputs),
            samples: Vec::new(),
            keys: Vec::new(),
            hashed: Vec::new(),
            hashed_strings,
        };
        for (read, purpose) in beside {
            match purpose {
                Beside::Sample => plan.samples.push(read),
                Beside::Key { key, unescapes } => plan.keys.push(KeyColumn { read, key, unescapes }),
                Beside::Hash(label) => plan.hashed.push((read, label)),
            }
        }
        Ok(plan)
    }
}

/// The outcome of a test for all values that the head of a column allows. The lists have the outcome of each listed value.
enum Verdict {
    SameClass,
    DropsAll(Vec<Outcome>),
    Varies(Vec<Outcome>),
}

fn judge(column: &ColumnHead<'_>, texts: &[u8], test: usize, tests: &mut dyn LabelTests) -> Verdict {
    let Some(values) = column.listed(texts) else {
        let drops_all = column.number_range().is_some_and(|range| tests.drops_numbers(test, range));
        return if drops_all { Verdict::DropsAll(Vec::new()) } else { Verdict::Varies(Vec::new()) };
    };
    let listed: Vec<Outcome> = values.map(|value| tests.test(test, value)).collect();
    match listed[0] {
        _ if listed.iter().any(|outcome| *outcome != listed[0]) => Verdict::Varies(listed),
        Outcome::Dropped => Verdict::DropsAll(listed),
        // All rows have the same value, so the stages need to see only one of them.
        Outcome::Unknown if listed.len() > 1 => Verdict::Varies(listed),
        Outcome::Class(_) | Outcome::Unknown => Verdict::SameClass,
    }
}

impl Tested {
    fn new(number: usize, place: Place, listed: Vec<Outcome>, column: &ColumnHead<'_>) -> Self {
        use ColumnHead::{Addresses, Identifiers, Pooled, Texts};
        Self {
            number,
            place,
            listed,
            is_searched: matches!(column, Addresses(_) | Identifiers { .. } | Pooled(_) | Texts { .. }),
        }
    }
}

/// Returns the slots of a use whose values travel beside the groups.
fn slots_beside(used: &ShapeUse, is_quoted: impl Fn(usize) -> bool) -> impl Iterator<Item = (usize, Beside)> {
    let keys = used.keyed.iter().map(|it| (it.slot, Beside::Key { key: it.key, unescapes: it.unescapes }));
    let hashed = used.hashed.iter().map(move |hashed| {
        (hashed.slot, Beside::Hash(HashedLabel { name_hash: hashed.name_hash, is_quoted: is_quoted(hashed.slot) }))
    });
    used.sampled.map(|slot| (slot, Beside::Sample)).into_iter().chain(keys).chain(hashed)
}

/// Returns the columns whose values travel beside the groups, for the shapes of `codes`.
fn columns_beside(head: &PageHead<'_>, uses: &Uses, codes: &[usize], inputs: &mut Inputs) -> Vec<(ColumnRead, Beside)> {
    let mut columns = ReadsByColumn::new();
    for &code in codes {
        let (Some(used), Some(shape)) = (uses.of(code), head.shape(code)) else { continue };
        for (slot, purpose) in slots_beside(used, |slot| shape.is_quoted(slot)) {
            let column = head.slot_columns[code][slot];
            // An example has the value of a constant, unless it is hashed.
            if matches!(purpose, Beside::Hash(_)) || !head.columns[column].is_constant() {
                columns.add(column, purpose, code);
            }
        }
    }
    columns.reads.into_iter().map(|(column, purpose, codes)| (inputs.column(head, column, &codes), purpose)).collect()
}

/// Plans the search for the lines that meet the `exception`. Shapes that cannot have such a line lose their flag.
fn plan_exceptions(
    head: &PageHead<'_>,
    uses: &mut Uses,
    codes: &[usize],
    exception: &LineCondition,
    inputs: &mut Inputs,
) -> Option<(Codes, SearchPlan)> {
    let mut codes = codes.to_vec();
    codes.retain(|&code| uses.of(code).is_some_and(|used| used.has_exceptions));
    if codes.is_empty() {
        return None;
    }
    let search = SearchPlan::new(head, exception, Goal::Decide, &codes, inputs);
    let is_possible = search.possible_codes();
    for code in codes.extract_if(.., |code| !is_possible[*code]) {
        uses.0[code].iter_mut().for_each(|used| Arc::make_mut(used).has_exceptions = false);
    }
    (!codes.is_empty()).then(|| (inputs.codes(&codes), search))
}

/// Plans a search for `condition` in whole lines, and in the rows with many values that no label filter tests.
fn plan_prefilter(
    head: &PageHead<'_>,
    uses: &Uses,
    codes: &[usize],
    condition: &LineCondition,
    inputs: &mut Inputs,
) -> Option<SearchPlan> {
    if *condition == LineCondition::Always {
        return None;
    }
    let is_costly = |&code: &usize| {
        let has_many = |&slot: &usize| !head.is_listed(head.slot_columns[code][slot]);
        uses.of(code)
            .is_none_or(|used| used.has_exceptions || used.tested.is_empty() && used.compared.iter().any(has_many))
    };
    let codes: Vec<usize> = codes.iter().copied().filter(is_costly).collect();
    (!codes.is_empty()).then(|| SearchPlan::new(head, condition, Goal::NarrowBy(uses), &codes, inputs))
}

fn plan_hashed_strings(
    head: &PageHead<'_>,
    uses: &Uses,
    codes: &[usize],
    inputs: &mut Inputs,
) -> Option<(Vec<Option<u64>>, Printing)> {
    let string = |code: usize| uses.of(code)?.hashed_string.as_ref();
    let codes: Vec<usize> = codes.iter().copied().filter(|&code| string(code).is_some()).collect();
    if codes.is_empty() {
        return None;
    }
    let excerpt = |code| Some(Arc::new(ShapeUse { excerpt: Some(string(code)?.value.clone()), ..ShapeUse::default() }));
    let all = 0..head.shapes.len();
    let name_hashes = all.clone().map(|code| Some(string(code)?.name_hash)).collect();
    Some((name_hashes, Printing::of_parts(head, all.map(excerpt).collect(), &codes, inputs)))
}
