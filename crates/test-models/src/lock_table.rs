//! A naive model of the lock table.

use std::time::Duration;
use ticketing_lock_core::{Command, Event, Instant, Owner, RefusedReason, TableLimits};

/// A request from its arrival until its grant ends.
#[derive(Clone, Debug)]
pub struct Request {
    pub owner: Owner,
    pub wait_seconds: u8,
    pub lease_seconds: u8,
    pub keys: Vec<Vec<u8>>,
    pub since: u64,
    /// 0 if it never queued.
    pub arrival: u64,
    /// 0 while it waits.
    pub token: u64,
    pub deadline: Instant,
    pub is_polled: bool,
    /// `None` until the first renewal.
    pub renewal_count: Option<u16>,
    /// Orders long holds with the same deadline: the number of the last renewal among all.
    pub renewal_number: u64,
    is_dropping: bool,
}

impl Request {
    /// Grants come first, then waiters by since and arrival.
    pub fn rank(&self) -> (bool, u64, u64) {
        (self.token == 0, self.since, self.arrival)
    }

    fn timer_class(&self) -> u16 {
        match (self.token, self.renewal_count) {
            (0, _) => 256 + u16::from(self.wait_seconds),
            (_, None) => self.lease_seconds.into(),
            (_, Some(_)) => 512 + u16::from(self.lease_seconds),
        }
    }

    /// The command that ends it, if its time is up now.
    pub fn end_command(&self) -> Command<'_> {
        let key = &self.keys[0];
        match (self.token, self.renewal_count) {
            (0, _) => Command::TimeOut { arrival: self.arrival },
            (token, None) => Command::Expire { token, key },
            (token, Some(renewal_count)) => Command::ExpireHold { token, key, renewal_count },
        }
    }

    fn begin_lease(&mut self, now: Instant) {
        // An eighth is added for the holder's clock.
        self.deadline = now.after(Duration::from_millis(1_125 * u64::from(self.lease_seconds)));
        self.is_polled = false;
    }
}

/// All requests in order of arrival. A request holds its keys as soon as no request of a lower
/// rank shares one of them; this rule is the whole model.
#[derive(Debug)]
pub struct Model {
    pub limits: TableLimits,
    pub token_last: u64,
    pub arrival_last: u64,
    pub clock: Instant,
    pub requests: Vec<Request>,
    pub events: Vec<Event>,
    renewal_last: u64,
}

impl Model {
    pub fn new(limits: TableLimits) -> Self {
        Self {
            limits,
            token_last: 0,
            arrival_last: 0,
            clock: Instant::from_nanos(0),
            requests: Vec::new(),
            events: Vec::new(),
            renewal_last: 0,
        }
    }

    pub fn apply(&mut self, command: Command<'_>, now: Instant) {
        self.clock = self.clock.max(now);
        match command {
            Command::Acquire { owner, wait_seconds, lease_seconds, keys, since } => {
                self.acquire(owner, wait_seconds, lease_seconds, keys, since);
            }
            Command::ClearWaiters => {
                let mut arrivals: Vec<_> = self.waiters().collect();
                arrivals.sort_by_key(|waiter| (waiter.wait_seconds, waiter.arrival));
                let arrivals = arrivals.iter().map(|waiter| waiter.arrival).collect();
                self.drop_waiters(arrivals);
            }
            Command::CloseSession { session } => {
                let is_match = |waiter: &&Request| waiter.owner.session == session;
                let arrivals = self.waiters().filter(is_match).map(|waiter| waiter.arrival);
                let arrivals = arrivals.collect();
                self.drop_waiters(arrivals);
            }
            Command::Configure { limits } => self.limits = limits,
            Command::Expire { token, key } => self.expire_at_count(token, key, None),
            Command::ExpireHold { token, key, renewal_count } => {
                self.expire_at_count(token, key, Some(renewal_count));
            }
            Command::RaiseTokenFloor { floor } => self.token_last = self.token_last.max(floor),
            Command::Reclaim { owner, token } => {
                let is_match = |grant: &Request| {
                    let is_owner = grant.owner == owner
                        || owner.request_id == 0 && grant.owner.session == owner.session;
                    grant.token == token && is_owner
                };
                if token > 0
                    && let Some(at) = self.requests.iter().position(is_match)
                {
                    self.remove(at);
                }
            }
            Command::Release { owner, token, keys } => self.release(owner, token, keys),
            Command::Renew { owner, token, key } => self.renew(owner, token, key),
            Command::TimeOut { arrival } => {
                if let Some(at) = self.position(arrival) {
                    self.time_out(at);
                }
            }
            Command::Withdraw { owner, target } => {
                self.withdraw(target);
                self.events.push(Event::Withdrawn { owner });
            }
        }
    }

    fn grant_of(&self, token: u64, key: &[u8]) -> Option<usize> {
        self.holder(key).filter(|grant| self.requests[*grant].token == token)
    }

    fn expire_at_count(&mut self, token: u64, key: &[u8], renewal_count: Option<u16>) {
        let grant = self.grant_of(token, key);
        if grant.is_some_and(|grant| self.requests[grant].renewal_count == renewal_count) {
            self.expire(token);
        }
    }

    fn renew(&mut self, owner: Owner, token: u64, key: &[u8]) {
        let Some(at) = self.grant_of(token, key) else {
            return self.events.push(Event::NotRenewed { owner });
        };
        self.renewal_last += 1;
        let grant = &mut self.requests[at];
        grant.renewal_count = Some(grant.renewal_count.unwrap_or(0).wrapping_add(1));
        grant.renewal_number = self.renewal_last;
        grant.begin_lease(self.clock);
        self.events.push(Event::Renewed { owner, token });
    }

    /// Ends waits in order of arrival, then grants in order of their tokens.
    fn withdraw(&mut self, target: Owner) {
        let of_target = |request: &Request| request.owner == target;
        let waits = |request: &Request| of_target(request) && request.token == 0;
        while let Some(at) = self.requests.iter().position(waits) {
            self.time_out(at);
        }
        while let Some(at) = (0..self.requests.len())
            .filter(|at| of_target(&self.requests[*at]))
            .min_by_key(|at| self.requests[*at].token)
        {
            self.remove(at);
        }
    }

    fn acquire(
        &mut self,
        owner: Owner,
        wait_seconds: u8,
        lease_seconds: u8,
        keys: &[&[u8]],
        since: u64,
    ) {
        if !well_formed(keys) || !(1..=250).contains(&lease_seconds) {
            self.events.push(Event::Refused { owner, reason: RefusedReason::Malformed });
            return;
        }
        let key_count = keys.len() as u8;
        let taken_count = keys.iter().filter(|key| self.members(key).next().is_some()).count();
        if taken_count > 0 && wait_seconds == 0 {
            self.events.push(Event::TimedOut { owner, key_count });
            return;
        }
        let is_queue_full = |key: &&&[u8]| {
            let waiters = self.members(key).filter(|member| member.token == 0).count();
            waiters > 0 && waiters >= self.limits.waiters_per_key_max as usize
                || waiters == 0
                    && self.holder(key).is_some()
                    && self.limits.waiters_per_key_max == 0
        };
        let new_count = keys.len() - taken_count;
        let keys_fit =
            new_count == 0 || self.key_count() + new_count <= self.limits.key_count_max as usize;
        if keys.iter().any(|key| is_queue_full(&key)) {
            self.events.push(Event::Refused { owner, reason: RefusedReason::Waiters });
            return;
        }
        if !keys_fit || self.token_last == u64::MAX {
            self.events.push(Event::Refused { owner, reason: RefusedReason::Capacity });
            return;
        }
        self.requests.push(Request {
            owner,
            wait_seconds,
            lease_seconds,
            keys: keys.iter().map(|key| key.to_vec()).collect(),
            since,
            arrival: self.arrival_last + 1,
            token: 0,
            deadline: self.clock.after_seconds(wait_seconds),
            is_polled: false,
            renewal_count: None,
            renewal_number: 0,
            is_dropping: false,
        });
        let at = self.requests.len() - 1;
        if self.is_grantable(at) {
            self.requests[at].arrival = 0;
            self.grant(at);
        } else {
            self.arrival_last += 1;
            self.events.push(Event::Queued { owner, arrival: self.arrival_last });
        }
    }

    fn release(&mut self, owner: Owner, token: u64, keys: &[&[u8]]) {
        if !well_formed(keys) {
            self.events.push(Event::Refused { owner, reason: RefusedReason::Malformed });
            return;
        }
        let held = keys
            .iter()
            .filter_map(|key| self.holder(key))
            .find(|grant| self.requests[*grant].token == token);
        match held {
            None => self.events.push(Event::NotHeld { owner }),
            Some(at) if self.requests[at].keys != keys => {
                self.events.push(Event::GroupMismatch { owner });
            }
            Some(at) => {
                self.events.push(Event::Released { owner });
                self.remove(at);
            }
        }
    }

    /// The next request that is due: by deadline, then by kind and length of its timer, then by
    /// age.
    pub fn due(&self) -> Option<usize> {
        let is_due = |at: &usize| {
            let request = &self.requests[*at];
            request.deadline <= self.clock && !request.is_polled
        };
        (0..self.requests.len()).filter(is_due).min_by_key(|at| {
            let request = &self.requests[*at];
            let number = if request.token > 0 { request.token } else { request.arrival };
            (request.deadline, request.timer_class(), request.renewal_number, number)
        })
    }

    pub fn end(&mut self, at: usize) {
        match self.requests[at].token {
            0 => self.time_out(at),
            token => self.expire(token),
        }
    }

    pub fn next_deadline(&self) -> Option<Instant> {
        let armed = self.requests.iter().filter(|request| !request.is_polled);
        armed.map(|request| request.deadline).min()
    }

    pub fn holder(&self, key: &[u8]) -> Option<usize> {
        let is_holder =
            |request: &Request| request.token > 0 && request.keys.iter().any(|own| own == key);
        self.requests.iter().position(is_holder)
    }

    pub fn key_count(&self) -> usize {
        let mut keys: Vec<_> = self.requests.iter().flat_map(|request| &request.keys).collect();
        keys.sort();
        keys.dedup();
        keys.len()
    }

    pub fn waiters(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(|request| request.token == 0)
    }

    fn members(&self, key: &[u8]) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(move |request| request.keys.iter().any(|own| own == key))
    }

    fn position(&self, arrival: u64) -> Option<usize> {
        let is_match = |request: &Request| request.token == 0 && request.arrival == arrival;
        self.requests.iter().position(is_match)
    }

    fn expire(&mut self, token: u64) {
        self.events.push(Event::Expired { token });
        let at = self.requests.iter().position(|request| request.token == token);
        self.remove(at.expect("a grant with this token"));
    }

    fn time_out(&mut self, at: usize) {
        let owner = self.requests[at].owner;
        let key_count = self.requests[at].keys.len() as u8;
        self.events.push(Event::TimedOut { owner, key_count });
        self.remove(at);
    }

    fn drop_waiters(&mut self, arrivals: Vec<u64>) {
        for request in &mut self.requests {
            request.is_dropping = request.token == 0 && arrivals.contains(&request.arrival);
        }
        for arrival in arrivals {
            let at = self.position(arrival).expect("a dropped waiter is never granted");
            self.events.push(Event::WaiterDropped { owner: self.requests[at].owner });
            self.remove(at);
        }
    }

    fn remove(&mut self, at: usize) {
        let gone = self.requests.remove(at);
        for key in gone.keys {
            let members =
                (0..self.requests.len()).filter(|at| self.requests[*at].keys.contains(&key));
            let Some(next) = members.min_by_key(|at| self.requests[*at].rank()) else { continue };
            if self.requests[next].token == 0
                && !self.requests[next].is_dropping
                && self.token_last < u64::MAX
                && self.is_grantable(next)
            {
                self.grant(next);
            }
        }
    }

    fn is_grantable(&self, at: usize) -> bool {
        let own = &self.requests[at];
        let shares = |other: &Request| other.keys.iter().any(|key| own.keys.contains(key));
        !self.requests.iter().any(|other| other.rank() < own.rank() && shares(other))
    }

    fn grant(&mut self, at: usize) {
        self.token_last += 1;
        let request = &mut self.requests[at];
        request.token = self.token_last;
        request.begin_lease(self.clock);
        self.events.push(Event::Granted {
            owner: request.owner,
            token: request.token,
            key_count: request.keys.len() as u8,
            lease_seconds: request.lease_seconds,
        });
    }
}

fn well_formed(keys: &[&[u8]]) -> bool {
    !keys.is_empty()
        && keys.len() <= 16
        && keys.iter().all(|key| !key.is_empty() && key.len() <= 128)
        && keys.windows(2).all(|pair| pair[0] < pair[1])
}
