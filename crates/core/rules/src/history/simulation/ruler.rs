//! A simulated ruler: drives the state machine as the service does, one second at a time.

use std::{rc::Rc, time::Duration};

use super::{
    Flaw, INTERVAL, S, START, TIMING, World,
    faults::{Fate, dice},
    group,
};
use crate::{Evaluation, GroupState, History, Origin, RuleResult, Schedule, Timing};

const CHECKPOINT_PERIOD: i64 = 7 * S;

#[derive(Default)]
pub(super) struct Ruler {
    pub(super) id: usize,
    known: Rc<GroupState>,
    disk: Rc<GroupState>,
    /// A checkpoint on its way to the bucket, with the keys that it replaces. A pause or an outage holds it up.
    upload: Option<(GroupState, Vec<(i64, usize)>)>,
    believes_owner: bool,
    task: Option<Task>,
    last_step: i64,
}

struct Task {
    history: History,
    edits: usize,
    running: Vec<Evaluation>,
    is_restoring: bool,
    /// The bucket's content when the ruler started the group or woke.
    saved: Option<Vec<i64>>,
}

impl Ruler {
    pub(super) fn new(id: usize) -> Self {
        Self { id, believes_owner: id == 0, ..Self::default() }
    }

    pub(super) fn known(&self) -> Rc<GroupState> {
        Rc::clone(&self.known)
    }

    pub(super) fn step(&mut self, world: &mut World, peers: &[Rc<GroupState>]) -> Result<(), String> {
        let now = world.now;
        match world.faults.fate(self.id, now) {
            Fate::Up => {}
            Fate::Paused => return Ok(()),
            Fate::Crashed => {
                self.task = None;
                self.known = Rc::clone(&self.disk);
                return Ok(());
            }
        }
        let has_woken = now - std::mem::replace(&mut self.last_step, now) >= TIMING.failover;
        // Rulers hear of ring changes at different times, so the group may have two owners or none.
        if now / S % 4 == self.id as i64 {
            self.believes_owner = world.faults.owner(now) == self.id;
        }
        let kept = self.task.take().filter(|task| task.edits == world.faults.edits(now));
        if self.believes_owner {
            let starts = kept.is_none() || has_woken;
            let mut task = kept.unwrap_or_else(|| Task::new(world));
            if starts {
                task.saved = world.faults.bucket_works(now).then(|| world.checker.saved.clone());
            }
            self.run(&mut task, world, peers)?;
            self.task = Some(task);
        }
        self.checkpoint(world, peers);
        Ok(())
    }

    fn run(&mut self, task: &mut Task, world: &mut World, peers: &[Rc<GroupState>]) -> Result<(), String> {
        let now = world.now;
        if world.flaw == Some(Flaw::WaitsForBucket) && !world.faults.bucket_works(now) {
            return Ok(());
        }
        task.poll(world)?;
        if task.is_restoring {
            self.read(world, peers);
            task.merge_saved(&self.known, world);
            if world.faults.bucket_works(now) {
                task.is_restoring = false;
                task.history.restored(true, now);
                task.poll(world)?;
            }
        }
        // Some queries are still in flight when the second ends.
        while let Some(evaluation) = task.running.pop_if(|next| dice(world.faults.seed, [now, next.time, 1], 0..12) > 0)
        {
            task.finish(evaluation, world)?;
            task.poll(world)?;
            self.merge(&task.history.state(now), now);
        }
        Ok(())
    }

    fn checkpoint(&mut self, world: &mut World, peers: &[Rc<GroupState>]) {
        let now = world.now;
        if let Some((state, replaced)) = self.upload.take_if(|_| world.faults.bucket_works(now)) {
            let overwrites = world.flaw == Some(Flaw::OverwritesCheckpoints);
            world.bucket.retain(|key, _| !overwrites && !replaced.contains(key));
            world.bucket.insert((now, self.id), state);
        }
        if (now - START) % CHECKPOINT_PERIOD != 0 {
            return;
        }
        self.read(world, peers);
        self.disk = self.known();
        if let Some(task) = &mut self.task {
            task.merge_saved(&self.known, world);
            if world.faults.bucket_works(now) && !self.known.rules.is_empty() {
                self.upload = Some((self.known.as_ref().clone(), world.bucket.keys().copied().collect()));
            }
        }
    }

    fn read(&mut self, world: &World, peers: &[Rc<GroupState>]) {
        let bucket = world.bucket.values().filter(|_| world.faults.bucket_works(world.now));
        for state in bucket.chain(peers.iter().map(Rc::as_ref)) {
            self.merge(state, world.now);
        }
    }

    fn merge(&mut self, state: &GroupState, now: i64) {
        self.known = Rc::new(self.known.merged(state, now, TIMING.removal_grace()));
    }
}

impl Task {
    fn new(world: &World) -> Self {
        let edits = world.faults.edits(world.now);
        let schedule = Schedule::new(Duration::from_nanos(INTERVAL.unsigned_abs()), Duration::ZERO, "g");
        let timing =
            if world.flaw == Some(Flaw::IgnoresPauses) { Timing { failover: 3600 * S, ..TIMING } } else { TIMING };
        let history = History::new(group(edits), schedule, timing, Origin::Existing, world.now);
        Self { history, edits, running: Vec::new(), is_restoring: false, saved: None }
    }

    fn merge_saved(&mut self, known: &GroupState, world: &World) {
        match world.flaw {
            Some(Flaw::IgnoresSavedStates) => {}
            Some(Flaw::SkipsCatchUp) => {
                let mut known = known.clone();
                for rule in &mut known.rules {
                    rule.progress.evaluated = rule.progress.evaluated.max(world.now - INTERVAL);
                }
                self.history.merge_saved(&known, world.now);
            }
            _ => self.history.merge_saved(known, world.now),
        }
    }

    fn poll(&mut self, world: &mut World) -> Result<(), String> {
        let actions = self.history.poll(world.now);
        if actions.missed > 0 {
            return Err("evaluations are given up after a short gap".to_owned());
        }
        if actions.restore {
            self.running.clear();
            self.is_restoring = true;
        }
        self.running.splice(..0, actions.evaluations);
        if world.flaw != Some(Flaw::SilentWhileQueriesFail) || world.faults.queries_work(world.now) {
            for (rule, notification) in actions.notifications {
                world.checker.check_notification(rule, notification, world.now)?;
            }
        }
        Ok(())
    }

    fn finish(&mut self, evaluation: Evaluation, world: &mut World) -> Result<(), String> {
        let result = match world.faults.queries_work(world.now) {
            true => RuleResult::Alerts(world.checker.query(evaluation)),
            false => RuleResult::Unavailable("simulated".to_owned()),
        };
        let Ok(Some(_)) = self.history.finish(evaluation, result, world.now) else { return Ok(()) };
        if self.saved.as_ref().is_some_and(|saved| evaluation.time <= saved[evaluation.rule]) {
            return Err(format!("{evaluation:?} replays over a saved evaluation"));
        }
        world.checker.check_evaluation(evaluation, &self.history.progress(evaluation.rule).alerts)
    }
}
