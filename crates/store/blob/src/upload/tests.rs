use std::cell::Cell;

use tokio::time::{Instant, sleep};

use super::*;

fn outcome(name: &str) -> Result<(), BlobError> {
    let key = String::new();
    match name {
        "taken" => Err(BlobError::AlreadyExists { key }),
        "unknown" => Err(possibly_own_write(key)),
        "refused" => Err(BlobError::Unavailable { key, reason: String::new() }),
        _ => Ok(()),
    }
}

#[tokio::test(start_paused = true)]
async fn outcome_reflects_both_attempts() {
    // Outcome and seconds: of the first request, of the second, of the write.
    for (first, second, (expect, seconds)) in [
        (("taken", 2), ("done", 0), ("taken", 2)),
        (("sending", 9), ("done", 0), ("done", 9)),
        (("unknown", 15), ("done", 1), ("done", 4)),
        (("unknown", 15), ("taken", 1), ("unknown", 4)),
        (("taken", 4), ("done", 9), ("unknown", 4)),
        (("done", 5), ("done", 5), ("done", 5)),
        (("done", 9), ("unknown", 1), ("done", 9)),
        (("taken", 9), ("refused", 1), ("unknown", 9)),
        (("refused", 9), ("unknown", 1), ("unknown", 9)),
        (("unknown", 15), ("refused", 1), ("unknown", 15)),
        (("refused", 5), ("refused", 1), ("refused", 5)),
    ] {
        let next = Cell::new(first);
        let attempt = |progress: Progress| {
            let (name, seconds) = next.replace(second);
            async move {
                for _ in 0..seconds {
                    sleep(Duration::from_secs(1)).await;
                    if name == "sending" {
                        progress.record();
                    }
                }
                outcome(name)
            }
        };
        let start = Instant::now();
        let got = hedged(&Pacer::default(), "k", HEDGE_AFTER, attempt).await;
        assert_eq!((got, start.elapsed().as_secs()), (outcome(expect), seconds), "{first:?}, {second:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_throttled_create_is_retried_for_seconds() {
    let throttled = || BlobError::Throttled { key: String::new(), reason: String::new() };
    let refused = || outcome("refused").unwrap_err();
    // The error, the seconds for which it lasts, and the result.
    for (error, seconds, expect) in
        [(throttled(), 4, Ok(())), (throttled(), 10, Err(throttled())), (refused(), 2, Err(refused()))]
    {
        let end = Instant::now() + Duration::from_secs(seconds);
        let attempt = || std::future::ready(if Instant::now() < end { Err(error.clone()) } else { Ok(()) });
        assert_eq!(retry(Mode::Create, attempt).await, expect, "{error} for {seconds} s");
    }
}
