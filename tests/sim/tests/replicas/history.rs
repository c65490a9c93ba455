//! One history: pushes and retries to changing replica sets, over a network that delays and loses messages, while
//! ingesters flush and crash and one loses the end of its WAL.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use skald_replica::{Confirmation, FrameId, Question, ReplicaId};

use crate::{
    bucket::{Bucket, Frame, Line},
    ingester::Ingester,
    reader::{Read, distinct_lines},
    variant::Variant,
};

/// Steps for every four ingesters.
const STEPS: u64 = 1_500;
const READS_MAX: usize = 4;

/// Rounds without faults after which every line must be in the bucket.
const CALM_ROUNDS: usize = 5;

enum Message {
    Push {
        to: usize,
        frame: Frame,
    },
    HandOver {
        from: usize,
        to: usize,
        frames: Vec<Frame>,
    },
    /// `None` if the call failed.
    Answer {
        from: usize,
        to: usize,
        question: Question,
        answer: Option<Confirmation>,
    },
}

struct History {
    variant: Variant,
    random: StdRng,
    now_ms: u64,
    ingesters: Vec<Ingester>,
    bucket: Bucket,
    messages: Vec<Message>,
    /// The replicas that the ring gives the streams at present.
    ring: [ReplicaId; 3],
    /// The number of replicas that have acknowledged each frame.
    acknowledgements: BTreeMap<FrameId, usize>,
    /// The frames that lack their quorum, and whose last replica has not been called.
    spares: BTreeMap<FrameId, Frame>,
    next_line: Line,
    due: BTreeSet<Line>,
    reads: Vec<Read>,
    answers: u64,
}

/// Runs a history of `count` ingesters. Returns the number of reads that were answered, or the first violation.
pub(crate) fn run(seed: u64, variant: Variant, count: usize) -> Result<u64, String> {
    let mut history = History {
        variant,
        random: StdRng::seed_from_u64(seed),
        now_ms: 0,
        ingesters: (0..count).map(|number| Ingester::new(replica(number), variant)).collect(),
        bucket: Bucket::default(),
        messages: Vec::new(),
        ring: [0, 1, 2].map(replica),
        acknowledgements: BTreeMap::new(),
        spares: BTreeMap::new(),
        next_line: 0,
        due: BTreeSet::new(),
        reads: Vec::new(),
        answers: 0,
    };
    for now_ms in 0..STEPS * count as u64 / 4 {
        history.now_ms = now_ms;
        history.step()?;
    }
    history.calm_down()?;
    Ok(history.answers)
}

fn replica(number: usize) -> ReplicaId {
    ReplicaId(number as u64)
}

impl History {
    fn step(&mut self) -> Result<(), String> {
        let number = self.random.random_range(0..self.ingesters.len());
        let is_faulty = self.random.random_bool(0.1);
        match self.random.random_range(0..200) {
            0..10 => self.push(is_faulty),
            10..90 => self.deliver(is_faulty),
            90..140 => return self.read(is_faulty),
            140 => self.change_ring(),
            141..150 if !self.ingesters[number].is_up => self.ingesters[number].restart(self.now_ms),
            _ if !self.ingesters[number].is_up => {}
            141..184 => self.ask_owners(number, is_faulty),
            184..187 => self.ingesters[number].freeze(self.random.random_range(3..20)),
            187..190 => _ = self.ingesters[number].upload(&mut self.bucket),
            190..196 => _ = self.ingesters[number].commit(&mut self.bucket),
            196..198 => self.ingesters[number].settle(),
            198 => self.ingesters[number].tracker.urge(self.now_ms),
            _ => self.crash(number),
        }
        Ok(())
    }

    fn shuffled(&mut self) -> Vec<usize> {
        let mut numbers = Vec::from_iter(0..self.ingesters.len());
        numbers.shuffle(&mut self.random);
        numbers
    }

    /// Any three ingesters may be next, so this covers every placement, every change of the ring, and every replacement.
    fn change_ring(&mut self) {
        let order = self.shuffled();
        self.ring = std::array::from_fn(|place| replica(order[place]));
    }

    fn push(&mut self, is_retry: bool) {
        if !is_retry {
            self.next_line += 2;
        }
        let id = FrameId(self.now_ms.into());
        let frame = Frame { id, replicas: self.ring, lines: [self.next_line, self.next_line + 1] };
        self.messages.extend(self.ring[..2].iter().map(|to| Message::Push { to: to.0 as usize, frame }));
        self.spares.insert(id, frame);
        if !self.variant.has_spares() {
            self.call_spare(id);
        }
    }

    fn call_spare(&mut self, id: FrameId) {
        let spare = self.spares.remove(&id);
        self.messages.extend(spare.map(|frame| Message::Push { to: frame.replicas[2].0 as usize, frame }));
    }

    fn crash(&mut self, number: usize) {
        self.ingesters[number].is_up = false;
        self.messages.retain(|message| !matches!(message, Message::Answer { to, .. } if *to == number));
        // A quorum of two survives the losses of one ingester.
        if number == 0 && self.random.random_bool(0.3) {
            self.ingesters[number].roll_back();
        }
    }

    fn ask_owners(&mut self, standby: usize, is_faulty: bool) {
        let round = self.ingesters[standby].tracker.round(self.now_ms);
        for frame in round.to_take_over {
            self.ingesters[standby].own(frame);
        }
        for (owner, question) in round.questions {
            let owner = owner.0 as usize;
            let mut under_way = self.messages.iter();
            if under_way
                .any(|sent| matches!(sent, Message::Answer { from, to, .. } if *from == owner && *to == standby))
            {
                continue;
            }
            let asked = &self.ingesters[owner];
            let answer = (asked.is_up && !is_faulty).then(|| asked.receipts.confirm(&question));
            self.messages.push(Message::Answer { from: owner, to: standby, question, answer });
        }
    }

    fn deliver(&mut self, is_faulty: bool) {
        if is_faulty && let Some(&late) = self.spares.keys().next() {
            self.call_spare(late);
        }
        if self.messages.is_empty() {
            return;
        }
        let next = self.random.random_range(0..self.messages.len());
        match self.messages.swap_remove(next) {
            Message::Push { to, frame } => self.store(to, frame, is_faulty),
            Message::HandOver { from, to, .. } if is_faulty || !self.ingesters[to].is_up => {
                self.ingesters[from].tracker.refused(replica(to), self.now_ms);
            }
            Message::HandOver { to, frames, .. } => frames.into_iter().for_each(|frame| self.ingesters[to].own(frame)),
            Message::Answer { from, to, answer: None, .. } => {
                self.ingesters[to].tracker.failed(replica(from), self.now_ms)
            }
            Message::Answer { from, to, question, answer: Some(answer) } => {
                let outcome = self.ingesters[to].tracker.answered(replica(from), &question, answer, self.now_ms);
                outcome.covered.iter().for_each(|covered| self.ingesters[to].cover(covered));
                if !outcome.to_hand_over.is_empty() {
                    self.messages.push(Message::HandOver { from: to, to: from, frames: outcome.to_hand_over });
                }
            }
        }
    }

    fn store(&mut self, number: usize, frame: Frame, is_faulty: bool) {
        let ingester = &mut self.ingesters[number];
        if !ingester.is_up || (is_faulty && self.random.random_bool(0.7)) {
            return self.call_spare(frame.id);
        }
        if is_faulty {
            ingester.push_at_stream_limit(frame);
            return self.call_spare(frame.id);
        }
        if self.variant != Variant::ReplicasByRing || self.ring.contains(&replica(number)) {
            ingester.push(frame, self.now_ms);
        }
        let acknowledgements = self.acknowledgements.entry(frame.id).or_default();
        *acknowledgements += 1;
        let quorum = if self.variant == Variant::OneCopy { 1 } else { 2 };
        if *acknowledgements == quorum {
            self.spares.remove(&frame.id);
            self.due.extend(frame.lines);
        }
    }

    fn read(&mut self, is_faulty: bool) -> Result<(), String> {
        let number = self.random.random_range(0..READS_MAX);
        let Some(read) = self.reads.get_mut(number) else {
            let order = self.shuffled();
            self.reads.push(Read::new(self.variant, self.due.clone(), order));
            return Ok(());
        };
        if !read.step(&self.ingesters, is_faulty) {
            return Ok(());
        }
        let read = self.reads.swap_remove(number);
        if !read.has_quorum(&self.ingesters) {
            return Ok(());
        }
        self.answers += 1;
        read.check(&self.bucket.oldest_view(&read.need()))?;
        read.check(&self.bucket.newest_view())
    }

    /// Ends the faults and flushes all ingesters.
    fn calm_down(&mut self) -> Result<(), String> {
        for ingester in self.ingesters.iter_mut().filter(|ingester| !ingester.is_up) {
            ingester.restart(self.now_ms);
        }
        for number in (0..self.ingesters.len()).cycle().take(self.ingesters.len() * CALM_ROUNDS) {
            self.ingesters[number].tracker.urge(self.now_ms);
            self.ask_owners(number, false);
            while !self.messages.is_empty() {
                self.deliver(false);
            }
            self.ingesters[number].freeze(usize::MAX);
            while self.ingesters[number].commit(&mut self.bucket) {}
        }
        if !self.ingesters.iter().all(|ingester| ingester.tracker.is_empty()) {
            return Err("a standby waits for ever".to_owned());
        }
        let flushed = distinct_lines(&self.bucket.newest_view());
        let lost = self.due.iter().find(|line| flushed.binary_search(line).is_err());
        lost.map_or(Ok(()), |line| Err(format!("line {line} is never flushed")))
    }
}
