//! Single situations, mostly those in which a ruler cannot match one that never fails. Times are seconds since
//! [`START`], and groups are evaluated every 10 seconds.

use std::{collections::BTreeMap, time::Duration};

use super::*;
use crate::{AlertSample, SavedAlerts};

pub(super) const S: i64 = 1_000_000_000;
pub(super) const START: i64 = 1_000_000 * S;

const RULE: &str = "{alert: A, expr: 'vector(1)', for: 30s}";

pub(super) fn group(rules: &str) -> Arc<RuleGroup> {
    Arc::new(RuleGroup::parse(&format!("{{name: g, limit: 2, rules: [{rules}]}}")).unwrap())
}

fn found(count: usize) -> RuleResult {
    let labels = (0..count).map(|n| Labels::from_pairs([("n", n.to_string())]));
    RuleResult::Alerts(labels.map(|labels| AlertSample { labels, annotations: BTreeMap::new(), value: 1.0 }).collect())
}

fn unavailable() -> RuleResult {
    RuleResult::Unavailable("down".to_owned())
}

fn second(time: i64) -> i64 {
    (time - START) / S
}

/// Drives a history and records its output.
struct Driver {
    history: History,
    now: i64,
    /// Seconds that a query of the first rule takes.
    latency: i64,
    running: Vec<(i64, Evaluation)>,
    recorded: Vec<i64>,
    /// The second of each notification, and whether it says firing.
    sent: Vec<(i64, bool)>,
    missed: u64,
    /// The start of the ingesters, and the second from which they are ready.
    ingesters: Option<(i64, i64)>,
}

impl Driver {
    /// A ruler whose read of the saved states hangs.
    fn waiting(rules: &str, at: i64, origin: Origin) -> Self {
        let now = START + at * S;
        let schedule = Schedule::new(Duration::from_secs(10), Duration::ZERO, "g");
        let mut history =
            History::new(group(rules), schedule, Timing { resend: 60 * S, failover: 60 * S }, origin, now);
        assert!(history.poll(now).restore);
        let (running, recorded, sent) = Default::default();
        Self { history, now, latency: 0, running, recorded, sent, missed: 0, ingesters: Some((-1000, -1000)) }
    }

    fn restored(rules: &str, at: i64, saved: &GroupState) -> Self {
        let mut driver = Self::waiting(rules, at, Origin::Existing);
        driver.history.merge_saved(saved, driver.now);
        driver.history.restored(true, driver.now);
        driver
    }

    /// A ruler at second 50, whose alerts have been active since 0.
    fn firing(rules: &str) -> Self {
        Self::restored(rules, 0, &GroupState::default()).until(50, |_, _| found(1))
    }

    /// Runs up to and including second `end`. `query` gets the rule and the evaluation time.
    fn until(mut self, end: i64, query: impl Fn(usize, i64) -> RuleResult) -> Self {
        while second(self.now) <= end {
            self.history.set_ingesters(self.ingesters.map(|(since, ready)| Ingesters {
                since: START + since * S,
                seen: self.now,
                are_ready: ready <= second(self.now),
            }));
            let actions = self.history.poll(self.now);
            self.missed += actions.missed;
            self.sent.extend(actions.notifications.iter().map(|(_, sent)| (second(self.now), sent.ends_at > self.now)));
            for evaluation in actions.evaluations {
                self.running.push((self.now + if evaluation.rule == 0 { self.latency * S } else { 0 }, evaluation));
            }
            let Some(done) = self.running.iter().position(|(at, _)| *at <= self.now) else {
                self.now += S;
                continue;
            };
            let (_, evaluation) = self.running.remove(done);
            let result = query(evaluation.rule, second(evaluation.time));
            if let Ok(Some(_)) = self.history.finish(evaluation, result, self.now) {
                self.recorded.push(second(evaluation.time));
            }
        }
        self
    }

    fn state(&self) -> GroupState {
        self.history.state(self.now)
    }

    /// The state and start of each rule's first alert.
    fn alerts(&self) -> String {
        let alerts = (0..self.history.live.len()).map(|rule| self.history.progress(rule).alerts.iter().next());
        let alerts = alerts.flatten().map(|alert| format!("{:?} {}", alert.state, second(alert.active_at)));
        alerts.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn rules_are_known_by_name_and_labels() {
    let state = Driver::firing(RULE).state();
    for (edited, expect) in [
        ("{alert: A, expr: 'vector(2)', for: 1h, annotations: {a: b}}", "Firing 0"),
        ("{alert: B, expr: 'vector(1)', for: 30s}", "Pending 60"),
        ("{alert: A, expr: 'vector(1)', for: 30s, labels: {a: b}}", "Pending 60"),
        ("{alert: A, expr: 'vector(2)', for: 30s}, {alert: A, expr: 'vector(1)'}", "Pending 60, Firing 0"),
        ("{alert: A, expr: 'vector(2)'}, {alert: A, expr: 'vector(3)', for: 30s}", "Firing 0, Pending 60"),
    ] {
        for saved in [state.clone(), SavedAlerts::of(&state).into_state(&group(edited), 10 * S)] {
            assert_eq!(Driver::restored(edited, 60, &saved).until(60, |_, _| found(1)).alerts(), expect, "{edited}");
        }
    }
}

#[test]
fn a_rule_that_returns_soon_keeps_its_alerts() {
    let without = Driver::restored("", 60, &Driver::firing(RULE).state()).until(100, |_, _| found(1));
    assert_eq!(without.sent, []);
    for (back, expect) in [(120, "Firing 0"), (400, "Pending 400")] {
        assert_eq!(Driver::restored(RULE, back, &without.state()).until(back, |_, _| found(1)).alerts(), expect);
    }
}

#[test]
fn alerts_are_resent_while_evaluations_fail_or_hang() {
    let over_limit = found(3);
    for (result, latency) in
        [(unavailable(), 0), (RuleResult::Rejected(String::new()), 0), (over_limit, 0), (found(0), 999)]
    {
        let driver = Driver { latency, ..Driver::firing(RULE) }.until(220, |_, _| result.clone());
        assert_eq!(driver.sent, [30, 90, 150, 210].map(|at| (at, true)), "{result:?}");
        assert_eq!(driver.alerts(), "Firing 0");
    }
}

#[test]
fn a_long_absence_is_counted_once_and_keeps_alerts() {
    let rules = format!("{RULE}, {{alert: B, expr: 'vector(1)'}}");
    let driver = Driver::restored(&rules, 10_000, &Driver::firing(&rules).state()).until(10_000, |_, _| found(1));
    assert_eq!(driver.recorded.len(), 2 * 61);
    assert_eq!(driver.missed, 995 - 61);
    assert_eq!(driver.alerts(), "Firing 0, Firing 0");
}

#[test]
fn a_catch_up_pages_for_a_missed_incident_but_not_for_an_old_one() {
    let state = Driver::firing(RULE).state();
    for (incident, expect) in
        [(0..0, &[(300, false)][..]), (100..200, &[(300, true), (305, false)]), (100..999, &[(300, true)])]
    {
        let driver = Driver::restored(RULE, 300, &state).until(320, |_, time| found(incident.contains(&time).into()));
        assert_eq!(driver.sent, expect, "{incident:?}");
    }
}

#[test]
fn a_time_that_always_fails_is_skipped() {
    let driver = Driver::firing(RULE).until(80, |_, time| if time == 60 { unavailable() } else { found(1) });
    assert_eq!(driver.recorded[5..], [50, 70, 80]);
    assert_eq!(driver.missed, 1);
}

#[test]
fn a_slow_rule_stays_near_the_present() {
    let driver = Driver { latency: 25, ..Driver::firing(RULE) }.until(500, |_, time| found((time < 400).into()));
    let last = *driver.recorded.last().unwrap();
    assert!(last >= 450, "{last}");
    assert_eq!(driver.recorded.len() as i64 + driver.missed as i64, last / 10 + 1);
    assert!(!driver.sent.last().unwrap().1);
}

#[test]
fn a_rule_that_hangs_delays_no_other() {
    let driver = Driver::restored(&format!("{{alert: B, expr: 'vector(1)'}}, {RULE}"), 0, &GroupState::default());
    assert_eq!(Driver { latency: 999, ..driver }.until(40, |_, _| found(1)).sent, [(30, true)]);
}

#[test]
fn one_rule_does_not_resolve_the_same_alert_of_another() {
    let driver = Driver::firing(&format!("{RULE}, {RULE}")).until(200, |rule, _| found(rule));
    assert_eq!(driver.alerts(), "Resolved 0, Firing 0");
    assert!(driver.sent.iter().all(|(_, is_firing)| *is_firing));
}

#[test]
fn an_unreadable_state_is_rebuilt_and_merged_when_it_arrives() {
    let mut driver = Driver::waiting(RULE, 100, Origin::Existing).until(110, |_, _| found(1));
    assert_eq!(driver.sent, [(102, true)]);
    assert_eq!(driver.recorded, [100, 110]);
    driver.history.merge_saved(&Driver::firing(RULE).state(), driver.now);
    let driver = driver.until(120, |_, _| found(1));
    assert_eq!(driver.alerts(), "Firing 0");
    assert_eq!(driver.recorded, [100, 110, 120]);
    assert_eq!(driver.missed, 4);
}

#[test]
fn without_a_state_the_origin_decides_where_to_begin() {
    for (origin, first, expect) in
        [(Origin::Created, 100, "Pending 100"), (Origin::Orphaned(START + 75 * S), 80, "Firing 50")]
    {
        let driver = Driver::waiting(RULE, 100, origin).until(105, |_, _| found(1));
        assert_eq!(driver.recorded[0], first);
        assert_eq!(driver.alerts(), expect);
    }
}

#[test]
fn an_older_state_does_not_revive_an_alert_that_ended() {
    let mut driver = Driver::firing(RULE).until(70, |_, time| found((time != 60).into()));
    driver.history.merge_saved(&Driver::firing(RULE).state(), driver.now);
    assert_eq!(driver.alerts(), "Pending 70");
}

#[test]
fn a_wrong_clock_or_another_interval_goes_on_at_the_present() {
    for (evaluated, interval) in [(START + 9000 * S, 10 * S), (START, 3600 * S)] {
        let mut state = Driver::firing(RULE).state();
        state.rules[0].progress.evaluated = evaluated;
        state.rules[0].progress.interval = interval;
        let driver = Driver::restored(RULE, 2000, &state).until(2010, |_, _| found(1));
        assert_eq!(driver.recorded, [2000, 2010]);
        assert_eq!(driver.missed, 0);
    }
}

#[test]
fn a_new_rule_begins_at_its_next_evaluation_time() {
    let rules = format!("{{alert: New, expr: 'vector(1)'}}, {RULE}");
    let (fresh, old) = (GroupState::default(), Driver::firing(RULE).state());
    // The saved alerts do not say which rules the group had.
    let mut backup = SavedAlerts::of(&old).into_state(&group(&rules), 10 * S);
    backup.reset_rules_missing_in(&old);
    for origin in [Origin::Created, Origin::Existing, Origin::Orphaned(START + 60 * S)] {
        for (saved, at) in [&fresh, &old, &backup].into_iter().flat_map(|saved| (91..=100).map(move |at| (saved, at))) {
            for (offset, expect) in [(0, "Firing 100"), (20, "Firing 120")] {
                let mut driver = Driver::waiting(&rules, at, origin);
                driver.history = driver.history.with_query_offset(offset * S);
                driver.history.merge_saved(saved, driver.now);
                driver.history.restored(true, driver.now);
                let alerts = driver.until(120, |_, _| found(1)).alerts();
                assert!(alerts.starts_with(expect), "{origin:?} at {at}: {alerts}");
            }
        }
    }
}

#[test]
fn the_next_ruler_begins_at_the_same_time_though_no_evaluation_was_saved() {
    let early = Driver::restored(RULE, 3, &GroupState::default()).state();
    let late = Driver::restored(RULE, 23, &GroupState::default()).state();
    for saved in [early.merged(&late, START + 90 * S, 0), late.merged(&early, START + 90 * S, 0), early] {
        assert_eq!(Driver::restored(RULE, 95, &saved).until(95, |_, _| found(1)).alerts(), "Firing 10");
    }
}

#[test]
fn evaluations_wait_as_long_as_all_ingesters_were_down_and_skip_no_time() {
    // All stops at second 50. (start of the ingesters, their readiness, start of the ruler, end of the wait)
    for (since, ready, back, resumed) in [
        (-1000, -1000, 150, 150),
        (40, 40, 150, 150),
        (150, 150, 150, 250),
        (150, 170, 150, 288),
        (600, 600, 600, 900),
        (60, 60, 600, 600),
        (150, 9999, 150, 750),
    ] {
        let restart =
            |at, state: &GroupState| Driver { ingesters: Some((since, ready)), ..Driver::restored(RULE, at, state) };
        let waiting = restart(back, &Driver::firing(RULE).state()).until(resumed - 1, |_, _| found(0));
        assert_eq!(waiting.recorded, [], "{since} {ready} {back}");
        assert!(waiting.sent.iter().all(|(_, is_firing)| *is_firing));
        assert!(waiting.sent.len() as i64 >= (resumed - back) / 60, "Alertmanager would let the alert expire");
        // Another ruler takes over the rest of the wait.
        let next = restart(resumed - 1, &waiting.state()).until(resumed - 1, |_, _| found(1));
        assert_eq!(next.recorded.is_empty(), resumed > back, "{since} {ready} {back}");
        let done = next.until(resumed, |_, _| found(1));
        assert_eq!(done.recorded, Vec::from_iter((60..=resumed).step_by(10)), "{since} {ready} {back}");
        assert_eq!(done.alerts(), "Firing 0");
    }
}

#[test]
fn a_ruler_that_outlives_all_ingesters_waits_too() {
    let down = Driver { ingesters: None, ..Driver::firing(RULE) }.until(99, |_, _| unavailable());
    let back = Driver { ingesters: Some((100, 100)), ..down }.until(149, |_, _| found(0));
    assert_eq!(back.recorded.last(), Some(&50));
    assert_eq!(back.until(150, |_, _| found(1)).recorded, Vec::from_iter((0..=150).step_by(10)));
}

#[test]
fn an_edited_rule_has_found_nothing_of_its_earlier_version() {
    // The numbers of active alerts and of state changes, and whether there is a failure.
    let own = |driver: &Driver| {
        let own = driver.history.progress(0).found_by(&driver.history.group.rules[0]);
        (own.alerts.active().count(), own.log.changes.len(), own.log.failure.is_some())
    };
    let before = Driver::restored(RULE, 0, &GroupState::default()).until(40, |_, _| found(2));
    let before = before.until(50, |_, _| RuleResult::Rejected("hidden".to_owned()));
    assert_eq!(own(&before), (2, 2, true));
    assert_eq!(own(&Driver::restored(RULE, 60, &before.state())), (2, 2, true));
    let annotated = Driver::restored("{alert: A, expr: 'vector(1)', annotations: {a: b}}", 60, &before.state());
    assert_eq!(own(&annotated).0, 0);
    for (keep, count) in ["0s", "20s", "1h"].into_iter().flat_map(|keep| [(keep, 0), (keep, 1)]) {
        let edited = format!("{{alert: A, expr: 'vector(2)', keep_firing_for: {keep}}}");
        let driver = Driver::restored(&edited, 60, &before.state());
        assert_eq!(own(&driver), (0, 0, false));
        let mut driver = driver.until(60, |_, _| RuleResult::Rejected("own".to_owned()));
        assert_eq!((own(&driver), driver.alerts().as_str()), ((0, 0, true), "Firing 0"));
        for end in [70, 80, 120] {
            driver = driver.until(end, |_, _| found(count));
            assert_eq!(own(&driver), (count, 0, true), "{keep} {count} {end}");
        }
    }
}

#[test]
fn a_new_group_waits_for_the_outage_that_others_have_seen() {
    // All stops at second 50, and the ingesters start at 150. (start of the new group, its first evaluation)
    for (added, first) in [(150, 150), (151, 160), (245, 250)] {
        let stopped = Driver::firing(RULE).state();
        let other = Driver { ingesters: Some((150, 150)), ..Driver::restored(RULE, 150, &stopped) };
        let states = [other.until(added - 1, |_, _| found(1)).state(), GroupState::default()];
        let outages = GroupState::outages_of(states.iter(), START + added * S);
        let new = Driver { ingesters: Some((150, 150)), ..Driver::restored(RULE, added, &outages) };
        let new = new.until(249, |_, _| found(1));
        assert!(new.recorded.is_empty() && new.sent.is_empty(), "{added}");
        assert_eq!(new.until(250, |_, _| found(0)).recorded, Vec::from_iter((first..=250).step_by(10)), "{added}");
    }
}
