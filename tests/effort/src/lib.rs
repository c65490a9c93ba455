//! Scales the number of cases in randomized tests, and has their generator, [`Random`].
//!
//! `cargo xtask test --long` sets the variable [`LONG`] to 10. For one crate, run `SKALD_TEST_LONG=10 cargo test -p
//! <crate>`. Seeds count up from 0, so a long run starts with the cases of a short one. `cargo xtask release-check`
//! and `cargo xtask simulate` set [`FIRST_SEED`] to try others.

mod random;

use std::ops::Range;

pub use random::Random;

/// Environment variable with the multiplier, which defaults to 1.
pub const LONG: &str = "SKALD_TEST_LONG";

/// Environment variable with the first seed of simulations, which defaults to 0.
pub const FIRST_SEED: &str = "SKALD_TEST_SEED";

/// Returns as many seeds as [`cases`] gives, from [`FIRST_SEED`] on.
///
/// # Panics
/// If either variable is invalid.
pub fn seeds(ordinary: u64) -> Range<u64> {
    let given = std::env::var(FIRST_SEED).map_or(Ok(0), |text| text.parse::<u32>());
    let first = u64::from(given.unwrap_or_else(|error| panic!("{FIRST_SEED} must be a number: {error}")));
    first..first + cases(ordinary)
}

/// Returns `ordinary` multiplied by the value of [`LONG`].
///
/// # Panics
/// If the variable is not a positive number. Otherwise a long run could silently be a short one.
pub fn cases<N: TryFrom<u64> + Into<u64>>(ordinary: N) -> N {
    let factor = std::env::var(LONG).map_or(1, |text| parse(&text));
    let many = ordinary.into().saturating_mul(factor);
    N::try_from(many).ok().expect("the number of cases fits its type")
}

fn parse(text: &str) -> u64 {
    let factor = text.parse().ok().filter(|&factor| factor > 0);
    factor.unwrap_or_else(|| panic!("{LONG} is {text:?} and must be a positive number"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_positive_numbers_are_taken() {
        assert_eq!((parse("1"), parse("25")), (1, 25));
        for wrong in ["", "0", "-1", "yes"] {
            assert!(std::panic::catch_unwind(|| parse(wrong)).is_err(), "{wrong:?}");
        }
    }
}
