//! The plain list of lines, and the lines that a query must and may see.
//!
//! A query takes time, and pushes and delete requests may be under way or have failed. So the list gives two bounds.
//! They are equal in a cluster at rest whose requests have all succeeded.

use std::{ops::Range, time::Duration};

use crate::{
    line::{Filter, Line},
    scenario::{Mistake, Scenario},
};

/// Time that a compactor has to announce a cutoff, from the moment that its root is in the bucket.
const ANNOUNCED_AFTER: Duration = Duration::from_millis(500);

/// The course of a request, in wall time.
#[derive(Clone, Copy, Debug)]
struct Request {
    sent_at: i64,
    /// The time from which every query must reflect it.
    acknowledged_at: Option<i64>,
}

impl Request {
    fn sent(sent_at: i64) -> Self {
        Self { sent_at, acknowledged_at: None }
    }

    fn binds(&self, query: &Range<i64>) -> bool {
        self.acknowledged_at.is_some_and(|at| at <= query.start)
    }

    fn may_affect(&self, query: &Range<i64>) -> bool {
        self.sent_at <= query.end
    }
}

struct Pushed {
    line: Line,
    request: Request,
    last_sent_at: i64,
}

/// A delete request, or a cutoff.
pub(crate) struct Removal {
    pub(crate) tenant: &'static str,
    pub(crate) filter: Filter,
    pub(crate) times: Range<i64>,
    pub(crate) is_cutoff: bool,
}

impl Removal {
    fn covers(&self, line: &Line) -> bool {
        line.tenant == self.tenant && self.times.contains(&line.timestamp) && self.filter.matches(line)
    }
}

/// The lines that a query must see, and those that it may see, which include them.
pub(crate) struct Bounds<'a> {
    pub(crate) must: Vec<&'a Line>,
    pub(crate) may: Vec<&'a Line>,
}

/// The course of a mistake, in wall time.
struct Mistaken {
    mistake: Mistake,
    /// While any process may have it.
    somewhere: Range<i64>,
    /// While all have it.
    everywhere: Range<i64>,
}

pub(crate) struct Reference {
    scenario: Scenario,
    lines: Vec<Pushed>,
    removals: Vec<(Removal, Request)>,
    mistakes: Vec<Mistaken>,
}

impl Reference {
    pub(crate) fn new(scenario: Scenario) -> Self {
        Self { scenario, lines: Vec::new(), removals: Vec::new(), mistakes: Vec::new() }
    }

    /// The number of the next line.
    pub(crate) fn len(&self) -> usize {
        self.lines.len()
    }

    pub(crate) fn line(&self, number: usize) -> &Line {
        &self.lines[number].line
    }

    pub(crate) fn is_acknowledged(&self, number: usize) -> bool {
        self.lines[number].request.acknowledged_at.is_some()
    }

    pub(crate) fn add_line(&mut self, line: Line, now: i64) {
        self.lines.push(Pushed { line, request: Request::sent(now), last_sent_at: now });
    }

    pub(crate) fn send_lines(&mut self, numbers: Range<usize>, now: i64) {
        self.lines[numbers].iter_mut().for_each(|pushed| pushed.last_sent_at = now);
    }

    pub(crate) fn acknowledge_lines(&mut self, numbers: Range<usize>, now: i64) {
        for pushed in &mut self.lines[numbers] {
            pushed.request.acknowledged_at.get_or_insert(now);
        }
    }

    /// Returns the number of the removal.
    pub(crate) fn add_removal(&mut self, removal: Removal, now: i64) -> usize {
        self.removals.push((removal, Request::sent(now)));
        self.removals.len() - 1
    }

    pub(crate) fn acknowledge_removal(&mut self, number: usize, now: i64) {
        self.removals[number].1.acknowledged_at = Some(now);
    }

    /// Notes the cutoff of `tenant` in the newest root.
    pub(crate) fn see_cutoff(&mut self, tenant: &'static str, cutoff: i64, now: i64) {
        let times = i64::MIN..cutoff;
        if !self.removals.iter().any(|(removal, _)| removal.tenant == tenant && removal.times == times) {
            let number = self.add_removal(Removal { tenant, filter: Filter::default(), times, is_cutoff: true }, now);
            self.acknowledge_removal(number, now + ANNOUNCED_AFTER.as_nanos() as i64);
        }
    }

    /// Stops relying on the cutoffs that a dying compactor may not have announced.
    pub(crate) fn doubt_new_cutoffs(&mut self, now: i64) {
        for (_, request) in &mut self.removals {
            request.acknowledged_at.take_if(|at| *at > now);
        }
    }

    /// Stops relying on the requests that were not yet acknowledged at `time`.
    pub(crate) fn give_up_since(&mut self, time: i64) {
        let pushes = self.lines.iter_mut().map(|pushed| &mut pushed.request);
        for request in pushes.chain(self.removals.iter_mut().map(|(_, request)| request)) {
            request.acknowledged_at.take_if(|at| *at >= time);
        }
    }

    pub(crate) fn begin_mistake(&mut self, mistake: Mistake, now: i64) {
        self.mistakes.push(Mistaken { mistake, somewhere: now..i64::MAX, everywhere: i64::MAX..i64::MAX });
    }

    /// Notes that all processes have the last mistake.
    pub(crate) fn settle_mistake(&mut self, now: i64) {
        self.last_mistake().everywhere.start = now;
    }

    /// Notes that the first process may have lost it.
    pub(crate) fn undo_mistake(&mut self, now: i64) {
        self.last_mistake().everywhere.end = now;
    }

    /// Notes that none has it.
    pub(crate) fn end_mistake(&mut self, now: i64) {
        self.last_mistake().somewhere.end = now;
    }

    fn last_mistake(&mut self) -> &mut Mistaken {
        self.mistakes.last_mut().expect("a mistake has begun")
    }

    /// The settings that a query may meet: the right ones as `None`, and mistakes.
    fn settings(&self, query: &Range<i64>) -> impl Iterator<Item = Option<Mistake>> {
        let is_mistaken =
            self.mistakes.iter().any(|it| it.everywhere.start <= query.start && query.end < it.everywhere.end);
        let met = self.mistakes.iter().filter(|it| it.somewhere.start <= query.end && query.start <= it.somewhere.end);
        met.map(|it| Some(it.mistake)).chain((!is_mistaken).then_some(None))
    }

    /// The bounds of a query that was asked and answered at the ends of `query`.
    pub(crate) fn bounds(&self, tenant: &str, query: &Range<i64>) -> Bounds<'_> {
        let of_tenant = self.lines.iter().filter(|pushed| pushed.line.tenant == tenant);
        let may: Vec<_> = of_tenant.filter(|pushed| self.may_see(pushed, query)).collect();
        let must = may.iter().filter(|pushed| self.must_see(pushed, query)).map(|pushed| &pushed.line).collect();
        Bounds { must, may: may.into_iter().map(|pushed| &pushed.line).collect() }
    }

    fn may_see(&self, pushed: &Pushed, query: &Range<i64>) -> bool {
        // A line that arrives after a delete request has finished is a new one.
        let hides = |(removal, request): &(Removal, Request)| {
            let came_later = removal.is_cutoff || pushed.last_sent_at < request.sent_at;
            came_later && request.binds(query) && removal.covers(&pushed.line)
        };
        let may_keep = self.settings(query).any(|mistake| self.expiry(&pushed.line, mistake) >= query.start);
        pushed.request.may_affect(query) && may_keep && !self.removals.iter().any(hides)
    }

    fn must_see(&self, pushed: &Pushed, query: &Range<i64>) -> bool {
        let may_hide =
            |(removal, request): &(Removal, Request)| request.may_affect(query) && removal.covers(&pushed.line);
        // Only the compactors know where a size cuts.
        let keeps =
            |mistake| !matches!(mistake, Some(Mistake::Size(_))) && self.expiry(&pushed.line, mistake) > query.end;
        // A mistake that lengthens a period brings back no line that the right settings have removed.
        pushed.request.binds(query)
            && self.settings(query).chain([None]).all(keeps)
            && !self.removals.iter().any(may_hide)
    }

    fn expiry(&self, line: &Line, mistake: Option<Mistake>) -> i64 {
        line.timestamp + Scenario { mistake, ..self.scenario }.period_of(line).as_nanos() as i64
    }
}
