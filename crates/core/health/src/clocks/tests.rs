//! One process, whose peers report every five seconds.

use proptest::{collection::vec, prelude::*};

use super::*;

const START: i64 = 1_800_000_000;
const OWN: Incarnation = Incarnation { started_ms: 1, random: 0 };

/// All times are in seconds.
#[derive(Default)]
struct Observer {
    clocks: Clocks,
    rings: Rings,
    second: i64,
    /// The error of its own clock.
    error: i64,
}

impl Observer {
    /// Gets a report of `peer` whose time is `offset` from the true one.
    fn receive(&mut self, peer: usize, offset: i64, state: State) {
        let report = Instance { state, ..Instance::new(HEALTH_RING, &peer.to_string(), "") };
        self.rings.update(HEALTH_RING, report, (START + self.second + offset) as u64 * 1000).unwrap();
    }

    fn now(&self) -> (i64, Duration) {
        ((START + self.second + self.error) * 1000, Duration::from_secs(self.second as u64))
    }

    fn compare(&mut self) -> Result<(), ClockFault> {
        let (now_ms, now) = self.now();
        self.clocks.compare(&self.rings, OWN, now_ms as u64, &Timing::new(Duration::from_secs(60)), now)
    }

    /// Returns the last result, after `rounds` reports of peers with these `errors`.
    fn run(&mut self, rounds: usize, errors: &[i64]) -> Result<(), ClockFault> {
        let mut result = Ok(());
        for _ in 0..rounds {
            self.second += 5;
            errors.iter().enumerate().for_each(|(peer, error)| self.receive(peer, *error, State::Active));
            result = self.compare();
        }
        result
    }

    fn spread(&self) -> (u64, u64) {
        let (now_ms, now) = self.now();
        let spread = self.clocks.spread(now_ms, now);
        (spread.behind.as_secs(), spread.ahead.as_secs())
    }
}

#[test]
fn a_clock_needs_two_thirds_of_the_processes() {
    // The errors of the own clock and of the peers', and the start of the cause.
    for case @ (error, peers, expect) in [
        (-720, &[][..], ""),
        (0, &[25, -25], ""),
        (0, &[0, 720], ""),
        (0, &[0, 0, 0, 720, -720], ""),
        (-720, &[0; 5], "its clock is 12m behind that of 5 other processes; check"),
        (-720, &[-720, 0, 1, 2, 3], "its clock is 12m behind that of 4 other processes; check"),
        (45, &[0, 0], "its clock is 45s ahead of that of 2 other processes; check"),
        (9 * 3600, &[0, 0], "its clock is 9h ahead of"),
        (-START, &[0, 0], "its clock is 20833d behind"),
        (-720, &[0], "its clock is 12m behind that of 1 other process, and no clear majority"),
        (0, &[-720], "its clock is 12m ahead of that of 1 other process, and no clear majority"),
        (0, &[0, 720, 720, 720], "its clock is 12m behind that of 3 other processes, and no clear majority"),
        (0, &[0, 0, 720, 720], "its clock is 12m behind that of 2 other processes, and no clear majority"),
        (0, &[360, 720], "its clock is 12m behind that of 1 other process, and no clear majority"),
    ] {
        let cause = Observer { error, ..Observer::default() }.run(4, peers).err().map(ClockFault::cause);
        let cause = cause.unwrap_or_default();
        assert!(cause.starts_with(expect) && cause.is_empty() == expect.is_empty(), "{case:?}: {cause}");
    }
}

#[test]
fn a_jump_and_its_repair_show_within_three_reports() {
    for error in [-720, 720] {
        let mut observer = Observer::default();
        assert_eq!(observer.run(10, &[0, 0]), Ok(()));
        observer.error = error;
        assert!(observer.run(3, &[0, 0]).is_err_and(|fault| fault.is_outvoted));
        observer.error = 0;
        assert_eq!(observer.run(3, &[0, 0]), Ok(()));
    }
}

#[test]
fn a_peer_that_has_left_or_is_silent_has_no_vote() {
    for (state, seconds) in [(State::Left, 0), (State::Active, 31)] {
        let mut observer = Observer::default();
        assert!(observer.run(4, &[720]).is_err());
        observer.receive(0, 720, state);
        observer.second += seconds;
        assert_eq!((observer.compare(), observer.spread()), (Ok(()), (0, 0)));
    }
}

#[test]
fn a_peer_that_another_has_forgotten_keeps_its_vote() {
    let mut observer = Observer::default();
    assert_eq!(observer.run(4, &[720, 0]), Ok(()));
    observer.rings.forget(HEALTH_RING, "1", 0);
    assert_eq!((observer.compare(), observer.run(1, &[720, 0])), (Ok(()), Ok(())));
}

#[test]
fn a_process_that_starts_with_a_fast_clock_and_forgets_its_peers_is_not_confirmed() {
    for peers in 1..6 {
        let mut observer = Observer { error: 720, ..Observer::default() };
        for peer in 0..peers {
            observer.receive(peer, 0, State::Active);
            observer.rings.forget(HEALTH_RING, &peer.to_string(), observer.now().0 as u64);
        }
        assert_eq!(observer.compare(), Ok(()), "one report is no proof");
        let (now_ms, now) = observer.now();
        assert!(!observer.clocks.is_confirmed(now_ms, now), "{peers} peers");
    }
}

#[test]
fn the_old_reports_of_crashed_processes_say_nothing() {
    let mut observer = Observer::default();
    (0..5).for_each(|peer| observer.receive(peer, -500, State::Active));
    for _ in 0..20 {
        assert_eq!((observer.run(1, &[]), observer.spread()), (Ok(()), (0, 0)));
    }
}

#[test]
fn a_clock_is_confirmed_by_two_thirds_of_the_first_reports_and_not_after_a_jump() {
    // The errors of the peers, the jump of the own clock after their reports, and the result.
    for case @ (peers, jump, expect) in [
        (&[][..], 720, true),
        (&[0, 720], 0, true),
        (&[20, -20], 0, true),
        (&[720], 0, false),
        (&[-720], 0, false),
        (&[0, 720, 720], 0, false),
        (&[0; 5], 720, false),
        (&[0; 5], -720, false),
        (&[720; 5], 720, true),
    ] {
        let mut observer = Observer::default();
        assert_eq!(observer.run(1, peers), Ok(()));
        observer.error = jump;
        let (now_ms, now) = observer.now();
        assert_eq!(observer.clocks.is_confirmed(now_ms, now), expect, "{case:?}");
    }
}

#[test]
fn the_spread_awaits_no_verdict() {
    let mut observer = Observer::default();
    assert_eq!((observer.run(1, &[720, -60, 0, 0, 0]), observer.spread()), (Ok(()), (0, 720)));
    assert_eq!((observer.run(1, &[720, -60, 0, 0, 0]), observer.spread()), (Ok(()), (60, 720)));
    assert_eq!((observer.run(1, &[20, -20, 0, 0, 0]), observer.spread()), (Ok(()), (0, 0)));
    observer.error = -720;
    assert_eq!(observer.spread(), (0, 740), "a jump of the own clock needs no report");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(skald_effort::cases(128)))]

    /// After a pause of the process or of gossip, the next report may be as old as the pause, and a usual delay more.
    #[test]
    fn right_clocks_never_disagree(steps in vec((prop_oneof![9 => 1..6i64, 1 => 6..900i64], vec((0..30i64, any::<bool>()), 3)), 1..60)) {
        let mut observer = Observer::default();
        for (pause, peers) in steps {
            observer.second += pause;
            for (peer, (delay, has_waited)) in peers.into_iter().enumerate() {
                observer.receive(peer, -delay - if has_waited { pause } else { 0 }, State::Active);
            }
            prop_assert_eq!((observer.compare(), observer.spread().1), (Ok(()), 0));
        }
    }

    #[test]
    fn only_a_minority_is_outvoted_and_some_process_tells(errors in vec(prop_oneof![3 => Just(0i64), 1 => Just(-720), 1 => Just(90)], 1..12)) {
        let mut faults = 0;
        for (own, &error) in errors.iter().enumerate() {
            let mut peers = errors.clone();
            peers.remove(own);
            let fault = Observer { error, ..Observer::default() }.run(4, &peers).err();
            let is_majority = |error: &i64| errors.iter().filter(|it| *it == error).count() * 3 >= errors.len() * 2;
            let expect = (!is_majority(&error)).then(|| errors.iter().any(is_majority));
            prop_assert_eq!(fault.map(|fault| fault.is_outvoted), expect);
            faults += usize::from(fault.is_some());
        }
        prop_assert_eq!(faults == 0, errors.iter().all(|error| *error == errors[0]));
    }
}
