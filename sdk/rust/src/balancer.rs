//! Least-requests load balancing, with a circuit breaker for each node.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use deadpool_postgres::Pool;

use crate::client::lock;
use crate::health::{Condition, Connections, Health};

const FAILURES_TO_OPEN: u32 = 3;
const MAX_DOUBLINGS: u32 = 5;
const IDLE_LIMIT: Duration = Duration::from_secs(5);

/// The state of a node's circuit breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breaker {
    /// Admits every request.
    Closed,
    /// Admits none.
    Open,
    /// Admits one at a time.
    HalfOpen,
}

/// A known node.
#[derive(Clone, Debug)]
pub struct NodeStatus {
    /// `host:port`.
    pub address: String,
    /// Whether it gets requests.
    pub breaker: Breaker,
    /// Attempts that it has completed.
    pub requests: u64,
}

#[derive(Default)]
struct Node {
    seed: bool,
    serving: bool,
    pool: Option<Pool>,
    active: usize,
    requests: u64,
    last_pick: u64,
    failures: u32,
    open_until: Option<Instant>,
    health: Health,
}

impl Node {
    fn breaker(&self) -> Breaker {
        match self.open_until {
            None => Breaker::Closed,
            Some(until) if Instant::now() < until => Breaker::Open,
            Some(_) => Breaker::HalfOpen,
        }
    }

    fn admits(&self) -> bool {
        match self.breaker() {
            Breaker::Closed => true,
            Breaker::Open => false,
            Breaker::HalfOpen => self.active == 0,
        }
    }
}

pub(crate) struct Balancer {
    nodes: BTreeMap<String, Node>,
    cooldown: Duration,
    picks: u64,
    last_use: Instant,
}

impl Balancer {
    pub fn new(seeds: Vec<String>, cooldown: Duration) -> Self {
        let seed = || Node { seed: true, serving: true, ..Node::default() };
        let nodes = seeds.into_iter().map(|address| (address, seed())).collect();
        Self { nodes, cooldown, picks: 0, last_use: Instant::now() }
    }

    /// Whether a seed remains to be tried, should this advertised address fail.
    pub fn has_fallback(&self, address: &str, tried: &[String]) -> bool {
        let is_unproven = self.nodes.get(address).is_some_and(|node| !node.seed && node.requests == 0);
        is_unproven && self.nodes.iter().any(|(address, n)| n.seed && n.admits() && !tried.contains(address))
    }

    /// Reserves a serving node, or else a seed. Seeds come first once an address that never responded has failed.
    pub fn pick(&mut self, tried: &[String], open: impl Fn(&str, Connections) -> Pool) -> Option<(String, Pool)> {
        let is_silent = |address| self.nodes.get(address).is_some_and(|node| node.requests == 0);
        let prefers_seed = tried.iter().any(is_silent);
        let nearest = self.nodes.values().filter_map(|n| n.health.quickest).min().unwrap_or_default();
        let (address, node) = self
            .nodes
            .iter_mut()
            .filter(|(address, n)| (n.serving || n.seed) && n.admits() && !tried.contains(address))
            .min_by_key(|(_, n)| {
                let condition = n.health.condition.unwrap_or(Condition::Well);
                (condition, prefers_seed && !n.seed, !n.serving, n.health.is_far(nearest), n.active, n.last_pick)
            })?;
        self.picks += 1;
        node.last_pick = self.picks;
        node.active += 1;
        Some((address.clone(), node.pool.get_or_insert_with(|| open(address, node.health.connections.clone())).clone()))
    }

    /// Call before each call of the client. Returns the addresses whose health checks the caller must start.
    pub fn unwatched(&mut self) -> Vec<String> {
        self.last_use = Instant::now();
        let has_choice = self.nodes.len() > 1;
        let claim = |(address, n): (&String, &mut Node)| {
            (has_choice && !std::mem::replace(&mut n.health.watched, true)).then(|| address.clone())
        };
        self.nodes.iter_mut().filter_map(claim).collect()
    }

    /// Whether the node is silent or unavailable, and another is well.
    pub fn has_left(&self, address: &str) -> bool {
        self.nodes.get(address).is_some_and(|n| n.health.condition == Some(Condition::Unavailable))
            && self.nodes.values().any(|n| n.health.condition == Some(Condition::Well))
    }

    /// Records a health check, and returns whether the checks go on.
    pub fn note(&mut self, address: &str, condition: Option<Condition>, took: Duration) -> bool {
        let is_in_use = self.last_use.elapsed() < IDLE_LIMIT || self.nodes.values().any(|n| n.active > 0);
        let Some(node) = self.nodes.get_mut(address) else { return false };
        node.health.note(condition, took);
        node.health.watched = is_in_use;
        if self.has_left(address) {
            lock(&self.nodes[address].health.connections).drain(..).for_each(|task| task.abort());
        }
        is_in_use
    }

    /// Ends a reservation. `failed` is `None` if the call was cancelled.
    pub fn release(&mut self, address: &str, failed: Option<bool>) {
        let Some(node) = self.nodes.get_mut(address) else { return };
        node.active -= 1;
        match failed {
            Some(false) => {
                node.failures = 0;
                node.open_until = None;
                node.requests += 1;
            }
            Some(true) if node.breaker() != Breaker::Open => {
                node.pool = None;
                node.failures += 1;
                if let Some(doublings) = node.failures.checked_sub(FAILURES_TO_OPEN) {
                    node.open_until = Some(Instant::now() + self.cooldown * (1 << doublings.min(MAX_DOUBLINGS)));
                }
            }
            _ => {}
        }
    }

    /// Adopts the cluster's addresses and whether each serves.
    pub fn update(&mut self, members: HashMap<String, bool>) {
        self.nodes.retain(|address, node| {
            node.serving = false;
            node.seed || node.active > 0 || members.contains_key(address)
        });
        for (address, serving) in members {
            self.nodes.entry(address).or_default().serving = serving;
        }
    }

    pub fn status(&self) -> Vec<NodeStatus> {
        let status = |(address, node): (&String, &Node)| NodeStatus {
            address: address.clone(),
            breaker: node.breaker(),
            requests: node.requests,
        };
        self.nodes.iter().map(status).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use deadpool_postgres::Manager;

    #[test]
    fn a_seed_follows_the_first_silent_address() {
        let open = |_: &str, _| Pool::builder(Manager::new(Default::default(), tokio_postgres::NoTls)).build().unwrap();
        let mut balancer = Balancer::new(vec!["seed".into()], Duration::from_secs(1));
        balancer.update(["a", "b", "c"].map(|address| (address.into(), true)).into());
        let (first, _) = balancer.pick(&[], open).unwrap();
        assert!(balancer.has_fallback(&first, &[]));
        balancer.release(&first, Some(true));
        assert_eq!(balancer.pick(&[first], open).unwrap().0, "seed");
        assert!(!balancer.has_fallback("seed", &[]));
    }
}
