package latticedb

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	failuresToOpen = 3
	maxDoublings   = 5
)

// Breaker is the state of a node's circuit breaker.
type Breaker string

// An open breaker admits no request, and a half-open one admits one at a time.
const (
	Closed   Breaker = "closed"
	Open     Breaker = "open"
	HalfOpen Breaker = "half-open"
)

// NodeStatus describes a known node.
type NodeStatus struct {
	Address string
	Breaker Breaker
	// Requests counts the attempts that the node has completed.
	Requests int
}

type node struct {
	health
	address                              string
	seed, serving                        bool
	pool                                 *pgxpool.Pool
	active, requests, lastPick, failures int
	openUntil                            time.Time
	rejectsTokens                        atomic.Bool
}

func (n *node) breaker() Breaker {
	switch {
	case n.failures < failuresToOpen:
		return Closed
	case time.Now().Before(n.openUntil):
		return Open
	default:
		return HalfOpen
	}
}

func (n *node) usable() bool {
	return (n.serving || n.seed) && (n.breaker() == Closed || (n.breaker() == HalfOpen && n.active == 0))
}

func (b *balancer) prefers(n, other *node) bool {
	if b.rank(n) != b.rank(other) {
		return b.rank(n) < b.rank(other)
	}
	if n.active != other.active {
		return n.active < other.active
	}
	return n.lastPick < other.lastPick
}

// balancer sends each request to the node with the fewest in flight. Its mutex also guards the nodes' fields.
type balancer struct {
	sync.Mutex
	nodes    []*node
	cooldown time.Duration
	picks    int
	lastUse  time.Time
	// nearest is the shortest round trip to any node.
	nearest time.Duration
}

// pick reserves a serving node, or else a seed. It returns nil if there is none.
func (b *balancer) pick(tried []*node) *node {
	b.Lock()
	defer b.Unlock()
	var best *node
	b.lastUse = time.Now()
	for _, n := range b.nodes {
		if !n.watched && len(b.nodes) > 1 {
			n.watched = true
			go b.watch(n)
		}
		if n.usable() && !slices.Contains(tried, n) && (best == nil || b.prefers(n, best)) {
			best = n
		}
	}
	if best != nil {
		b.picks++
		best.lastPick = b.picks
		best.active++
	}
	return best
}

// hasOther reports whether pick could return a node after this one.
func (b *balancer) hasOther(current *node, tried []*node) bool {
	b.Lock()
	defer b.Unlock()
	return slices.ContainsFunc(b.nodes, func(n *node) bool { return n != current && n.usable() && !slices.Contains(tried, n) })
}

func (b *balancer) release(n *node, failed bool) {
	b.Lock()
	defer b.Unlock()
	n.active--
	if !failed {
		n.failures = 0
		n.requests++
	} else if n.breaker() != Open {
		n.failures++
		n.openUntil = time.Now().Add(b.cooldown << min(max(0, n.failures-failuresToOpen), maxDoublings))
	}
}

// abandon ends a reservation that says nothing about the node's health.
func (b *balancer) abandon(n *node) {
	b.Lock()
	defer b.Unlock()
	n.active--
}

// update adopts the cluster's addresses and whether each serves.
func (b *balancer) update(members map[string]bool) {
	b.Lock()
	defer b.Unlock()
	b.nodes = slices.DeleteFunc(b.nodes, func(n *node) bool {
		serving, listed := members[n.address]
		n.serving = serving
		delete(members, n.address)
		gone := !listed && !n.seed && n.active == 0
		if gone && n.pool != nil {
			go n.pool.Close()
		}
		return gone
	})
	for address, serving := range members {
		b.nodes = append(b.nodes, &node{address: address, serving: serving})
	}
}

func (b *balancer) status() []NodeStatus {
	b.Lock()
	defer b.Unlock()
	all := make([]NodeStatus, len(b.nodes))
	for i, n := range b.nodes {
		all[i] = NodeStatus{n.address, n.breaker(), n.requests}
	}
	return all
}
