//! Times are minutes. `+5` is the message that the alert fires since minute 5, and `-5` that this incident has ended.

use super::*;

const MINUTE: i64 = 60 * 1_000_000_000;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The evaluation of this minute makes the alert fire, or ends it.
    Fire,
    End,
    /// The state is reported again, as for each resend to Alertmanager.
    Resend,
    Mute(bool),
    Accept,
    Refuse,
    /// The outbox is lost, as in a backup.
    Lose,
}
use Step::*;

#[derive(Clone, Default)]
struct Driver {
    outbox: Outbox,
    start: i64,
    is_firing: bool,
    is_muted: bool,
    heard: Vec<String>,
}

impl Driver {
    fn step(&mut self, minute: i64, step: Step) {
        let (now, labels) = (minute * MINUTE, Labels::from_pairs([("alertname", "A")]));
        let waiting = Vec::from_iter(self.outbox.waiting().cloned());
        match step {
            Fire => (self.start, self.is_firing) = (now, true),
            End => self.is_firing = false,
            Resend => {}
            Mute(is_muted) => self.is_muted = is_muted,
            Accept => {
                for message in &waiting {
                    let sign = if message.is_firing() { '+' } else { '-' };
                    self.heard.push(format!("{sign}{}", message.notification.starts_at / MINUTE));
                    self.outbox.accept(message, now);
                }
            }
            Refuse => waiting.iter().for_each(|message| self.outbox.remove(message, now + 2 * MINUTE, now)),
            Lose => self.outbox = Outbox::default(),
        }
        if self.start > 0 && matches!(step, Fire | End | Resend | Mute(_)) {
            let ends_at = if self.is_firing { i64::MAX } else { now };
            let notification =
                Notification { labels: labels.clone(), annotations: BTreeMap::new(), starts_at: self.start, ends_at };
            let is_change = matches!(step, Fire | End);
            let report = Report { notification, time: now, is_change, is_muted: self.is_muted };
            self.outbox.add(report, now, |notification| Some((notification, String::new())));
            self.outbox.expire(self.is_firing.then_some(&labels).into_iter(), now);
        }
    }
}

#[test]
fn a_webhook_hears_each_change_once() {
    for (steps, expect) in [
        (&[(1, Fire), (2, Resend), (3, End), (4, Resend), (5, Fire)][..], "+1 -1 +5"),
        (&[(1, Fire), (1, Accept), (240, Resend), (240, Accept), (241, Resend), (242, Resend)], "+1 +1"),
        (&[(1, Fire), (2, End), (2, Accept), (1, Fire), (2, End)], "+1 -1"),
        // Refusals.
        (&[(1, Fire), (1, Refuse), (2, Resend)], ""),
        (&[(1, Fire), (1, Refuse), (3, Resend), (3, Accept), (4, End), (4, Refuse), (6, Resend)], "+1 -1"),
        // A missing record.
        (&[(1, Fire), (2, End), (2, Accept), (3, Lose), (4, Resend)], "+1 -1"),
        (&[(1, Fire), (1, Accept), (2, Lose), (3, End)], "+1 -1"),
        // Mutes.
        (&[(1, Mute(true)), (2, Fire), (99, Resend), (100, End), (101, Mute(false)), (102, Resend)], ""),
        (&[(1, Mute(true)), (2, Fire), (3, Mute(false)), (4, Resend), (5, End)], "+2 -2"),
        (&[(1, Fire), (1, Accept), (2, Mute(true)), (999, Resend), (1000, End), (1001, Fire), (1002, End)], "+1 -1"),
        (&[(1, Fire), (1, Accept), (2, Mute(true)), (3, Resend), (4, Mute(false)), (5, Resend)], "+1 +1"),
        (&[(1, Fire), (2, End), (2, Refuse), (3, Mute(true)), (4, Fire), (5, End)], ""),
        // A clock that was far ahead.
        (&[(9000, Fire), (9000, Accept), (2, End), (3, Fire), (4, Resend)], "+9000 -9000 +3"),
    ] {
        let mut driver = Driver::default();
        for &(minute, step) in steps {
            driver.step(minute, step);
        }
        driver.step(steps[steps.len() - 1].0, Accept);
        assert_eq!(driver.heard.join(" "), expect, "{steps:?}");
    }
}

/// Records expire in between, and the older copy is merged in either direction.
#[test]
fn no_older_copy_changes_what_the_webhook_hears() {
    for seed in 0..skald_effort::cases(200_u64) {
        let mut rolls = (0_u64..).map(|roll| xxh3_64([seed, roll].map(u64::to_le_bytes).as_flattened()) as usize);
        let mut roll = |count: usize| rolls.next().unwrap() % count;
        let (mut alone, mut merging, mut copies, mut minute) = (Driver::default(), Driver::default(), Vec::new(), 0);
        for _ in 0..60 {
            minute += [1, 1, 20, 300][roll(4)];
            let change = if alone.is_firing { End } else { Fire };
            let step = [change, change, Resend, Resend, Accept, Accept, Refuse, Mute(!alone.is_muted)][roll(8)];
            alone.step(minute, step);
            merging.step(minute, step);
            copies.push(merging.outbox.clone());
            let mut older = copies[roll(copies.len())].clone();
            if roll(2) == 0 {
                std::mem::swap(&mut older, &mut merging.outbox);
            }
            merging.outbox.merge(&older, minute * MINUTE);
            assert_eq!(merging.heard, alone.heard, "seed {seed}, minute {minute}");
        }
    }
}
