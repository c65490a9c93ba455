//! The functions and operators of metric queries by name.

use super::CompareOp;

/// Defines an enum of operations along with their names in queries.
macro_rules! operations {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum $name { $($(#[$variant_doc])* $variant,)* }

        impl $name {
            /// All operations.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the name as written in a query.
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// Returns the operation with this name.
            pub fn from_name(name: &str) -> Option<Self> {
                match name { $($text => Some(Self::$variant),)* _ => None }
            }
        }
    };
}

operations! {
    /// Functions of the lines in a window.
    RangeOp {
        /// Number of lines.
        CountOverTime = "count_over_time",
        /// Lines (or unwrapped values) per second.
        Rate = "rate",
        /// Increase per second of a counter.
        RateCounter = "rate_counter",
        /// Bytes of lines.
        BytesOverTime = "bytes_over_time",
        /// Bytes of lines per second.
        BytesRate = "bytes_rate",
        /// Mean.
        AvgOverTime = "avg_over_time",
        /// Sum.
        SumOverTime = "sum_over_time",
        /// Smallest.
        MinOverTime = "min_over_time",
        /// Largest.
        MaxOverTime = "max_over_time",
        /// Population variance.
        StdvarOverTime = "stdvar_over_time",
        /// Population standard deviation.
        StddevOverTime = "stddev_over_time",
        /// Quantile.
        QuantileOverTime = "quantile_over_time",
        /// First in time.
        FirstOverTime = "first_over_time",
        /// Last in time.
        LastOverTime = "last_over_time",
        /// 1 if the window has no samples.
        AbsentOverTime = "absent_over_time",
        /// Estimated number of distinct values of a label.
        ApproxCountDistinct = "approx_count_distinct",
    }
}

operations! {
    /// Functions of the series at one instant.
    VectorOp {
        /// Sum.
        Sum = "sum",
        /// Mean.
        Avg = "avg",
        /// Smallest.
        Min = "min",
        /// Largest.
        Max = "max",
        /// Number of series.
        Count = "count",
        /// Population standard deviation.
        Stddev = "stddev",
        /// Population variance.
        Stdvar = "stdvar",
        /// The k largest.
        Topk = "topk",
        /// The k smallest.
        Bottomk = "bottomk",
        /// The k largest, approximately.
        ApproxTopk = "approx_topk",
        /// Ascending by value.
        Sort = "sort",
        /// Descending by value.
        SortDesc = "sort_desc",
    }
}

operations! {
    /// Binary operators.
    BinaryOp {
        /// Union.
        Or = "or",
        /// Intersection.
        And = "and",
        /// Difference.
        Unless = "unless",
        /// Equal.
        Eq = "==",
        /// Not equal.
        Ne = "!=",
        /// Less.
        Lt = "<",
        /// Less or equal.
        Lte = "<=",
        /// Greater.
        Gt = ">",
        /// Greater or equal.
        Gte = ">=",
        /// Plus.
        Add = "+",
        /// Minus.
        Sub = "-",
        /// Times.
        Mul = "*",
        /// Divided by.
        Div = "/",
        /// Remainder.
        Mod = "%",
        /// To the power of.
        Pow = "^",
    }
}

impl BinaryOp {
    /// Returns the precedence, from 1 for the loosest binding.
    pub(crate) fn precedence(self) -> u8 {
        match self {
            Self::Or => 1,
            Self::And | Self::Unless => 2,
            Self::Eq | Self::Ne | Self::Lt | Self::Lte | Self::Gt | Self::Gte => 3,
            Self::Add | Self::Sub => 4,
            Self::Mul | Self::Div | Self::Mod => 5,
            Self::Pow => 6,
        }
    }

    /// Returns whether this is `and`, `or` or `unless`.
    pub fn is_set(self) -> bool {
        matches!(self, Self::Or | Self::And | Self::Unless)
    }

    /// Returns the comparison, if this is one of `== != < <= > >=`.
    pub fn comparison(self) -> Option<CompareOp> {
        Some(match self {
            Self::Eq => CompareOp::Eq,
            Self::Ne => CompareOp::Ne,
            Self::Lt => CompareOp::Lt,
            Self::Lte => CompareOp::Lte,
            Self::Gt => CompareOp::Gt,
            Self::Gte => CompareOp::Gte,
            _ => return None,
        })
    }
}

impl BinaryOp {
    /// Computes `left op right` for two scalars. Comparisons return 1 or 0, and set operators return NaN.
    #[inline]
    pub fn apply(self, left: f64, right: f64) -> f64 {
        if let Some(comparison) = self.comparison() {
            return f64::from(u8::from(comparison.holds(&left, &right)));
        }
        match self {
            Self::Add => left + right,
            Self::Sub => left - right,
            Self::Mul => left * right,
            // Dividing by zero is NaN here, unlike in PromQL.
            Self::Div | Self::Mod if right == 0.0 => f64::NAN,
            Self::Div => left / right,
            Self::Mod => left % right,
            Self::Pow => left.powf(right),
            _ => f64::NAN,
        }
    }
}

impl RangeOp {
    /// Returns whether the result depends on the order of the samples.
    pub const fn orders_samples(self) -> bool {
        matches!(self, Self::FirstOverTime | Self::LastOverTime | Self::RateCounter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers() {
        use BinaryOp::*;
        let cases = [
            (Add, 1.0, 2.0, 3.0),
            (Mod, 7.0, 4.0, 3.0),
            (Mod, -7.0, 4.0, -3.0),
            (Pow, 2.0, 10.0, 1024.0),
            (Gt, 1.0, 2.0, 0.0),
            (Lte, 2.0, 2.0, 1.0),
        ];
        for (op, left, right, expect) in cases {
            assert_eq!(op.apply(left, right), expect, "{left} {} {right}", op.name());
        }
        assert!(Div.apply(1.0, 0.0).is_nan() && Mod.apply(1.0, 0.0).is_nan());
    }
}
