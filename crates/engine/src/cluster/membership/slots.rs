//! Formats lists of slots in messages for the operator.

use std::fmt;

/// Written as `slot 1`, `slots 0 and 2` or `slots 0, 1 and 2`.
pub struct Slots<'a>(pub &'a [u8]);

impl fmt::Display for Slots<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            [] => f.write_str("no slot"),
            [slot] => write!(f, "slot {slot}"),
            [others @ .., last] => {
                let others: Vec<_> = others.iter().map(u8::to_string).collect();
                write!(f, "slots {} and {last}", others.join(", "))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_written_as_in_a_sentence() {
        let texts = [&[1][..], &[0, 2], &[0, 1, 4]].map(|slots| Slots(slots).to_string());
        assert_eq!(texts, ["slot 1", "slots 0 and 2", "slots 0, 1 and 4"]);
    }
}
