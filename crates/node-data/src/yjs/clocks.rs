//! Sets of clocks. Yjs numbers all that a client inserts, and names it by client and clock.

/// One character, element or value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id {
    pub(crate) client: u64,
    pub(crate) clock: u64,
}

/// Clocks of one client that follow each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stretch {
    pub(crate) first: Id,
    /// The clock behind it.
    pub(crate) end: u64,
}

/// Once it is [settled](Clocks::settle): in order, and apart from each other.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Clocks(pub(crate) Vec<Stretch>);

impl Id {
    pub(crate) fn at(self, clock: u64) -> Id {
        Id { clock, ..self }
    }
}

impl Clocks {
    pub(crate) fn of(stretches: impl IntoIterator<Item = Stretch>) -> Clocks {
        let mut clocks = Clocks::default();
        stretches.into_iter().for_each(|one| clocks.add(one));
        clocks.settle();
        clocks
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, new: Stretch) {
        match self.0.last_mut() {
            Some(last) if (last.first..=last.first.at(last.end)).contains(&new.first) => {
                last.end = last.end.max(new.end);
            }
            _ => self.0.push(new),
        }
    }

    pub(crate) fn settle(&mut self) {
        if self.0.len() > 1 {
            let mut all = std::mem::take(&mut self.0);
            all.sort_unstable();
            all.into_iter().for_each(|one| self.add(one));
        }
    }

    /// Whether it has an id, and the next clock of that client for which the answer is the other one.
    pub(crate) fn find(&self, id: Id) -> (bool, u64) {
        let next = self.0.partition_point(|one| one.first.at(one.end) <= id);
        match self.0.get(next).filter(|one| one.first.client == id.client) {
            Some(one) if one.first <= id => (true, one.end),
            Some(one) => (false, one.first.clock),
            None => (false, u64::MAX),
        }
    }

    pub(crate) fn covers(&self, other: &Clocks) -> bool {
        let has = |one: &Stretch| matches!(self.find(one.first), (true, end) if end >= one.end);
        other.0.iter().all(has)
    }

    /// Its clocks that the other one lacks.
    pub(crate) fn without(&self, other: &Clocks) -> Clocks {
        let mut left = Clocks::default();
        for &Stretch { mut first, end } in &self.0 {
            while first.clock < end {
                let (has, change) = other.find(first);
                let end = end.min(change);
                if !has {
                    left.add(Stretch { first, end });
                }
                first.clock = end;
            }
        }
        left
    }
}
