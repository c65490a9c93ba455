//! Policy for returning freed memory to the system near the limit.
//!
//! Freed memory counts against the budget until it is returned. Queries and pushes reserve memory between two samples,
//! so it must be returned before the budget is short. Otherwise they would be refused although there is room.

/// Margin for reservations between two samples. Freed memory is returned this far before the budget is short.
const NEAR_BYTES: u64 = 32 << 20;

/// Level of memory pressure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pressure {
    #[default]
    Low,
    Near,
    Short,
}

impl Pressure {
    /// Returns the pressure in a process of `resident` bytes. `is_short_with` tells whether a size is too large.
    pub(super) fn of(resident: Option<u64>, is_short_with: impl Fn(u64) -> bool) -> Self {
        match resident {
            Some(bytes) if is_short_with(bytes) => Self::Short,
            Some(bytes) if is_short_with(bytes + NEAR_BYTES) => Self::Near,
            _ => Self::Low,
        }
    }
}

/// Kind of trim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trim {
    All,
    /// A trim only if much was freed, which is cheap to find out.
    IfGrown,
}

/// Schedule of trims under pressure, based on the previous sample.
#[derive(Debug, Default)]
pub(super) struct PressurePolicy {
    previous: Pressure,
    has_trimmed: bool,
}

impl PressurePolicy {
    /// Returns how to trim: fully when the pressure rises, and cheaply at every second sample while it lasts. Must be
    /// called with every sample.
    pub(super) fn trim_at(&mut self, pressure: Pressure) -> Option<Trim> {
        let trim = if pressure > self.previous {
            Some(Trim::All)
        } else {
            (pressure > Pressure::Low && !self.has_trimmed).then_some(Trim::IfGrown)
        };
        *self = Self { previous: pressure, has_trimmed: trim.is_some() };
        trim
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Pressure::{Low, Near, Short},
        Trim::{All, IfGrown},
        *,
    };

    #[test]
    fn pressure_begins_before_the_budget_is_short() {
        let of = |resident: Option<u64>| Pressure::of(resident.map(|size| size << 20), |bytes| bytes > 140 << 20);
        assert_eq!([None, Some(108), Some(109), Some(140), Some(141)].map(of), [Low, Low, Near, Near, Short]);
    }

    #[test]
    fn each_rise_returns_all_freed_memory() {
        let samples = [
            (Low, None),
            (Near, Some(All)),
            (Near, None),
            (Near, Some(IfGrown)),
            (Short, Some(All)),
            (Short, None),
            (Short, Some(IfGrown)),
            (Near, None),
            (Near, Some(IfGrown)),
            (Low, None),
            (Low, None),
            (Short, Some(All)),
        ];
        let mut policy = PressurePolicy::default();
        assert_eq!(samples.map(|(pressure, _)| (pressure, policy.trim_at(pressure))), samples);
    }
}
