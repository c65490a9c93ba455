//! The choice of a querier for a task. Pure.

/// A querier that takes tasks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate<'a> {
    pub(crate) number: u64,
    pub(crate) name: &'a str,
    pub(crate) free_slots: u32,
    /// `None` for an older version.
    pub(crate) is_well: Option<bool>,
}

/// Returns the number of the querier for a task that has failed at the `avoided` ones. `None` if the task must wait.
///
/// A querier that fails fast is always free, so a task waits for a busy querier rather than go to a bad one.
pub(crate) fn choose(mut candidates: Vec<Candidate<'_>>, avoided: &[String]) -> Option<u64> {
    if candidates.iter().any(|candidate| candidate.is_well == Some(true)) {
        candidates.retain(|candidate| candidate.is_well != Some(false));
    }
    // If it has failed everywhere, the querier of the oldest failure remains.
    for name in avoided.iter().rev() {
        if candidates.iter().any(|candidate| candidate.name != name) {
            candidates.retain(|candidate| candidate.name != name);
        }
    }
    let freest = candidates.into_iter().max_by_key(|candidate| candidate.free_slots)?;
    (freest.free_slots > 0).then_some(freest.number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_go_to_well_queriers_at_which_they_have_not_failed() {
        let (well, sick, older) = (Some(true), Some(false), None);
        // The health and free slots of the queriers a and b, those to avoid, and the chosen one.
        for (queriers, avoided, expect) in [
            ([(well, 2), (well, 1)], "", Some("a")),
            ([(sick, 2), (well, 1)], "", Some("b")),
            ([(sick, 2), (well, 0)], "", None),
            ([(sick, 2), (sick, 1)], "", Some("a")),
            ([(sick, 2), (older, 1)], "", Some("a")),
            ([(older, 2), (well, 1)], "", Some("a")),
            ([(well, 2), (well, 1)], "a", Some("b")),
            ([(well, 2), (well, 0)], "a", None),
            ([(sick, 2), (sick, 1)], "a", Some("b")),
            ([(sick, 2), (older, 1)], "a", Some("b")),
            ([(well, 1), (sick, 2)], "a", Some("a")),
            ([(well, 1), (well, 2)], "ab", Some("a")),
            ([(well, 2), (well, 1)], "aba", Some("b")),
        ] {
            let names = ["a", "b"];
            let candidates = (0..).zip(names).zip(queriers);
            let candidates = candidates.map(|((number, name), (is_well, free_slots))| Candidate {
                number,
                name,
                free_slots,
                is_well,
            });
            let failed: Vec<String> = avoided.chars().map(String::from).collect();
            let chosen = choose(candidates.collect(), &failed).map(|number| names[number as usize]);
            assert_eq!(chosen, expect, "{queriers:?} {avoided}");
        }
    }
}
