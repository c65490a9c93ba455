//! Plans a search for a text in the lines of a page, without restoring them.
//!
//! A text lies in the fixed part of a shape, or touches a value. The head shows which values it can touch, by their types and
//! by the texts around them. So only those columns are read.
//!
//! ```text
//! shape                 the literal `level=warn`
//! level=_ took=_        may be in the column of `level`, if its dictionary has a value that begins with `warn`
//! level=warn retry=     is in every line
//! took=_ status=_       is in no line, because both columns have numbers
//! ```

use std::cell::LazyCell;

use skald_model::LineCondition;

use super::{
    inputs::{ColumnHandle, Inputs},
    printing::Uses,
};
use crate::{
    columns::{
        literal::{Cuts, LITERAL_BYTES_MAX, Literal},
        locator::{Locator, Touch},
        page_head::PageHead,
        template::Template,
    },
    encoding::extract::fold_case,
};

/// Maximum number of literals to search for in a page. More would take longer than restoring its lines.
const LITERALS_MAX: usize = 16;

/// Nearly every line has these bytes, and numbers and times would be printed to find them.
const COMMON_BYTES: &[u8] = b" \",-./0123456789:";

/// Outcome of testing a line against a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Hit {
    No,
    /// Only the restored line can tell.
    Maybe,
    Yes,
}

/// The search for a condition in the rows of some codes. The rows of other codes may meet it.
#[derive(Debug)]
pub struct SearchPlan {
    pub(crate) searched: Searched,
    /// For each literal.
    pub(crate) locations: Vec<LiteralLocations>,
    code_count: usize,
}

/// The locations at which one literal may be.
#[derive(Debug)]
pub(crate) struct LiteralLocations {
    /// The result for the rows of each code, unless the literal touches one of their values.
    pub(crate) of_code: Vec<Hit>,
    pub(crate) searches: Vec<ColumnSearch>,
}

/// The search for a literal in one column, on behalf of all shapes that share it.
#[derive(Debug)]
pub(crate) struct ColumnSearch {
    pub(crate) column: usize,
    pub(crate) handle: ColumnHandle,
    pub(crate) cuts: Cuts,
    /// The result for a row whose value the literal touches.
    pub(crate) if_touched: Hit,
    /// The codes in whose rows it may touch a value.
    pub(crate) codes: Vec<usize>,
}

/// The purpose of a search.
#[derive(Clone, Copy)]
pub(crate) enum Goal<'p> {
    /// To tell for each row whether it meets the condition.
    Decide,
    /// To save restoring the lines that do not. It gives up if most lines do.
    Narrow,
    /// The same, by the slots that a query reads. No other value can make its label filters keep a row.
    NarrowBy(&'p Uses),
}

impl Goal<'_> {
    fn includes(self, code: usize, slot: usize) -> bool {
        match self {
            Self::Decide | Self::Narrow => true,
            Self::NarrowBy(uses) => uses.of(code).is_some_and(|used| used.has_exceptions) || uses.reads(code, slot),
        }
    }
}

/// A condition, as far as it is searched for.
#[derive(Debug)]
pub(crate) struct Searched {
    pub(crate) root: Node,
    pub(crate) literals: Vec<Literal>,
    /// True if no part is [`Node::Unknown`].
    is_complete: bool,
    /// False if the search may give up once most rows meet the condition.
    pub(crate) decides: bool,
}

/// A part of a condition.
#[derive(Debug)]
pub(crate) enum Node {
    /// The literal with this number.
    Literal(usize),
    All(Vec<Self>),
    Any(Vec<Self>),
    /// Only a restored line can tell.
    Unknown,
}

impl Node {
    /// Returns for each of `count` codes whether its lines may meet the condition, given the `locations` of its literals.
    fn possible_codes(&self, locations: &[LiteralLocations], count: usize) -> Vec<bool> {
        let combine = |parts: &[Self], start: bool| {
            let mut all = vec![start; count];
            for part in parts {
                let differing =
                    all.iter_mut().zip(part.possible_codes(locations, count)).filter(|(_, own)| *own != start);
                differing.for_each(|(all, own)| *all = own);
            }
            all
        };
        match self {
            Self::Literal(number) => {
                let LiteralLocations { of_code, searches } = &locations[*number];
                let mut possible: Vec<bool> = of_code.iter().map(|&hit| hit != Hit::No).collect();
                searches.iter().flat_map(|search| &search.codes).for_each(|&code| possible[code] = true);
                possible
            }
            Self::All(parts) => combine(parts, true),
            Self::Any(parts) => combine(parts, false),
            Self::Unknown => vec![true; count],
        }
    }
}

impl Searched {
    pub(crate) fn new(condition: &LineCondition, goal: Goal<'_>) -> Self {
        let mut searched = Self {
            root: Node::All(Vec::new()),
            literals: Vec::new(),
            is_complete: true,
            decides: matches!(goal, Goal::Decide),
        };
        if *condition != LineCondition::Always {
            searched.root = searched.add(condition, goal);
        }
        searched
    }

    fn add(&mut self, condition: &LineCondition, goal: Goal<'_>) -> Node {
        let budget = LITERALS_MAX - self.literals.len();
        match condition {
            LineCondition::Literal { bytes, case_insensitive } if budget > 0 => {
                let is_common = matches!(bytes[..], [byte] if COMMON_BYTES.contains(&byte));
                // A line with a long literal also has its beginning.
                let literal = Literal::new(&bytes[..bytes.len().min(LITERAL_BYTES_MAX)], *case_insensitive);
                let Some(literal) = literal else { return self.unknown() };
                if is_common && !matches!(goal, Goal::Decide) {
                    return self.unknown();
                }
                let node = Node::Literal(self.literals.len());
                self.literals.push(literal);
                if bytes.len() > LITERAL_BYTES_MAX { Node::All(vec![node, self.unknown()]) } else { node }
            }
            LineCondition::All(parts) => Node::All(parts.iter().map(|part| self.add(part, goal)).collect()),
            // One alternative that is not searched for admits all rows, so all must fit the budget.
            LineCondition::Any(parts) if parts.len() <= budget => {
                Node::Any(parts.iter().map(|part| self.add(part, goal)).collect())
            }
            _ => self.unknown(),
        }
    }

    fn unknown(&mut self) -> Node {
        self.is_complete = false;
        Node::Unknown
    }
}

impl SearchPlan {
    /// Plans the search for `condition` in the rows of `codes`.
    pub(crate) fn new(
        head: &PageHead<'_>,
        condition: &LineCondition,
        goal: Goal<'_>,
        codes: &[usize],
        inputs: &mut Inputs,
    ) -> Self {
        let searched = Searched::new(condition, goal);
        let literals = &searched.literals;
        let mut all: Vec<LocationsBuilder> = literals.iter().map(|_| LocationsBuilder::new(head)).collect();
        let mut template = Template::default();
        for &code in codes.iter().filter(|_| !literals.is_empty()) {
            template.replace(head, code, |_| true);
            let folded = LazyCell::new(|| fold_case(&template.text));
            for (literal, builder) in literals.iter().zip(&mut all) {
                let text = if literal.case_insensitive { folded.as_ref() } else { Some(&template.text) };
                if let Some(text) = text {
                    builder.add_shape(head, literal, code, (&template, text), goal);
                }
            }
        }
        let locations: Vec<LiteralLocations> = all.into_iter().map(|builder| builder.locations).collect();
        for LiteralLocations { of_code, searches } in &locations {
            inputs.add_codes(size_of::<Literal>() + of_code.len() + size_of_val(&searches[..]));
            searches.iter().for_each(|search| inputs.add_column(head, search.column));
        }
        Self { searched, locations, code_count: head.shapes.len() }
    }

    /// Returns for each code whether its lines may meet the condition.
    pub(super) fn possible_codes(&self) -> Vec<bool> {
        self.searched.root.possible_codes(&self.locations, self.code_count)
    }

    /// Returns for each code whether the search may leave one of its rows undecided.
    pub(super) fn undecided_codes(&self, head: &PageHead<'_>) -> Vec<bool> {
        let mut is_undecided = vec![!self.searched.is_complete; self.code_count];
        for (literal, LiteralLocations { of_code, searches }) in self.searched.literals.iter().zip(&self.locations) {
            is_undecided.iter_mut().zip(of_code).for_each(|(is_undecided, hit)| *is_undecided |= *hit == Hit::Maybe);
            for search in searches {
                if search.if_touched != Hit::Yes || literal.may_not_fold(&head.columns[search.column], head.fields.head)
                {
                    search.codes.iter().for_each(|&code| is_undecided[code] = true);
                }
            }
        }
        is_undecided
    }
}

/// Collects the locations of one literal, shape by shape.
struct LocationsBuilder {
    locations: LiteralLocations,
    locator: Locator,
    /// By column, the position of its search.
    positions: Vec<Option<u32>>,
}

impl LocationsBuilder {
    fn new(head: &PageHead<'_>) -> Self {
        Self {
            locations: LiteralLocations { of_code: vec![Hit::Maybe; head.shapes.len()], searches: Vec::new() },
            locator: Locator::new(head),
            positions: vec![None; head.columns.len()],
        }
    }

    fn add_shape(
        &mut self,
        head: &PageHead<'_>,
        literal: &Literal,
        code: usize,
        (template, text): (&Template, &[u8]),
        goal: Goal<'_>,
    ) {
        let LiteralLocations { of_code, searches } = &mut self.locations;
        if literal.is_in_text(template, text) {
            of_code[code] = Hit::Yes;
            return;
        }
        of_code[code] = Hit::No;
        self.locator.each_touch(head, literal, code, (template, text), |Touch { step, cuts, is_proof }| {
            if !goal.includes(code, step.slot) {
                return;
            }
            let position = *self.positions[step.column].get_or_insert_with(|| {
                searches.push(ColumnSearch {
                    column: step.column,
                    handle: ColumnHandle::of_added(step.column, None),
                    cuts,
                    if_touched: Hit::Yes,
                    codes: Vec::new(),
                });
                searches.len() as u32 - 1
            });
            let search = &mut searches[position as usize];
            // A cut proves nothing in a shape that lacks it.
            if search.cuts != cuts || !is_proof {
                search.if_touched = Hit::Maybe;
            }
            search.cuts.add(cuts);
            search.codes.push(code);
        });
    }
}
